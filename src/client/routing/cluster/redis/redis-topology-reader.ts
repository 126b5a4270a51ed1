/** Asks nodes for the topology. That of a node that lags behind is ignored: see redis-topology.ts. */
import type { Reply } from '../../../../resp/index.js';
import { replyText } from '../../../connection/reply-text.js';
import type { CommandSender } from '../../../drivers/command-sender.js';
import { ClientError, ReplyFailure } from '../../../errors.js';
import type { AskedNode, TopologyReader } from '../cluster-kind.js';
import type { ClusterTopology } from '../cluster-routes.pure.js';
import { ANSWER } from '../topology-watch.js';
import { isOtherCluster, isOutdated, redisTopology } from './redis-topology.js';

/** Replicas come and go without a new epoch, so from time to time everything is read. */
const READ_EVERY = 10;

export class RedisTopologyReader implements TopologyReader {
  readonly #readsReplicas: boolean;
  /** From CLUSTER INFO of the node that last confirmed the known topology. */
  #state = '';
  /** The known topology as text, without its version. */
  #known = '';
  #questions = 0;

  constructor(readsReplicas: boolean) {
    this.#readsReplicas = readsReplicas;
  }

  async read(
    { number, caller, host }: AskedNode,
    known: ClusterTopology | undefined,
    expectsNewer: boolean,
    acceptsAny: boolean,
  ): Promise<ClusterTopology | undefined> {
    const isAll = expectsNewer || this.#questions++ % READ_EVERY === 0;
    const info = caller.call(['CLUSTER', 'INFO'], ANSWER).then(stateOf);
    if (!isAll && (await info) === this.#state) return known;
    const [state, slots, nodes] = await Promise.all([
      info,
      caller.call(['CLUSTER', 'SLOTS'], ANSWER),
      nodesTextOf(caller),
    ]);
    const version = (known?.version ?? 0) + 1;
    const topology = redisTopology(slots, nodes, host, version, this.#readsReplicas);
    if (topology.slots.length === 0) {
      const message =
        'the node has no slots and knows of none: form the cluster with redis-cli --cluster create';
      throw new ClientError('NOT_CONNECTED', message);
    }
    const text = JSON.stringify({ ...topology, version: 0 });
    const isSame = known !== undefined && text === this.#known;
    if (!isSame && known !== undefined && !acceptsAny) {
      // The epochs of two clusters cannot be compared, and a seed is asked only when the known cluster does not work.
      const isReplacement = number === undefined && isOtherCluster(topology, known);
      if (!isReplacement && isOutdated(topology, known)) return undefined;
    }
    this.#state = state;
    this.#known = text;
    return isSame ? known : topology;
  }
}

/** The parts of CLUSTER INFO that change with the topology, and rarely otherwise. */
function stateOf(reply: Reply<string>): string {
  const fields = /^cluster_(state|known_nodes|size|current_epoch):.*$/gm;
  return (replyText(reply).match(fields) ?? []).join();
}

/** The reply to CLUSTER NODES; '' if the user may not call it. */
export async function nodesTextOf(caller: CommandSender): Promise<string> {
  try {
    return replyText(await caller.call(['CLUSTER', 'NODES'], ANSWER));
  } catch (error) {
    if (error instanceof ReplyFailure && !error.retryable) return '';
    throw error;
  }
}
