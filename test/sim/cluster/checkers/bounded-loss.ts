/**
 * What a failover may lose. The new primary continues from its own data. Of the earlier history it may lose
 *
 * - nothing that the in-sync set acknowledged, unless the shard began empty because all copies were given up
 * - of writes that only the primary acknowledged, the last `maxUnreplicatedMs` on the clocks of their primaries,
 *   over all epochs together
 * - nothing after a planned hand-over, or after it has proposed to give slots away
 */
import { type Checker, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { type Branch, type BranchPart, type ExecutedWrite, Histories, writesAbove } from '../histories.js';

type TookOver = Extract<ClusterFact, { kind: 'took-over' }>;
type Acknowledged = Extract<ClusterFact, { kind: 'acknowledged' }>;

export class BoundedLoss implements Checker<ClusterFact> {
  readonly name = 'bounded-loss';
  readonly #histories = new Histories();
  /** By position: whether the in-sync set acknowledged it. */
  readonly #acknowledged = new Map<string, boolean>();
  readonly #beganEpochs = new Map<number, number>();
  /** By shard and epoch. */
  readonly #handedOver = new Set<string>();
  #maxUnreplicatedMs = 0;

  onFact(fact: ClusterFact): void {
    if (fact.kind === 'committed') {
      this.#maxUnreplicatedMs = fact.topology.maxUnreplicatedMs;
      for (const { id, beganEpoch } of fact.topology.shards)
        this.#beganEpochs.set(id, Math.max(beganEpoch, this.#beganEpochs.get(id) ?? 0));
    } else if (fact.kind === 'acknowledged') {
      this.#acknowledged.set(placeOf(fact), fact.byAll);
    } else if (fact.kind === 'hands-over' || fact.kind === 'proposes-move')
      this.#handedOver.add(`${fact.shard} ${fact.epoch}`);
    else if (fact.kind === 'took-over') this.#compare(fact);
    this.#histories.note(fact);
  }

  #compare({ shard, epoch, from }: TookOver): void {
    const before = this.#histories
      .branchesOf(shard)
      .reduce<Branch | undefined>(
        (newest, one) => (one.epoch < epoch && one.epoch > (newest?.epoch ?? 0) ? one : newest),
        undefined,
      );
    if (before === undefined || before.epoch < (this.#beganEpochs.get(shard) ?? 0)) return;
    const kept = new Map(this.#histories.way(shard, from).map(({ branch, upTo }) => [branch.epoch, upTo]));
    const end = { epoch: before.epoch, offset: before.from.offset + before.writes.length };
    let lostMs = 0;
    for (const stretch of this.#histories.way(shard, end)) {
      const upTo = kept.get(stretch.branch.epoch);
      lostMs += this.#lostMs(stretch, upTo ?? 0, epoch);
      if (upTo !== undefined) break;
    }
    if (lostMs > this.#maxUnreplicatedMs)
      throw new Violation(
        `acknowledged writes of ${Math.round(lostMs)} ms of shard ${shard} are lost in epoch ${epoch}`,
      );
  }

  /** The time from the first to the last lost write of this primary. */
  #lostMs(stretch: BranchPart, above: number, epoch: number): number {
    const lost = writesAbove(stretch, above).filter((one) => this.#acknowledged.has(placeOf(one)));
    const promised = lost.find((one) => this.#acknowledged.get(placeOf(one)));
    if (promised !== undefined)
      throw new Violation(`${describe(promised)} was acknowledged by all, and is lost in epoch ${epoch}`);
    const [first, last] = [lost[0], lost.at(-1)];
    if (first === undefined || last === undefined) return 0;
    if (this.#handedOver.has(`${first.shard} ${first.epoch}`))
      throw new Violation(`${describe(first)} was handed over, and is lost in epoch ${epoch}`);
    return last.monotonicMs - first.monotonicMs;
  }
}

function placeOf({ shard, epoch, offset }: ExecutedWrite | Acknowledged): string {
  return `${shard} ${epoch} ${offset}`;
}

function describe({ shard, epoch, offset, key }: ExecutedWrite): string {
  return `${key} at offset ${offset} of epoch ${epoch} of shard ${shard}`;
}
