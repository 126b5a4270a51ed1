/**
 * When the faults have ended, a resize completes, and no copy keeps keys of other shards. A resize of many steps over a
 * slow network may outlast the run, but it must still be making progress then.
 */
import { isEqualData, isResizing, type Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { hasSlot } from '../map-store.js';
import { ownerOf } from '../slot-of.js';

/** A step takes at most this long, and so does the sweep that follows it. */
const STEP_MS = 6_000;

export class ResizeCompletes implements Checker<ClusterFact> {
  readonly name = 'resize-completes';
  readonly #boundMs: number;
  /** The last report of each life that is still running. */
  readonly #copies = new Map<number, Extract<ClusterFact, { kind: 'holds' }> & Moment>();
  #newest: Topology | undefined;
  #stepMs = 0;
  #healMs = Number.POSITIVE_INFINITY;

  /** `boundMs` is the time that the cluster gets after the faults. Shorter runs are not checked. */
  constructor(boundMs: number) {
    this.#boundMs = boundMs;
  }

  onFact(fact: ClusterFact, moment: Moment): void {
    if (fact.kind === 'holds') this.#copies.set(moment.life, { ...fact, ...moment });
    if (fact.kind !== 'committed' || fact.topology.version <= (this.#newest?.version ?? 0)) return;
    const { slots, shards } = fact.topology;
    if (shards.length !== this.#newest?.shards.length || !isEqualData(slots, this.#newest.slots))
      this.#stepMs = moment.nowMs;
    this.#newest = fact.topology;
  }

  onCrash({ life }: Moment): void {
    this.#copies.delete(life);
  }

  onHeal(nowMs: number): void {
    this.#healMs = nowMs;
  }

  onEnd(nowMs: number): void {
    const topology = this.#newest;
    if (topology === undefined || nowMs - this.#healMs < this.#boundMs || nowMs - this.#stepMs < STEP_MS)
      return;
    if (isResizing(topology))
      throw new Violation(`the resize has made no progress for ${Math.round(nowMs - this.#stepMs)} ms`);
    for (const { node, shard, entries, nowMs: reportedMs } of this.#copies.values()) {
      // A node without a shard makes no reports.
      if (nowMs - reportedMs > STEP_MS) continue;
      const foreign = [...entries.keys()].find((key) => hasSlot(key) && ownerOf(topology, key) !== shard);
      if (foreign !== undefined)
        throw new Violation(`${node} still has ${foreign}, which shard ${shard} does not own`);
    }
  }
}
