/**
 * Whether the leader may publish a change now. No other change can be agreed before a published one is, so the leader
 * holds back what voters would refuse:
 *
 *   a change that deposes a primary   until a quorum of voters reports no grant to it
 *   a change of voters                until the last one is settled; new voters and a majority must be alive
 *   the removal of a node             while the node is alive
 *
 * It looks at the change alone, not at the resulting topology, since other changes may be published with it.
 */
import type { NodeId, Topology, TopologyChange } from '../../topology/index.js';
import type { Verdict } from '../consensus/value-kind.js';

export interface PublishFacts {
  hasExpired(shard: number, epoch: number): boolean;
  isAlive(node: NodeId): boolean;
}

export function mayPublish(committed: Topology, change: TopologyChange, facts: PublishFacts): Verdict {
  switch (change.kind) {
    case 'promote':
    case 'hand-over':
    case 'renew-epoch':
    case 'move-slots':
    case 'remove-shard':
    case 'rehome': {
      const shard = committed.shards.find(({ id }) => id === change.shard);
      // A change for another epoch is refused when it is applied.
      const isDeposal = shard?.epoch === change.epoch && shard.primary !== undefined;
      return isDeposal && !facts.hasExpired(change.shard, change.epoch) ? 'wait' : 'publish';
    }
    case 'set-voters': {
      // Without a majority it could not be agreed.
      const absent = change.voters.filter((id) => !facts.isAlive(id));
      const stranger = absent.find((id) => !committed.voters.includes(id));
      if (stranger !== undefined) return { refuse: `${stranger} is not alive: it cannot become a voter` };
      if (2 * absent.length >= change.voters.length)
        return {
          refuse: `${absent.join(' and ')} are not alive: the others are not a majority of these voters`,
        };
      return isJoint(committed) ? 'wait' : 'publish';
    }
    case 'settle-voters':
      return isJoint(committed) ? 'publish' : 'wait';
    case 'node-left':
      return facts.isAlive(change.life.node)
        ? { refuse: `${change.life.node} is alive: it would join again at once` }
        : 'publish';
    case 'node-joined':
    case 'node-returned':
    case 'node-moved':
    case 'replica-in-sync':
    case 'replica-out-of-sync':
    case 'add-replica':
    case 'remove-replica':
    case 'add-shards':
    case 'drain-shards':
    case 'set-lease-terms':
      // They depose no primary.
      return 'publish';
    default:
      return {
        refuse: `a change of the kind ${(change satisfies never as TopologyChange).kind} is not known here`,
      };
  }
}

function isJoint({ voters, previousVoters }: Topology): boolean {
  return voters.join() !== previousVoters.join();
}
