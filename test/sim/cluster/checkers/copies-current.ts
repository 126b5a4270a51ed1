/**
 * Near caches, and replicas that are asked for a hot key, show every write that was acknowledged before the read began,
 * also if only its primary had it then. They may lack a write that a failover has lost. In the first moments of an epoch
 * they may lack its writes, since read leases from the former one still last.
 */
import { READ_LEASE_GRACE_MS } from '#layers/cluster';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { Histories } from '../histories.js';

/** In true time, if the clock of the holder is 5 % slow. */
const FORMER_LEASES_MS = READ_LEASE_GRACE_MS * 1.05;

/** The acknowledged writes of a key: a list that begins with the last one. */
interface Acknowledged {
  readonly shard: number;
  readonly epoch: number;
  readonly offset: number;
  readonly before: Acknowledged | undefined;
}

interface Read {
  readonly beganMs: number;
  readonly last: Acknowledged | undefined;
}

export class CopiesCurrent implements Checker<ClusterFact> {
  readonly name = 'copies-current';
  readonly #histories = new Histories();
  /** By shard and epoch. */
  readonly #beganMs = new Map<string, number>();
  /** By value: the highest offset, since a request may be repeated. */
  readonly #offsets = new Map<number, number>();
  readonly #byKey = new Map<string, Acknowledged>();
  readonly #reads = new Map<number, Read>();

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    this.#histories.note(fact);
    if (fact.kind === 'took-over') {
      this.#beganMs.set(`${fact.shard} ${fact.epoch}`, nowMs);
    } else if (fact.kind === 'wrote' && fact.value !== undefined) {
      this.#offsets.set(fact.value, Math.max(fact.offset, this.#offsets.get(fact.value) ?? 0));
    } else if (fact.kind === 'acknowledged' && fact.value !== undefined) {
      const { key, shard, epoch, offset } = fact;
      this.#byKey.set(key, { shard, epoch, offset, before: this.#byKey.get(key) });
    } else if (fact.kind === 'read-began') {
      this.#reads.set(fact.id, { beganMs: nowMs, last: this.#byKey.get(fact.key) });
    } else if (fact.kind === 'read') this.#check(fact);
  }

  #check({ id, key, value, copyOfEpoch }: Extract<ClusterFact, { kind: 'read' }>): void {
    const read = this.#reads.get(id);
    this.#reads.delete(id);
    if (read === undefined || copyOfEpoch === undefined || value === undefined) return;
    const offset = this.#offsets.get(value) ?? 0;
    for (let write = read.last; write !== undefined; write = write.before) {
      const isMissed =
        write.epoch > copyOfEpoch
          ? read.beganMs > (this.#beganMs.get(`${write.shard} ${write.epoch}`) ?? 0) + FORMER_LEASES_MS
          : write.offset > offset && this.#survives(write, copyOfEpoch);
      if (!isMissed) continue;
      throw new Violation(
        `a copy of ${key} from epoch ${copyOfEpoch} gave ${value}, after the write at offset ${write.offset} of epoch ${write.epoch} was acknowledged`,
      );
    }
  }

  #survives(write: Acknowledged, epoch: number): boolean {
    const way = this.#histories.way(write.shard, { epoch, offset: Number.POSITIVE_INFINITY });
    return way.some(({ branch, upTo }) => branch.epoch === write.epoch && write.offset <= upTo);
  }
}
