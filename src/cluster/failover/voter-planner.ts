/**
 * Which nodes should vote: 3 of 3 or 4 nodes, 5 of more, in as many zones and hosts as possible. One change at a time,
 * each settled before the next. If two of five voters are lost and no node can replace them, the other three remain,
 * which can lose one more. The number is never reduced to 1: only an operator can do that.
 */
import {
  chooseVoters,
  type NodeId,
  type Topology,
  type TopologyChange,
  type TopologyNode,
  voterCountFor,
} from '../../topology/index.js';
import { countByHost } from './machines.js';
import { type ClusterHealth, type PlanOptions, whyGivenUp } from './planner-inputs.js';

export class VoterPlanner {
  readonly #topology: Topology;
  readonly #health: ClusterHealth;
  readonly #options: PlanOptions;
  readonly #present: readonly TopologyNode[];

  constructor(topology: Topology, health: ClusterHealth, options: PlanOptions) {
    this.#topology = topology;
    this.#health = health;
    this.#options = options;
    this.#present = topology.nodes.filter(({ node }) => health.aliveAs(node) !== undefined);
  }

  settle(): TopologyChange[] {
    const { voters, voterVersion } = this.#topology;
    if (!this.#isUnderWay) return [];
    return [
      {
        kind: 'settle-voters',
        voterVersion,
        reason: `the change to the voters ${voters.join(', ')} is committed`,
      },
    ];
  }

  plan(): TopologyChange[] {
    const { voters, voterVersion } = this.#topology;
    if (this.#isUnderWay) return [];
    const whyGone = this.whyGone();
    const gone = [...whyGone.keys()];
    const wanted = this.mayGrow ? Math.max(voters.length, voterCountFor(this.#present)) : voters.length;
    if (gone.length === 0 && wanted === voters.length)
      return this.mayGrow || this.dependsOnOneMachine() ? this.spread() : [];
    const next = this.#nextVoters(gone, wanted);
    const there = next.filter((id) => this.#present.some(({ node }) => node === id));
    if (next.join() === voters.join() || 2 * there.length <= next.length) return [];
    const added = next.filter((id) => !voters.includes(id)).join(' and ');
    const replaced = voters.filter((id) => !next.includes(id));
    const reason =
      replaced.length > 0
        ? `${[...whyGone].map(([id, why]) => `${id} ${why}`).join(', ')}, and ${added || 'no other node'} will vote instead`
        : `${this.#present.length} nodes are alive, so ${added} can vote too`;
    return [{ kind: 'set-voters', voterVersion, voters: next, reason }];
  }

  /** Voters to replace, each with the reason. */
  protected whyGone(): ReadonlyMap<NodeId, string> {
    const { nodes, voters } = this.#topology;
    const found = new Map<NodeId, string>();
    for (const node of nodes) {
      if (!voters.includes(node.node)) continue;
      const why = whyGivenUp(node, this.#health, this.#options.replaceVoterAfterMs, this.#options);
      if (why !== undefined) found.set(node.node, why);
    }
    return found;
  }

  /** An operator who set the voters has as long to remove the other nodes. */
  protected get mayGrow(): boolean {
    return this.#health.votersForMs() >= this.#options.replaceVoterAfterMs;
  }

  /**
   * Whether one machine has a majority of the voters although there are three machines. That is what remains after a
   * machine was away for long enough to lose its votes. It cannot wait, since the next machine may be restarted soon.
   */
  protected dependsOnOneMachine(): boolean {
    const { voters } = this.#topology;
    const voting = countByHost(
      this.#present.flatMap(({ node, host }) => (voters.includes(node) ? [host] : [])),
    );
    const hasMajority = [...voting.values()].some((count) => count > 1 && 2 * count > voters.length);
    return hasMajority && new Set(this.#present.map(({ host }) => host)).size >= 3;
  }

  /** The replacement of a voter may share a zone with another one, and keeps its vote when the first one comes back. */
  protected spread(): TopologyChange[] {
    const { voters, voterVersion } = this.#topology;
    const voting = this.#present.filter(({ node }) => voters.includes(node));
    if (voting.length < voters.length) return [];
    const count = voterCountFor(this.#present);
    if (count < voters.length) {
      const reason = `one machine has a majority of the ${voters.length} voters, so ${count} nodes will vote instead`;
      return [{ kind: 'set-voters', voterVersion, voters: chooseVoters(this.#present), reason }];
    }
    for (const place of ['zone', 'host'] as const) {
      const votersAt = (one: string): number => voting.filter((node) => node[place] === one).length;
      const crowded = voting.reduce((a, b) => (votersAt(b[place]) > votersAt(a[place]) ? b : a));
      const most = votersAt(crowded[place]);
      if (!this.#present.some((node) => votersAt(node[place]) <= most - 2)) continue;
      const others = voters.filter((id) => id !== crowded.node);
      const next = chooseVoters(this.#present, voters.length, others);
      const added = this.#present.find(({ node }) => next.includes(node) && !voters.includes(node));
      // Zones come first in that choice, so it may not help the hosts.
      if (added === undefined || votersAt(added[place]) > most - 2) continue;
      const reason = `${most} voters share the ${place} '${crowded[place]}', so ${added.node} will vote instead of ${crowded.node}`;
      return [{ kind: 'set-voters', voterVersion, voters: next, reason }];
    }
    return [];
  }

  /** The voters that can lose most nodes; among equals the larger set, since those that are gone may come back. */
  #nextVoters(gone: readonly NodeId[], wanted: number): readonly NodeId[] {
    const { voters, nodes } = this.#topology;
    const present = this.#present;
    const kept = voters.filter((id) => !gone.includes(id));
    const usable = nodes.filter((node) => kept.includes(node.node) || present.includes(node));
    /** How many more it can lose. */
    const spare = (set: readonly NodeId[]): number =>
      set.filter((id) => !gone.includes(id)).length - Math.ceil(set.length / 2);
    let best = voters;
    for (const count of [3, 5]) {
      if (count > wanted) continue;
      const chosen = kept.length <= count ? chooseVoters(usable, count, kept) : chooseVoters(present, count);
      const next = [...chosen, ...gone.slice(0, count - chosen.length)].sort();
      const [more, before] = [spare(next), spare(best)];
      if (more > before || (more === before && next.length > best.length)) best = next;
    }
    return best;
  }

  get #isUnderWay(): boolean {
    const { voters, previousVoters } = this.#topology;
    return voters.join() !== previousVoters.join();
  }
}
