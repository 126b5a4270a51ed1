/**
 * Near caches, and replicas that are asked for a hot key, show every write that was acknowledged before the read began,
 * also if only its primary had it then. They may lack a write that a failover has lost. In the first moments of an epoch
 * they may lack its writes if they hold a long read lease from the former one. The same holds after slots have moved.
 */
import { READ_LEASE_GRACE_MS } from '#layers/cluster';
import type { Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact, ShardEpoch } from '../facts.js';
import { Histories } from '../histories.js';

/** In true time, if the clock of the holder is 5 % slow. */
const FORMER_LEASES_MS = READ_LEASE_GRACE_MS * 1.05;

/** The acknowledged writes of a key: a list that begins with the last one. */
interface Acknowledged {
  readonly shard: number;
  readonly epoch: number;
  readonly offset: number;
  readonly atMs: number;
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
  /** By shard and epoch: when a topology without it was committed. */
  readonly #endedMs = new Map<string, number>();
  /** By shard and value: the highest offset, since a request may be repeated. */
  readonly #offsets = new Map<string, number>();
  /** By value: when it was first written. */
  readonly #writtenMs = new Map<number, number>();
  #newest: Topology | undefined;
  readonly #byKey = new Map<string, Acknowledged>();
  readonly #reads = new Map<number, Read>();

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    this.#histories.note(fact);
    if (fact.kind === 'committed') this.#learn(fact.topology, nowMs);
    else if (fact.kind === 'took-over') {
      this.#beganMs.set(`${fact.shard} ${fact.epoch}`, nowMs);
    } else if (fact.kind === 'wrote' && fact.value !== undefined) {
      if (!this.#writtenMs.has(fact.value)) this.#writtenMs.set(fact.value, nowMs);
      const name = `${fact.shard} ${fact.value}`;
      this.#offsets.set(name, Math.max(fact.offset, this.#offsets.get(name) ?? 0));
    } else if (fact.kind === 'acknowledged' && fact.value !== undefined) {
      const { key, shard, epoch, offset } = fact;
      this.#byKey.set(key, { shard, epoch, offset, atMs: nowMs, before: this.#byKey.get(key) });
    } else if (fact.kind === 'read-began') {
      this.#reads.set(fact.id, { beganMs: nowMs, last: this.#byKey.get(fact.key) });
    } else if (fact.kind === 'read') this.#check(fact);
  }

  #learn(topology: Topology, nowMs: number): void {
    if (topology.version <= (this.#newest?.version ?? 0)) return;
    for (const { id, epoch } of this.#newest?.shards ?? []) {
      if (!topology.shards.some((shard) => shard.id === id && shard.epoch === epoch))
        this.#endedMs.set(`${id} ${epoch}`, nowMs);
    }
    this.#newest = topology;
  }

  #check({ id, key, value, copyOf, hasDefaultLease }: Extract<ClusterFact, { kind: 'read' }>): void {
    const read = this.#reads.get(id);
    this.#reads.delete(id);
    if (read === undefined || copyOf === undefined || value === undefined) return;
    const offset = this.#offsets.get(`${copyOf.shard} ${value}`) ?? 0;
    // A write that was acknowledged before the value was written is older than the value.
    const writtenMs = this.#writtenMs.get(value) ?? 0;
    const excusedMs = hasDefaultLease ? 0 : FORMER_LEASES_MS;
    for (let write = read.last; write !== undefined && write.atMs >= writtenMs; write = write.before) {
      if (!this.#isMissed(write, copyOf, offset, read.beganMs - excusedMs)) continue;
      throw new Violation(
        `a copy of ${key} from epoch ${copyOf.epoch} of shard ${copyOf.shard} gave ${value}, after the write at offset ${write.offset} of epoch ${write.epoch} of shard ${write.shard} was acknowledged`,
      );
    }
  }

  /** `offset` is where the copy's shard has written the value that was read. It must know the epochs before `knownMs`. */
  #isMissed(write: Acknowledged, { shard, epoch }: ShardEpoch, offset: number, knownMs: number): boolean {
    if (write.shard !== shard) {
      // The writes of earlier owners of the key are checked by moves-keep-values.
      const endedMs = this.#endedMs.get(`${shard} ${epoch}`) ?? Number.POSITIVE_INFINITY;
      return write.atMs >= endedMs && knownMs > endedMs;
    }
    if (write.epoch <= epoch) return write.offset > offset && this.#survives(write, epoch);
    return knownMs > (this.#beganMs.get(`${shard} ${write.epoch}`) ?? 0);
  }

  #survives(write: Acknowledged, epoch: number): boolean {
    const way = this.#histories.way(write.shard, { epoch, offset: Number.POSITIVE_INFINITY });
    return way.some(({ branch, upTo }) => branch.epoch === write.epoch && write.offset <= upTo);
  }
}
