/** The rules of the agent, and of what its leader plans. */
import type { NodeLife } from '#layers/topology';
import { ClusterAgent } from '#src/cluster/cluster-agent.js';
import { EmbeddedRegister } from '#src/cluster/consensus/consensus.js';
import { VoterState } from '#src/cluster/consensus/voter-state.js';
import { StepCallbacks } from '#src/cluster/consensus-callbacks.js';
import { Planner } from '#src/cluster/failover/failover-planner.js';
import { VoterPlanner } from '#src/cluster/failover/voter-planner.js';
import { ShardCopy } from '#src/cluster/shard/shard-copy.js';
import { always, type Mutants, mutant } from './define-mutant.js';

export const agentMutants: Mutants = {
  'any-cluster': mutant(
    'a node belongs to one cluster',
    always(VoterState, 'isOfThisCluster', true),
    always(ClusterAgent, 'isOfOtherCluster', false),
  ),
  'depose-on-own-word': mutant(
    'a deposal needs the reports of a majority',
    always(StepCallbacks, 'hasExpired', true),
  ),
  'duplicates-count': mutant(
    'two processes with copies of one data folder are ignored',
    always(ClusterAgent, 'admits', true),
  ),
  'reports-wait': mutant(
    'a voter reports an ended grant at once',
    always(ClusterAgent, 'passOnReport', undefined),
  ),
  'failover-overtakes': mutant(
    'a primary that has released its write lease gets time to propose its own change',
    always(ClusterAgent, 'awaitsProposal', false),
  ),
  'leads-after-missed-recovery': mutant(
    'a node that has missed a recovery does not stand for election',
    always(EmbeddedRegister, 'hasMissedRecovery', false),
  ),
  'recovery-unannounced': mutant(
    'a recovered node tells its version to the nodes that contact it',
    always(ClusterAgent, 'announcesRecovery', false),
  ),
  'data-outlives-recovery': mutant(
    'every copy starts empty after a recovery',
    always(ShardCopy, 'startsOver', false),
  ),
  'gone-voter-stays': mutant('a voter that is gone is replaced', always(VoterPlanner, 'whyGone', new Map())),
  'few-voters-stay': mutant(
    'more nodes become voters when there are enough',
    always(VoterPlanner, 'mayGrow', false),
  ),
  'voters-stay-together': mutant('voters are spread over the zones', always(VoterPlanner, 'spread', [])),
  'gone-node-stays': mutant('a node that is gone is removed', always(Planner, 'planRemovals', [])),
  'replicas-stay': mutant(
    'if no node is free, a shard without copies gets one of another shard',
    always(Planner, 'planRelease', []),
  ),
  'unheard-stays': mutant(
    'a node that is missing after a restart of all counts as dead',
    class extends Planner {
      protected override isDead(copy: NodeLife) {
        return this.health.stateOf(copy) !== undefined && super.isDead(copy);
      }
    },
  ),
};
