/**
 * When all faults, or all but one, have ended, every shard has a primary that accepts writes within BOUND_MS, and keeps
 * one. For a shard that is added later, this time starts when it is added. A node serves one shard, so if every node is
 * a primary, one shard may have to wait until the last fault ends.
 */
import type { Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

const BOUND_MS = 10_000;
/** Between two reports that a shard accepts writes. They come every 500 ms; a failed hand-over takes longer. */
const MAX_GAP_MS = 4_000;

export class AllWritable implements Checker<ClusterFact> {
  readonly name = 'all-writable';
  readonly #mayLackVoters: boolean;
  /** By shard, since #sinceMs. */
  readonly #firstMs = new Map<number, number>();
  readonly #lastMs = new Map<number, number>();
  /** When each shard was added to the topology. */
  readonly #addedMs = new Map<number, number>();
  readonly #nodes = new Set<string>();
  #newest: Topology | undefined;
  #sinceMs = Number.POSITIVE_INFINITY;
  #after = 'the last fault';

  /** `mayLackVoters`: operators change the voters, so that a majority may be missing. */
  constructor(mayLackVoters: boolean) {
    this.#mayLackVoters = mayLackVoters;
  }

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    if (fact.kind === 'committed' && fact.topology.version > (this.#newest?.version ?? 0))
      this.#learn(fact.topology, nowMs);
    if (fact.kind !== 'holds' || !fact.mayWrite || nowMs < this.#sinceMs) return;
    if (!this.#firstMs.has(fact.shard)) this.#firstMs.set(fact.shard, nowMs);
    this.#lastMs.set(fact.shard, nowMs);
  }

  onStart({ node }: Moment): void {
    this.#nodes.add(node);
  }

  onLastFault(nowMs: number): void {
    // A voter that is lost for good and another one with a fault are too many of three, until the first is replaced.
    const voters = [this.#newest?.voters ?? [], this.#newest?.previousVoters ?? []].flat();
    const isVoterGone = voters.some((voter) => this.#nodes.has(`${voter}-2`));
    if (!isVoterGone && !this.#mayLackVoters) this.#begin(nowMs, 'all faults but one');
  }

  onHeal(nowMs: number): void {
    // After n1 has lost its disk, the topology lists both n1 and its successor n1-2.
    const hosts = new Set(this.#newest?.nodes.map(({ node }) => node.split('-')[0]));
    const hasOnlyPrimaries = hosts.size === this.#newest?.shards.length;
    if (this.#sinceMs < nowMs) this.#check(nowMs, hasOnlyPrimaries ? 1 : 0);
    this.#begin(nowMs, 'the last fault');
  }

  onEnd(nowMs: number): void {
    // Only n1 starts a cluster, and not after it lost its disk.
    if (this.#newest === undefined && !this.#nodes.has('n1-2'))
      throw new Violation('the cluster was never started');
    this.#check(nowMs, 0);
  }

  #learn(topology: Topology, nowMs: number): void {
    for (const { id } of topology.shards) {
      if (this.#newest === undefined || this.#newest.shards.some((shard) => shard.id === id)) continue;
      this.#addedMs.set(id, nowMs);
      this.#firstMs.delete(id);
    }
    this.#newest = topology;
  }

  #begin(nowMs: number, after: string): void {
    this.#sinceMs = nowMs;
    this.#after = after;
    this.#firstMs.clear();
    this.#lastMs.clear();
  }

  #check(nowMs: number, excusedShards: number): void {
    const problems = this.#newest?.shards.flatMap(({ id }) => this.#problemOf(id, nowMs) ?? []) ?? [];
    if (problems.length > excusedShards) throw new Violation(problems.join(', and '));
  }

  #problemOf(id: number, nowMs: number): string | undefined {
    const sinceMs = Math.max(this.#sinceMs, this.#addedMs.get(id) ?? 0);
    if (!this.#firstMs.has(id) && sinceMs > this.#sinceMs && nowMs - sinceMs <= BOUND_MS) return undefined;
    const afterMs = (this.#firstMs.get(id) ?? Number.POSITIVE_INFINITY) - sinceMs;
    if (afterMs > BOUND_MS)
      return `shard ${id} accepts writes only ${Math.round(afterMs)} ms after ${this.#after}`;
    const agoMs = nowMs - (this.#lastMs.get(id) ?? 0);
    if (agoMs <= MAX_GAP_MS) return undefined;
    return `shard ${id} has accepted no writes for ${Math.round(agoMs)} ms, long after ${this.#after}`;
  }
}
