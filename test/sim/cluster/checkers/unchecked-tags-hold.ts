/**
 * A client that does not check the topology may change a tag at the target of a move first, and at the source just after the
 * move. Its call is then complete, so the target must not gain a fresh value with that tag from before the first command.
 * The checker assumes that worst second command for every first one, within the time that such a client is allowed.
 */
import { moveDefaults } from '#layers/cluster';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

/** This allows for clocks that run fast. */
const SAFE_SHARE = 0.9;

type Change = Extract<ClusterFact, { kind: 'tag-changed' }> & { readonly atMs: number };

export class UncheckedTagsHold implements Checker<ClusterFact> {
  readonly name = 'unchecked-tags-hold';
  readonly #failoverMs: number;
  readonly #written = new Map<number, { readonly tags: readonly string[]; readonly atMs: number }>();
  readonly #changes: Change[] = [];

  /** @param failoverMs The time that a client has if the target gets another primary during its call. */
  constructor(failoverMs: number) {
    this.#failoverMs = failoverMs;
  }

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    if (fact.kind === 'wrote' && fact.value !== undefined && fact.tags && fact.cause === undefined)
      this.#written.set(fact.value, { tags: fact.tags.map(({ tag }) => tag), atMs: nowMs });
    else if (fact.kind === 'tag-changed' && !fact.isChecked) this.#changes.push({ ...fact, atMs: nowMs });
    else if (fact.kind === 'gained') this.#check(fact, nowMs);
  }

  #check(gain: Extract<ClusterFact, { kind: 'gained' }>, nowMs: number): void {
    for (const { shard, epoch, tag, atMs } of this.#changes) {
      const allowedMs = epoch === gain.epoch ? moveDefaults.uncheckedFanOutMs : this.#failoverMs;
      if (shard !== gain.shard || nowMs - atMs >= SAFE_SHARE * allowedMs) continue;
      for (const [key, value] of gain.values) {
        const written = this.#written.get(value);
        if (written?.tags.includes(tag) && written.atMs < atMs)
          throw new Violation(
            `${key} has moved to shard ${shard} with ${value}, after ${tag} was changed there`,
          );
      }
    }
  }
}
