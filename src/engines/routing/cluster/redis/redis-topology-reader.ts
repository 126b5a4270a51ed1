/** Reads the topology from a node of a Redis or Valkey cluster. The reply is ignored if the node is out of date. */
import type { Reply } from '../../../../resp/index.js';
import { replyToString } from '../../../connection/reply-text.js';
import type { CommandSender } from '../../../drivers/command-sender.js';
import { ClientError, ReplyFailure } from '../../../errors/errors.js';
import type { AskedNode, TopologyQuestion, TopologyReader } from '../cluster-kind.js';
import type { ClusterTopology } from '../cluster-routes.pure.js';
import { TOPOLOGY_CALL } from '../topology-watch.js';
import { isOtherCluster, isOutdated, type RedisTopologyOptions, redisTopology } from './redis-topology.js';

/** Every tenth check reads the whole topology, because replicas can join and leave without changing the epoch. */
const FULL_READ_EVERY = 10;

export class RedisTopologyReader implements TopologyReader {
  readonly #options: RedisTopologyOptions;
  /**
   * The result of `stateOf` for the node that most recently confirmed the known topology. It is undefined if another
   * topology has been ignored since then, so that only a full read can confirm the known one.
   */
  #state: string | undefined;
  /** The known topology as JSON, without its version. */
  #known = '';
  #checks = 0;

  constructor(options: RedisTopologyOptions) {
    this.#options = options;
  }

  async read(
    { number, caller, host }: AskedNode,
    { known, expectsNewer, acceptsAny }: TopologyQuestion,
  ): Promise<ClusterTopology | undefined> {
    const isFullRead = expectsNewer || this.#checks++ % FULL_READ_EVERY === 0;
    const info = caller.call(['CLUSTER', 'INFO'], TOPOLOGY_CALL).then(stateOf);
    if (!isFullRead && (await info) === this.#state) return known;
    const [state, slots, nodes] = await Promise.all([
      info,
      caller.call(['CLUSTER', 'SLOTS'], TOPOLOGY_CALL),
      readClusterNodes(caller),
    ]);
    const version = (known?.version ?? 0) + 1;
    const topology = redisTopology(slots, nodes, host, version, this.#options);
    if (topology.slots.length === 0) {
      const message =
        'The node knows of no assigned slots. Create the cluster with `redis-cli --cluster create`.';
      throw new ClientError('NOT_CONNECTED', message);
    }
    const text = JSON.stringify({ ...topology, version: 0 });
    const isSame = known !== undefined && text === this.#known;
    if (!isSame && known !== undefined && !acceptsAny) {
      // The epochs of two different clusters cannot be compared. However, the client asks a seed only when the known
      // cluster is not working. So if the seed belongs to a different cluster, the client assumes that the known
      // cluster has been replaced.
      const isReplacement = number === undefined && isOtherCluster(topology, known);
      if (!isReplacement && isOutdated(topology, known)) {
        // The known topology may be the outdated one, because an operator can assign slots to a node with a lower epoch.
        // CLUSTER INFO may then look as it did before. If that still counted as a confirmation, `acceptsAny` would never
        // become true.
        this.#state = undefined;
        return undefined;
      }
    }
    this.#state = state;
    this.#known = text;
    return isSame ? known : topology;
  }
}

/**
 * Extracts the CLUSTER INFO fields that indicate a change of the topology. These fields rarely change for other
 * reasons.
 */
function stateOf(reply: Reply<string>): string {
  const fields = /^cluster_(state|known_nodes|size|current_epoch):.*$/gm;
  return (replyToString(reply).match(fields) ?? []).join();
}

/** Resolves to the reply to CLUSTER NODES, or to an empty string if the user is not allowed to run that command. */
export async function readClusterNodes(caller: CommandSender): Promise<string> {
  try {
    return replyToString(await caller.call(['CLUSTER', 'NODES'], TOPOLOGY_CALL));
  } catch (error) {
    if (error instanceof ReplyFailure && !error.retryable) return '';
    throw error;
  }
}
