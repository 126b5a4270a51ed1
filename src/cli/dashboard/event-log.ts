/**
 * The timeline of the page. It combines the changes that the nodes have recorded, which go back to before the dashboard
 * started, with what the dashboard sees itself: nodes that stop answering, keys that become hot, and notices.
 */
import { randomUUID } from 'node:crypto';
import type { EventView, HotKeyView, Tone } from '../../dashboard/index.js';
import { type NodeId, withAddresses } from '../../topology/index.js';
import { addressesIn, type ClusterView } from '../cluster/cluster-view.js';
import { type ChangeEvent, changeEvents } from './change-sentences.js';
import type { NodeProbe } from './node-probe.js';

export const MAX_EVENTS = 200;
const MAX_TEXT_LENGTH = 1000;
/** A shard is marked for this long after a failover, which is often too fast to be seen. */
const FAILOVER_SHOWN_MS = 10_000;
/** The sentence about a failover is revised for this long, because the new primary gets its write lease later. */
const REVISION_MS = 5000;
/** At most one key in this time is reported as hot, so that hot keys do not crowd out the other events. */
const HOT_KEY_PAUSE_MS = 30_000;

type Watched = Pick<NodeProbe, 'address' | 'isAnswering' | 'silence' | 'server' | 'report'>;

export class EventLog {
  /** The newest event comes first. */
  #events: ChangeEvent[] = [];
  /** The addresses in the previous topology. They are needed to name a node that has just left. */
  #addresses = new Map<NodeId, string>();
  readonly #seen = new WeakMap<
    Watched,
    { readonly isAnswering: boolean; readonly runId: string | undefined }
  >();
  #hotKeys = new Set<string>();
  #hotKeyMs = 0;

  get events(): EventView[] {
    return this.#events.map(({ id, atMs, tone, text }) => ({ id, atMs, tone, text }));
  }

  add(text: string, tone: Tone, atMs: number): EventView {
    const event = { id: randomUUID(), atMs, tone, text: text.slice(0, MAX_TEXT_LENGTH) };
    this.#put([event]);
    return event;
  }

  recentFailovers(nowMs: number): Set<number> {
    const recent = this.#events.filter(({ atMs }) => nowMs - atMs < FAILOVER_SHOWN_MS);
    return new Set(recent.flatMap(({ failedOver }) => failedOver ?? []));
  }

  readTimelines(
    view: ClusterView,
    probes: readonly Pick<NodeProbe, 'node' | 'silence'>[],
    nowMs: number,
  ): void {
    if (view.topology === undefined) return;
    const addresses = addressesIn(view.topology, undefined);
    const addressOf = (node: NodeId) => addresses.get(node) ?? this.#addresses.get(node);
    const silenceOf = (node: NodeId) => probes.find((probe) => probe.node === node)?.silence;
    const known = new Set(this.#events.map(({ id }) => id));
    const fresh = changeEvents(view.nodes, silenceOf)
      .map((event) => ({ ...event, id: `${view.topology?.clusterId} ${event.id}` }))
      .filter(({ id, atMs, failedOver }) => !known.has(id) || (failedOver && nowMs - atMs < REVISION_MS))
      .map((event) => ({ ...event, text: withAddresses(event.text, addressOf) }));
    this.#put(fresh);
    this.#addresses = addresses;
  }

  /** Records the nodes that have stopped answering, or that answer again. */
  watch(probes: readonly Watched[], nowMs: number): void {
    for (const probe of probes) {
      const { address, isAnswering, silence, server, report } = probe;
      const before = this.#seen.get(probe);
      if (before === undefined && !isAnswering) continue;
      const runId = isAnswering ? server.get('run_id') : before?.runId;
      this.#seen.set(probe, { isAnswering, runId });
      if (before === undefined) continue;
      if (before.isAnswering && !isAnswering)
        this.add(`${address} stopped answering.`, 'bad', silence?.fromMs ?? nowMs);
      else if (runId !== before.runId) {
        // In a cluster, a change of the topology reports the restart.
        if (report === undefined) this.add(`${address} restarted with an empty cache.`, 'warning', nowMs);
      } else if (isAnswering && !before.isAnswering) this.add(`${address} answers again.`, 'good', nowMs);
    }
  }

  watchHotKeys(keys: readonly HotKeyView[], nowMs: number): void {
    const hot = keys.filter(({ isHot }) => isHot);
    const key = hot.find(({ name }) => !this.#hotKeys.has(name));
    this.#hotKeys = new Set(hot.map(({ name }) => name));
    if (key === undefined || Math.abs(nowMs - this.#hotKeyMs) < HOT_KEY_PAUSE_MS) return;
    this.#hotKeyMs = nowMs;
    this.add(`The key ${key.name} became hot.`, 'neutral', nowMs);
  }

  /** Adds events, or replaces those with the same id. Of two events with the same time, the later one is on top. */
  #put(events: readonly ChangeEvent[]): void {
    const ids = new Set(events.map(({ id }) => id));
    this.#events = [...events.toReversed(), ...this.#events.filter(({ id }) => !ids.has(id))]
      .sort((a, b) => b.atMs - a.atMs)
      .slice(0, MAX_EVENTS);
  }
}
