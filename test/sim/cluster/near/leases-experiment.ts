/**
 * Near caches that ask for read leases on demand, beside some that send heartbeats, in a cluster that fails over and moves
 * slots. A read lease is over within a second, so the runs are short. They leave the cluster no time to recover, and
 * therefore check only reads and read leases.
 */
import type { AgentState } from '#layers/cluster';
import type { Experiment } from '../../program.js';
import { ReadLeasesEnd } from '../checkers/read-leases-end.js';
import type { ClusterFact } from '../facts.js';
import type { Envelope } from '../messages.js';
import { resizeTrial } from '../resize/resize-experiment.js';
import { MOVE_MARK } from '../resize/resize-log.js';
import { onDemandMutants } from './on-demand-mutants.js';

const CHECKS_OF_READS = ['nothing-returns', 'copies-current', 'fan-outs-hold'];
const MARKS = [
  'near-hit',
  'confirmed-hit',
  'fill-kept',
  'value-pushed',
  'slow-reader',
  'push-lost',
  'half-open',
  'promote',
  MOVE_MARK,
];

export const leasesExperiment: Experiment<Envelope, AgentState, ClusterFact> = {
  name: 'leases',
  description: 'near caches with read leases on demand, during failovers and moves',
  nodes: { least: 4, most: 4 },
  clients: { least: 3, most: 4 },
  tickMs: 50,
  lengthMs: 15_000,
  healedMs: 1_000,
  driftPermille: 50,
  mutants: onDemandMutants,
  marks: MARKS,
  aimsAt: MARKS.filter((name) => !name.endsWith('-hit')),

  // Clocks always drift, and faults are short enough for the cluster to serve reads most of the time.
  adapt: (settings) => ({
    ...settings,
    driftPermille: 50,
    everyMs: Math.min(settings.everyMs, 1_500),
    mostDurationMs: Math.min(settings.mostDurationMs, 3_000),
  }),

  begin(setup) {
    const trial = resizeTrial(setup, { hasShortLeases: true });
    const checkers = trial.checkers.filter(({ name }) => CHECKS_OF_READS.includes(name));
    return { ...trial, checkers: [...checkers, new ReadLeasesEnd()] };
  },
};
