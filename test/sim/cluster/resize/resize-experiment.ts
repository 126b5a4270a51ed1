/** A cluster that grows and shrinks all the time, while its clients use tags and fan-outs. */

import type { AgentState, MoveOptions } from '#layers/cluster';
import { moveDefaults } from '#layers/cluster';
import type { Experiment, Trial, TrialSetup } from '../../program.js';
import { pick } from '../../random-streams.js';
import { AllowedMoves } from '../checkers/allowed-moves.js';
import { FanOutsHold } from '../checkers/fan-outs-hold.js';
import { MovesKeepValues } from '../checkers/moves-keep-values.js';
import { ResizeCompletes } from '../checkers/resize-completes.js';
import { UncheckedTagsHold } from '../checkers/unchecked-tags-hold.js';
import { clusterTrial, drawClients } from '../cluster-experiment.js';
import type { ClusterFact } from '../facts.js';
import type { Envelope } from '../messages.js';
import { moveMutants } from './move-mutants.js';
import type { OperatorHabits } from './operator.js';
import { MOVE_MARK, ResizeLog } from './resize-log.js';

export interface ResizeShape {
  readonly log: ResizeLog;
  readonly moveOptions: MoveOptions;
  readonly habits: OperatorHabits;
  /** The share of the meddler's changes of tags that come from a client which does not check the topology. */
  readonly uncheckedShare: number;
  /** The keys that clients write. */
  readonly keys: readonly string[];
  /** The share of the written values that have a tag. */
  readonly tagPercent: number;
  /** The longest time between two fan-outs of a client. */
  readonly fanOutPauseMs: number;
  /** Whether clients fetch the topology before they clear the cache. */
  readonly fetchesFirst: boolean;
  /** How often meddler.ts causes trouble, as a probability. */
  readonly meddling: number;
}

const HEALED_MS = 25_000;

const MOMENTS_OF_A_MOVE = [
  'shard-added',
  'plan-changes',
  'move-begins',
  'import',
  'tag-passed-on',
  'flush-during-move',
  'move-fails',
  'move-pauses',
  'move-arrives',
  'move-resumes',
  'proposes-move',
  'proposes-cold-move',
  'release',
  MOVE_MARK,
  'slots-gained',
  'sweep',
  'shard-removed',
];

export const resizeExperiment: Experiment<Envelope, AgentState, ClusterFact> = {
  name: 'resize',
  description: 'a cluster whose shards are added and removed',
  nodes: { least: 4, most: 7 },
  clients: { least: 2, most: 3 },
  tickMs: 50,
  lengthMs: 180_000,
  healedMs: HEALED_MS,
  driftPermille: 50,
  mutants: moveMutants,
  unnoticed: {
    'new-primary-accepts-at-once':
      'few seeds complete a move so soon after a failover, so a unit test of the target detects it',
    'move-keeps-epoch':
      'it only costs time, since a source that has released its write lease needs a new epoch anyway',
    'fan-out-to-unaware-target':
      'few seeds let a client learn of a move before its target, so a unit test of the client detects it',
  },
  marks: [
    ...MOMENTS_OF_A_MOVE,
    'shard-added-again',
    'resize-complete',
    'fan-out-delete-tag',
    'fan-out-expire-tag',
    'tag-refused',
    'tagged-value-moved',
    'stale-value-moved',
    'fan-out-clear',
    'fan-out-flush',
    'fan-out-again',
  ],
  aimsAt: MOMENTS_OF_A_MOVE,

  // Slots move only while two shards and the voters work, which they hardly ever do in the worst runs of `cluster`.
  adapt: (settings) => ({
    ...settings,
    everyMs: settings.everyMs + 2_000,
    mostDurationMs: Math.min(settings.mostDurationMs, 4_000),
  }),

  begin: (setup) => resizeTrial(setup, { hasShortLeases: false }),
};

/** Returns the nodes, the clients and the checkers of one run. */
export function resizeTrial(
  setup: TrialSetup,
  { hasShortLeases }: { readonly hasShortLeases: boolean },
): Trial<Envelope, AgentState, ClusterFact> {
  const { random, nodes } = setup;
  const replicasPerShard = pick(random, nodes.length < 6 ? [0, 1, 1, 1, 1] : [1, 1, 1, 2]);
  const mostShards = Math.floor(nodes.length / (1 + replicasPerShard));
  // The clients are calmer than in `cluster`, so that most of the time goes to moves.
  const clients = {
    ...drawClients(random),
    pauseMs: 50 + random.below(400),
    burstPercent: pick(random, [0, 0, 10]),
    loadPauseMs: 500 + random.below(2_000),
    hasShortLeases,
  };
  const resizing: Omit<ResizeShape, 'fetchesFirst' | 'uncheckedShare'> = {
    log: new ResizeLog(),
    // The windows count writes. The waits are shorter than in the product, so that a run has many moves.
    moveOptions: {
      ...moveDefaults,
      newShardMs: pick(random, [0, 0, 2_000]),
      coldStepMs: pick(random, [0, 200]),
      drainedShardMs: pick(random, [0, 0, 1_000]),
      windowBytes: pick(random, [16, 64]),
      // These windows are so small that they stop the copy all the time, which is all that a time limit would do.
      maxUnconfirmedMs: Number.POSITIVE_INFINITY,
    },
    habits: {
      mostShards,
      coldShare: pick(random, [0, 0.1, 0.3, 0.5]),
      impatientShare: pick(random, [0, 0.05, 0.3]),
    },
    keys: Array.from({ length: clients.keys }, (_, index) => `k${index}`),
    tagPercent: pick(random, [10, 30, 60]),
    fanOutPauseMs: pick(random, [4_000, 15_000, 60_000]),
    meddling: pick(random, [0.02, 0.1, 0.2]),
  };
  const shape = {
    shards: 1 + random.below(mostShards),
    replicasPerShard,
    forgets: random.below(4) > 0,
    keepsAddress: random.below(2) > 0,
    hasHotKeys: random.below(4) === 0,
    resize: {
      ...resizing,
      fetchesFirst: random.below(3) === 2,
      uncheckedShare: pick(random, [0, 0.05, 0.5]),
    },
  };
  const trial = clusterTrial(setup, shape, clients);
  const checkers = [
    new MovesKeepValues(),
    new FanOutsHold(),
    new UncheckedTagsHold(resizing.moveOptions.newShardMs),
    new AllowedMoves(),
    new ResizeCompletes(HEALED_MS),
  ];
  return {
    ...trial,
    checkers: [...trial.checkers, ...checkers],
    onHeal: () => {
      resizing.log.isHealed = true;
    },
  };
}
