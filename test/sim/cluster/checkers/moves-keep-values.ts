/**
 * When the primary of a target starts to serve new slots, it has the values that the source promised to keep, and none
 * that the source did not have. A move that copies keeps all values without tags, including those that only the source's
 * primary had acknowledged.
 *
 * Values may be missing only if the target was flushed after the source had paused its writes. That has the same effect as
 * a flush right after the move. If the target fails before it serves the slots, nothing-returns checks its successor.
 */
import type { NodeId } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { ALL_KEYS } from '../map-store.js';
import { rangeOf } from '../slot-of.js';

type Proposal = Extract<ClusterFact, { kind: 'proposes-move' }> & { readonly pausedMs: number };

export class MovesKeepValues implements Checker<ClusterFact> {
  readonly name = 'moves-keep-values';
  readonly #proposals: Proposal[] = [];
  readonly #pausedMs = new Map<NodeId, number>();
  /** The time of the last flush of each shard. */
  readonly #flushedMs = new Map<number, number>();

  onMark(mark: string, { node, nowMs }: Moment): void {
    if (mark === 'move-pauses') this.#pausedMs.set(node, nowMs);
  }

  onFact(fact: ClusterFact, { node, nowMs }: Moment): void {
    if (fact.kind === 'proposes-move')
      this.#proposals.push({ ...fact, pausedMs: this.#pausedMs.get(node) ?? nowMs });
    else if (fact.kind === 'wrote' && fact.key === ALL_KEYS) this.#flushedMs.set(fact.shard, nowMs);
    else if (fact.kind === 'gained') this.#check(fact);
  }

  #check({ shard, before, after, values }: Extract<ClusterFact, { kind: 'gained' }>): void {
    const proposal = this.#proposals.findLast(
      ({ target, ranges: [{ first }] }) =>
        target === shard && rangeOf(after, first) && !rangeOf(before, first),
    );
    if (proposal === undefined) throw new Violation(`shard ${shard} has slots that no source has offered`);
    const wasFlushed = (this.#flushedMs.get(shard) ?? -1) >= proposal.pausedMs;
    for (const key of new Set([...proposal.kept.keys(), ...values.keys()])) {
      const [expected, found] = [proposal.kept.get(key), values.get(key)];
      if (found !== undefined && found === proposal.dropped.get(key)) continue;
      if (found === expected || (found === undefined && wasFlushed)) continue;
      throw new Violation(
        `${key} has moved from shard ${proposal.shard} to shard ${shard} with ${found ?? 'nothing'} instead of ${expected ?? 'nothing'}`,
      );
    }
  }
}
