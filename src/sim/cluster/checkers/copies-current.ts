/**
 * Near caches, and replicas that are asked for a hot key, show every write that was acknowledged before the read began,
 * also if only its primary had it then. Two kinds of writes are exempt: those that a failover has lost, and those of the
 * first moments of a later epoch, while read leases from the former one last.
 */
import { READ_LEASE_GRACE_MS } from '../../../cluster/index.js';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { Histories } from '../histories.js';

/** In true time, if the clock of the holder is 5 % slow. */
const FORMER_LEASES_MS = READ_LEASE_GRACE_MS * 1.05;

/** The last acknowledged write of a key in an epoch. */
interface Acknowledged {
  readonly shard: number;
  readonly epoch: number;
  readonly offset: number;
  /** Since the start of the epoch. */
  readonly afterMs: number;
}

export class CopiesCurrent implements Checker<ClusterFact> {
  readonly name = 'copies-current';
  readonly #histories = new Histories();
  /** By shard and epoch. */
  readonly #beganMs = new Map<string, number>();
  /** By value: the highest offset, since a request may be repeated. */
  readonly #offsets = new Map<number, number>();
  readonly #byKey = new Map<string, readonly Acknowledged[]>();
  /** By read: what was acknowledged when it began. */
  readonly #reads = new Map<number, readonly Acknowledged[]>();

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    this.#histories.note(fact);
    if (fact.kind === 'took-over') this.#beganMs.set(`${fact.shard} ${fact.epoch}`, nowMs);
    else if (fact.kind === 'wrote' && fact.value !== undefined)
      this.#offsets.set(fact.value, Math.max(fact.offset, this.#offsets.get(fact.value) ?? 0));
    else if (fact.kind === 'acknowledged' && fact.value !== undefined) this.#note(fact, nowMs);
    else if (fact.kind === 'read-began') this.#reads.set(fact.id, this.#byKey.get(fact.key) ?? []);
    else if (fact.kind === 'read') this.#check(fact);
  }

  #note({ key, shard, epoch, offset }: Extract<ClusterFact, { kind: 'acknowledged' }>, nowMs: number): void {
    const before = this.#byKey.get(key) ?? [];
    if (before.some((one) => one.epoch === epoch && one.offset > offset)) return;
    const afterMs = nowMs - (this.#beganMs.get(`${shard} ${epoch}`) ?? nowMs);
    this.#byKey.set(key, [...before.filter((one) => one.epoch !== epoch), { shard, epoch, offset, afterMs }]);
  }

  #check({ id, key, value, copyOfEpoch }: Extract<ClusterFact, { kind: 'read' }>): void {
    const acknowledged = this.#reads.get(id) ?? [];
    this.#reads.delete(id);
    if (copyOfEpoch === undefined || value === undefined) return;
    const missed = acknowledged.find((write) =>
      this.#misses(write, copyOfEpoch, this.#offsets.get(value) ?? 0),
    );
    if (missed === undefined) return;
    throw new Violation(
      `a copy of ${key} from epoch ${copyOfEpoch} gave ${value}, after the write at offset ${missed.offset} of epoch ${missed.epoch} was acknowledged`,
    );
  }

  #misses(write: Acknowledged, epoch: number, offset: number): boolean {
    if (write.epoch > epoch) return write.afterMs > FORMER_LEASES_MS;
    if (write.offset <= offset) return false;
    const way = this.#histories.way(write.shard, { epoch, offset: Number.POSITIVE_INFINITY });
    return way.some(({ branch, upTo }) => branch.epoch === write.epoch && write.offset <= upTo);
  }
}
