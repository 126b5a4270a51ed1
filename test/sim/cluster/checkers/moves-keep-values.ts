/**
 * When the primary of a target starts to serve new slots, it has the values that the source promised to keep, and none
 * that the source did not have. A move that copies keeps all values, fresh or stale, including those that only the source's
 * primary had acknowledged.
 *
 * Values may be missing only if the target was flushed after the source had paused its writes. That has the same effect as
 * a flush right after the move. If the target fails before it serves the slots, nothing-returns checks its successor.
 * A value may also be missing or stale if one of its tags has changed at the target since it arrived, or if an unchecked
 * change has kept it from arriving.
 */

import { moveDefaults } from '#layers/cluster';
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
  readonly #tagsOfValue = new Map<number, readonly string[]>();
  readonly #importedMs = new Map<string, number>();
  /** For each shard and tag, the values that have arrived up to this time need not be kept. */
  readonly #excusedUntilMs = new Map<string, number>();

  onMark(mark: string, { node, nowMs }: Moment): void {
    if (mark === 'move-pauses') this.#pausedMs.set(node, nowMs);
  }

  onFact(fact: ClusterFact, { node, nowMs }: Moment): void {
    if (fact.kind === 'proposes-move')
      this.#proposals.push({ ...fact, pausedMs: this.#pausedMs.get(node) ?? nowMs });
    else if (fact.kind === 'wrote' && fact.key === ALL_KEYS) this.#flushedMs.set(fact.shard, nowMs);
    else if (fact.kind === 'gained') this.#check(fact);
    else if (fact.kind === 'wrote' && fact.cause === 'import')
      this.#importedMs.set(`${fact.shard} ${fact.key}`, nowMs);
    else if (fact.kind === 'wrote' && fact.tags)
      this.#tagsOfValue.set(
        fact.value as number,
        fact.tags.map(({ tag }) => tag),
      );
    else if (fact.kind === 'tag-changed') {
      const name = `${fact.shard} ${fact.tag}`;
      // A node's clock may be slow, or stand still for a while.
      const untilMs = nowMs + (fact.isChecked ? 0 : 2 * moveDefaults.uncheckedFanOutMs);
      this.#excusedUntilMs.set(name, Math.max(untilMs, this.#excusedUntilMs.get(name) ?? 0));
    }
  }

  #hasTagChanged(shard: number, key: string, value: number): boolean {
    const importedMs = this.#importedMs.get(`${shard} ${key}`) ?? Number.POSITIVE_INFINITY;
    const tags = this.#tagsOfValue.get(Math.abs(value)) ?? [];
    return tags.some((tag) => importedMs <= (this.#excusedUntilMs.get(`${shard} ${tag}`) ?? -1));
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
      if (found !== undefined && Math.abs(found) === proposal.dropped.get(key)) continue;
      const isInvalidated = expected !== undefined && (found === undefined || found === -Math.abs(expected));
      if (isInvalidated && this.#hasTagChanged(shard, key, expected)) continue;
      if (found === expected || (found === undefined && wasFlushed)) continue;
      throw new Violation(
        `${key} has moved from shard ${proposal.shard} to shard ${shard} with ${found ?? 'nothing'} instead of ${expected ?? 'nothing'}`,
      );
    }
  }
}
