/**
 * Decides whether a node is ready. A rollout takes "ready" as permission to stop the next machine, so a node that has
 * just started must wait for more than its own copy:
 *
 *   A stops ─> a spare on C replaces A's replica, and starts to copy ─> A returns as a spare, with nothing to copy
 *
 * If A were ready now, the rollout would stop B, which has the only complete copy. A node therefore becomes ready for
 * the first time only when all shards are replicated. From then on, only its own state counts, so that the failure of
 * one node does not take all others out of a load balancer.
 */
import { isQuorum, isSameLife } from '../../topology/index.js';
import type { Gate } from '../cluster/serving/gate.js';
import type { TopologyView } from '../cluster/serving/topology-view.js';
import { replicationProblem } from './shard-health.js';

/** How often a node that has never been ready checks, so that the outcome does not depend on when somebody asks. */
const CHECK_MS = 250;

export interface Verdict {
  readonly isReady: boolean;
  /** One line for an operator, without a period. */
  readonly reason: string;
}

export interface ReadinessNode {
  /** It is 0 until the node listens for clients. */
  readonly port: number;
  readonly gate: Pick<Gate, 'view' | 'member' | 'isCaughtUp'> | undefined;
}

export class Readiness {
  readonly #node: ReadinessNode;
  #hasBeenReady = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(node: ReadinessNode) {
    this.#node = node;
  }

  start(): void {
    this.#timer = setInterval(() => this.verdict().isReady && this.stop(), CHECK_MS).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  verdict(): Verdict {
    const { port, gate } = this.#node;
    if (port === 0) return notReady('the node is starting');
    if (gate === undefined) return ready('standalone node');
    const { view } = gate;
    if (view === undefined)
      return notReady(
        'the node has not joined a cluster; run `nuthatch cluster init` if the cluster is new, or check that a majority of its voters is running',
      );
    const own = ownVerdict(gate, view);
    if (!own.isReady || this.#hasBeenReady) return own;
    const problem = replicationProblem(view);
    if (problem !== undefined) return notReady(`the node has just started, and ${problem}`);
    this.#hasBeenReady = true;
    return own;
  }
}

function ownVerdict(gate: NonNullable<ReadinessNode['gate']>, view: TopologyView): Verdict {
  const { member } = gate;
  const { topology, self, deadNodes, own } = view;
  if (!topology.nodes.some((node) => isSameLife(node, self)))
    return notReady('the cluster has not admitted the node since it started');
  if (own === undefined) {
    const { voters, previousVoters } = topology;
    const reached = new Set([...voters, ...previousVoters].filter((voter) => !deadNodes.has(voter)));
    if (!isQuorum(reached, [voters, previousVoters]))
      return notReady('the node cannot reach a majority of the voters');
    return ready(self.holdsData ? 'spare' : 'witness');
  }
  const { id, replicas } = own.shard;
  if (member.role === 'primary')
    return member.holdsLease()
      ? ready(`primary of shard ${id}`)
      : notReady(`the primary of shard ${id} does not hold its write lease`);
  if (!replicas.some(({ node, isInSync }) => node === self.node && isInSync))
    return notReady(`the replica of shard ${id} is not in sync yet`);
  // A replica that is cut off does not learn that it has been removed from the in-sync set.
  return gate.isCaughtUp
    ? ready(`replica of shard ${id}, in sync`)
    : notReady(`the replica of shard ${id} has lost contact with its primary`);
}

function ready(reason: string): Verdict {
  return { isReady: true, reason };
}

function notReady(reason: string): Verdict {
  return { isReady: false, reason };
}
