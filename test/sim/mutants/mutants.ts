/** All mutants of the product code in src/cluster. The simulator and the unit tests of that layer use them. */
import { assert } from '#layers/base';
import { agentMutants } from './agent-mutants.js';
import { registerMutants } from './consensus-mutants.js';
import { type Mutants, withMutants } from './define-mutant.js';
import { leaseMutants } from './lease-mutants.js';
import { placementMutants } from './placement-mutants.js';
import { readLeaseMutants, shortLeaseMutants } from './read-lease-mutants.js';
import { replicationMutants } from './replication-mutants.js';
import { replyWaitMutants } from './reply-wait-mutants.js';

export { always, type Mutants, mutant, withMutants } from './define-mutant.js';

export const clusterMutants: Mutants = {
  ...registerMutants,
  ...leaseMutants,
  ...readLeaseMutants,
  ...replicationMutants,
  ...agentMutants,
  ...replyWaitMutants,
};

/** Calls `run` with the named mutant installed, that is, without its rule. */
export function without<T>(name: string, run: () => T): T {
  const found = clusterMutants[name] ?? placementMutants[name] ?? shortLeaseMutants[name];
  assert(found !== undefined, `there is no mutant '${name}'`);
  return withMutants([found], run);
}
