/**
 * The timeline of the page. It combines the changes that the nodes have recorded, which go back to before the dashboard
 * started, with what the dashboard sees itself: nodes that stop answering, keys that become hot, and notices.
 */
import { randomUUID } from 'node:crypto';
import type { EventView, HotKeyView, Tone } from '../../dashboard/index.js';
import { type NodeId, withAddresses } from '../../topology/index.js';
import type { Finding } from '../doctor/finding.js';
import { listed } from '../text/wording.js';
import { addressesIn, type ClusterView, type NodeReport } from '../view/cluster-view.js';
import { type ChangeEvent, changeEvents } from './change-sentences.js';
import type { NodeProbe } from './node-probe.js';
import type { Stops } from './stop-watcher.js';

export const MAX_EVENTS = 200;
const MAX_TEXT_LENGTH = 1000;
/** A shard is marked for this long after a failover, which is often too fast to be seen. */
const FAILOVER_SHOWN_MS = 10_000;
/** A provisional sentence is revised for this long. */
const REVISION_MS = 10_000;
/** At most one key in this time is reported as hot, so that hot keys do not crowd out the other events. */
const HOT_KEY_PAUSE_MS = 30_000;
/** A fault is recorded again only if it has been gone for this long. */
const FAULT_PAUSE_MS = 60_000;

type Watched = Pick<NodeProbe, 'address' | 'isAnswering' | 'silence' | 'server' | 'report' | 'node'>;

/** What was last seen of a node that has answered at least once. */
interface Seen {
  readonly runId: string | undefined;
  /** When the end of the node's previous silence was recorded, or 0. */
  readonly backMs: number;
  /** The event that reported the node's silence, while that lasts. */
  stop?: EventView;
}

export class EventLog {
  /** The newest event comes first. */
  #events: ChangeEvent[] = [];
  /** The addresses in the previous topology. They are needed to name a node that has just left. */
  #addresses = new Map<NodeId, string>();
  readonly #seen = new WeakMap<Watched, Seen>();
  /** When each fault of a node was last among the findings. */
  readonly #faultsSeenMs = new Map<string, number>();
  #hasSeenFindings = false;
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
    const addressOf = (node: NodeId) =>
      addresses.get(node) ?? this.#addresses.get(node) ?? formerAddress(view, node);
    const silenceOf = (node: NodeId) => probes.find((probe) => probe.node === node)?.silence;
    const known = new Set(this.#events.map(({ id }) => id));
    const fresh = changeEvents(view.nodes, silenceOf)
      .map((event) => ({ ...event, id: `${view.topology?.clusterId} ${event.id}` }))
      .filter(
        ({ id, atMs, isProvisional }) => !known.has(id) || (isProvisional && nowMs - atMs < REVISION_MS),
      )
      .map((event) => ({ ...event, text: withAddresses(event.text, addressOf) }));
    this.#put(fresh);
    this.#addresses = addresses;
  }

  /** Records the nodes that have stopped answering, or that answer again. */
  watch(probes: readonly Watched[], { shutDown, undecided }: Stops, nowMs: number): void {
    for (const probe of probes) {
      const { address, isAnswering, silence, server, report, node } = probe;
      const before = this.#seen.get(probe);
      if (isAnswering) {
        const runId = server.get('run_id');
        this.#seen.set(probe, { runId, backMs: before?.stop === undefined ? (before?.backMs ?? 0) : nowMs });
        if (before === undefined) continue;
        if (runId === before.runId) {
          if (before.stop !== undefined) this.add(`${address} answers again.`, 'good', nowMs);
        } else if (report === undefined) {
          // In a cluster, a change of the topology reports the restart.
          this.add(`${address} restarted with an empty cache.`, 'warning', nowMs);
        }
      } else if (before !== undefined && (shutDown.has(node) || !undecided.has(node))) {
        // The unanswered request may have been sent just before the end of the previous silence was recorded.
        const fromMs = Math.max(silence?.fromMs ?? nowMs, before.backMs);
        before.stop ??= this.add(`${address} stopped answering.`, 'bad', fromMs);
        // The announcement of a shutdown may arrive after the connection has closed.
        if (before.stop.tone === 'bad' && shutDown.has(node)) {
          before.stop = { ...before.stop, tone: 'neutral', text: `${address} was shut down.` };
          this.#put([before.stop]);
        }
      }
    }
  }

  /** Records the findings that are about particular nodes, so that the timeline shows when each began. */
  watchFindings(
    findings: readonly Finding[],
    reports: readonly Pick<NodeReport, 'address' | 'infoFields'>[],
    nowMs: number,
  ): void {
    const remark = this.#hasSeenFindings ? '' : ' This began before the dashboard connected.';
    this.#hasSeenFindings = true;
    for (const [id, seenMs] of this.#faultsSeenMs)
      if (Math.abs(nowMs - seenMs) > FAULT_PAUSE_MS) this.#faultsSeenMs.delete(id);
    const freshByLabel = new Map<string, string[]>();
    for (const finding of findings) {
      if (finding.nodes === undefined) continue;
      const { addresses, label } = finding.nodes;
      const fresh = addresses.filter((address) => !this.#faultsSeenMs.has(`${address} ${label}`));
      for (const address of addresses) this.#faultsSeenMs.set(`${address} ${label}`, nowMs);
      if (finding.kind === 'restarted')
        for (const { address, infoFields } of reports.filter(({ address }) => fresh.includes(address)))
          this.add(
            `${label}: ${address}.`,
            'warning',
            nowMs - 1000 * Number(infoFields?.get('uptime_in_seconds')),
          );
      else if (finding.kind !== 'prefix-flooding')
        freshByLabel.set(label, [...(freshByLabel.get(label) ?? []), ...fresh]);
      // The finding ends soon after the flood, so the timeline keeps the name of the prefix.
      else if (fresh.length > 0) this.add(`${finding.what.replaceAll('`', '"')}.${remark}`, 'warning', nowMs);
    }
    for (const [label, fresh] of freshByLabel)
      if (fresh.length > 0) this.add(`${label}: ${listed(fresh)}.${remark}`, 'warning', nowMs);
  }

  /** Returns the number of slots that have moved since the latest resize began. */
  slotsMovedInResize(): number {
    const counts = this.#events.flatMap(({ movedSlots }) => movedSlots ?? []);
    return counts.slice(0, [...counts, 0].indexOf(0)).reduce((sum, count) => sum + count, 0);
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
    const byId = new Map([...this.#events.toReversed(), ...events].map((event) => [event.id, event]));
    this.#events = [...byId.values()]
      .reverse()
      .sort((a, b) => b.atMs - a.atMs)
      .slice(0, MAX_EVENTS);
  }
}

/** Finds the address of a node that left the cluster before the dashboard started. */
function formerAddress({ nodes }: ClusterView, node: NodeId): string | undefined {
  for (const { status } of nodes) {
    const member = status?.members.find((one) => one.node === node);
    if (member !== undefined) return member.address;
    for (const { event } of status?.timeline ?? [])
      if (event?.kind === 'node-joined' && event.node === node) return event.address;
  }
  return undefined;
}
