/**
 * A replica that is relocated is removed only after its successor has been in sync. Once the faults have ended and the
 * topology has come to rest, the copies of each shard use as many machines as the nodes allow, no hand-over would
 * spread the primaries more evenly, and neither would another voter. Relocations and hand-overs do not go on for ever.
 */
import { isResizing, type NodeLife, type Shard, type Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

/** Longer than any wait of the planner, and than a pause of the balancer. */
const AT_REST_MS = 5_000;
/** After the faults, each copy may be replaced, relocated for another shard, and relocated once more for a repair. */
const MAX_ADDITIONS_PER_NODE = 3;

export class WellPlaced implements Checker<ClusterFact> {
  readonly name = 'well-placed';
  /** The copies that have been in sync at some time, each with its shard. */
  readonly #wereInSync = new Set<string>();
  readonly #alive = new Set<string>();
  #newest: Topology | undefined;
  #changedMs = 0;
  #isHealed = false;
  /** Since the faults ended, or since the shards last changed. */
  #additions = 0;
  /** Since the faults ended, or since the last hand-over or new replica that the balancer did not cause. */
  #balancings = 0;
  #isBalancing = false;

  onStart({ node }: Moment): void {
    this.#alive.add(node);
  }

  onCrash({ node }: Moment): void {
    this.#alive.delete(node);
  }

  onHeal(nowMs: number): void {
    this.#isHealed = true;
    this.#changedMs = nowMs;
  }

  onMark(mark: string): void {
    if (mark === 'hand-over' && !this.#isBalancing) this.#balancings = 0;
    this.#isBalancing = mark === 'balance';
    if (!this.#isHealed || !this.#isBalancing) return;
    if (++this.#balancings > (this.#newest?.shards.length ?? 0) + 1)
      throw new Violation(`the balancer has begun ${this.#balancings} hand-overs in a row`);
  }

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    if (fact.kind !== 'committed' || fact.topology.version <= (this.#newest?.version ?? 0)) return;
    const [before, { topology }] = [this.#newest, fact];
    this.#newest = topology;
    this.#changedMs = nowMs;
    if (before?.shards.length !== topology.shards.length) this.#additions = 0;
    for (const shard of topology.shards) {
      for (const copy of inSyncCopies(shard)) this.#wereInSync.add(keyOf(shard, copy));
      const former = before?.shards.find(({ id, epoch }) => id === shard.id && epoch === shard.epoch);
      if (former !== undefined) this.#checkChange(former, shard, topology);
    }
  }

  onEnd(nowMs: number): void {
    const topology = this.#newest;
    if (topology === undefined || nowMs - this.#changedMs < AT_REST_MS || isResizing(topology)) return;
    const nodes = topology.nodes.filter(({ node }) => this.#alive.has(node));
    const hostOf = (id: string): string | undefined => nodes.find(({ node }) => node === id)?.host;
    const copies = topology.shards.map((shard) => inSyncCopies(shard).map(({ node }) => hostOf(node) ?? '?'));
    const hosts = nodes.map(({ host }) => host);
    const placement = copies.map((list) => list.join('+')).join(', ');

    const room = sum([...new Set(hosts)].map((host) => Math.min(countOf(hosts, host), copies.length)));
    const used = sum(copies.map((list) => new Set(list).size));
    if (used < Math.min(room, copies.length * (1 + topology.replicasPerShard)))
      throw new Violation(`the shards are on ${placement}, although they could use more machines`);

    const primaries = copies.map(([primary]) => primary);
    const isUneven = ([from, ...others]: readonly string[]): boolean =>
      others.some((to) => countOf(primaries, from) - countOf(primaries, to) >= 2);
    if (copies.some(isUneven))
      throw new Violation(`the shards are on ${placement}, although a hand-over would spread the primaries`);

    const voters = topology.voters.map((id) => hostOf(id) ?? '?');
    const most = Math.max(...hosts.map((host) => countOf(voters, host)));
    if (
      hosts.some((host) => countOf(voters, host) <= most - 2 && countOf(hosts, host) > countOf(voters, host))
    )
      throw new Violation(`the voters are on ${voters.join(', ')}, although another machine has two fewer`);
  }

  #checkChange(former: Shard, shard: Shard, { nodes, replicasPerShard }: Topology): void {
    const isIn = (list: readonly NodeLife[], { node, incarnation }: NodeLife): boolean =>
      list.some((one) => one.node === node && one.incarnation === incarnation);
    if (this.#isHealed && shard.replicas.some((replica) => !isIn(former.replicas, replica))) {
      this.#balancings = 0;
      if (++this.#additions > MAX_ADDITIONS_PER_NODE * nodes.length)
        throw new Violation(`${this.#additions} replicas have been added since the faults ended`);
    }
    // A node that has restarted is no longer among the nodes, and was not removed by the planner.
    const removed = former.replicas.find(
      (one) => one.isInSync && !isIn(shard.replicas, one) && isIn(nodes, one),
    );
    const isUnproven = (replica: NodeLife): boolean => !this.#wereInSync.has(keyOf(shard, replica));
    const isRelocation = former.replicas.length === replicasPerShard + 1;
    if (isRelocation && removed !== undefined && shard.replicas.some(isUnproven))
      throw new Violation(
        `${removed.node} was removed from shard ${shard.id} before its successor was in sync`,
      );
  }
}

/** Returns the primary first. */
function inSyncCopies({ primary, replicas }: Shard): NodeLife[] {
  return [primary ?? [], replicas.filter(({ isInSync }) => isInSync)].flat();
}

function keyOf({ id }: Shard, { node, incarnation }: NodeLife): string {
  return `${id} ${node} ${incarnation}`;
}

function countOf(list: readonly string[], item: string): number {
  return list.filter((one) => one === item).length;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}
