/** The rules that keep the copies of a shard, the primaries and the voters spread over the machines. */
import { PrimaryBalancer } from '#src/cluster/failover/primary-balancer.js';
import { ReplicaPlanner } from '#src/cluster/failover/replica-planner.js';
import { VoterPlanner } from '#src/cluster/failover/voter-planner.js';
import { always, type Mutants, mutant } from './define-mutant.js';

export const placementMutants: Mutants = {
  'any-spare': mutant('a spare must be on a machine without a copy', always(ReplicaPlanner, 'suits', true)),
  'shares-at-once': mutant(
    'copies do not share a machine while another machine may come back',
    always(ReplicaPlanner, 'expectedHosts', []),
  ),
  'no-relocation': mutant(
    'a replica is relocated to free a node on another machine',
    always(ReplicaPlanner, 'relocateFor', undefined),
  ),
  'relocation-drops-early': mutant(
    'a relocated replica stays until its successor is in sync',
    always(ReplicaPlanner, 'canDoWithout', true),
  ),
  'crowded-stays': mutant(
    'a crowded shard is repaired even if no node is free',
    always(ReplicaPlanner, 'freeCrowdedReplica', undefined),
  ),
  'balancer-undoes-operator': mutant(
    'primaries are not balanced after a hand-over that had another reason',
    always(PrimaryBalancer, 'isPaused', false),
  ),
  'voter-majority-waits': mutant(
    'a machine with a majority of the voters gives votes away at once',
    always(VoterPlanner, 'dependsOnOneMachine', false),
  ),
};
