/** The toy as an experiment: the smallest complete example. */
import type { Experiment } from '../program.js';
import { toyMutants } from './lease-mutants.js';
import { type LeaseFact, type LeaseMessage, type LeaseState, leaseProgram } from './lease-program.js';
import { OneWorker } from './one-worker.js';
import { SomeoneWorks } from './someone-works.js';

export const leaseToy: Experiment<LeaseMessage, LeaseState, LeaseFact> = {
  name: 'toy',
  description: 'a small lease protocol, which tests the simulator itself',
  nodes: { least: 3, most: 5 },
  clients: { least: 0, most: 0 },
  tickMs: 50,
  driftPermille: 50,
  mutants: toyMutants,
  marks: ['grant', 'won', 'lapsed', 'disk/torn', 'disk/kept'],
  begin: (setup) => ({
    program: leaseProgram(setup),
    checkers: [new OneWorker(), new SomeoneWorks()],
    // More than a majority must remain.
    maxLostDisks: Math.floor((setup.nodes.length - 1) / 2) - 1,
  }),
};
