/** A cluster of 3 to 7 nodes with clients, and its invariants. */
import type { RandomSource } from '#layers/base';
import type { AgentState } from '#layers/cluster';
import type { Effects, Experiment, Host, Trial, TrialSetup } from '../program.js';
import { pick } from '../random-streams.js';
import { AllInSync } from './checkers/all-in-sync.js';
import { AllWritable } from './checkers/all-writable.js';
import { BoundedLoss } from './checkers/bounded-loss.js';
import { CopiesCurrent } from './checkers/copies-current.js';
import { ElectedByQuorum } from './checkers/elected-by-quorum.js';
import { GrantsLast } from './checkers/grants-last.js';
import { KeptByQuorum } from './checkers/kept-by-quorum.js';
import { LeaseInTime } from './checkers/lease-in-time.js';
import { LivingSuccessor } from './checkers/living-successor.js';
import { MembersAgree } from './checkers/members-agree.js';
import { NoMemberReturns } from './checkers/no-member-returns.js';
import { NoStaleFill } from './checkers/no-stale-fill.js';
import { NodesMaintained } from './checkers/nodes-maintained.js';
import { NothingReturns } from './checkers/nothing-returns.js';
import { OneChain } from './checkers/one-chain.js';
import { OwnSlots } from './checkers/own-slots.js';
import { PointsOfHistory } from './checkers/points-of-history.js';
import { SetHasAll } from './checkers/set-has-all.js';
import { SingleWriter } from './checkers/single-writer.js';
import { StaleReadsEnd } from './checkers/stale-reads-end.js';
import { VotersByStep } from './checkers/voters-by-step.js';
import { WaitersWoken } from './checkers/waiters-woken.js';
import { WellPlaced } from './checkers/well-placed.js';
import type { ClusterFact } from './facts.js';
import type { Envelope } from './messages.js';
import { clusterMutants, UNNOTICED } from './model-mutants.js';
import { type ClientShape, SimulatedClient } from './simulated-client.js';
import { type ClusterShape, SimulatedNode } from './simulated-node.js';
import { SourceDatabase } from './source-database.js';

export const clusterExperiment: Experiment<Envelope, AgentState, ClusterFact> = {
  name: 'cluster',
  description: 'a cluster with shards, replicas and clients',
  nodes: { least: 3, most: 7 },
  clients: { least: 2, most: 4 },
  tickMs: 50,
  driftPermille: 50,
  mutants: clusterMutants,
  unnoticed: UNNOTICED,
  marks: [
    'elected',
    'commit',
    'held-back',
    'publish-again',
    'lease',
    'lost-lease',
    'release',
    'exit-notice',
    'promote',
    'rehome',
    'renew-epoch',
    'becomes-primary',
    'becomes-replica',
    'replica-in-sync',
    'replica-out-of-sync',
    'hand-over',
    'change-voters',
    'joint',
    'load',
    'load-without-lease',
    'fill',
    'fill-refused',
    'stale-read',
    'near-hit',
    'half-open',
    'replica-read',
    'hot-read',
    'write-postponed',
    'end-waits',
    'replace-voter',
    'more-voters',
    'forget-node',
    'balance',
  ],

  begin(setup: TrialSetup) {
    const { random, nodes } = setup;
    const replicasPerShard = 1 + random.below(Math.min(2, nodes.length - 1));
    const most = Math.max(1, Math.floor(nodes.length / (1 + replicasPerShard)));
    const shards = 1 + random.below(most);
    const clients = drawClients(random);
    const shape: ClusterShape = {
      shards,
      replicasPerShard,
      forgets: random.below(4) > 0,
      keepsAddress: random.below(2) > 0,
      hasHotKeys: random.below(2) === 0,
    };
    return clusterTrial(setup, shape, clients);
  },
};

type Clients = Omit<ClientShape, 'hasNear' | 'resize'>;

export function drawClients(random: RandomSource): Clients {
  return {
    // Enough for all shards.
    keys: 16 + random.below(16),
    pauseMs: 20 + random.below(200),
    handOverPermille: pick(random, [0, 0, 5, 20]),
    votersPermille: pick(random, [0, 0, 5, 20]),
    burstPercent: pick(random, [0, 0, 10, 50]),
    sourceKeys: 2 + random.below(6),
    loadPauseMs: 50 + random.below(500),
    loadMs: pick(random, [200, 1_000, 3_000]),
    invalidatePercent: pick(random, [10, 30, 60]),
  };
}

/** Returns the nodes, the clients and the checkers of one run. */
export function clusterTrial(
  setup: TrialSetup,
  shape: ClusterShape,
  clients: Clients,
): Trial<Envelope, AgentState, ClusterFact> {
  const { hasHotKeys: hasNear, resize } = shape;
  const source = new SourceDatabase();
  return {
    program: {
      start: (host: Host<AgentState>, effects: Effects<Envelope, AgentState, ClusterFact>) =>
        host.isClient
          ? new SimulatedClient(
              host as Host<never>,
              setup,
              { ...clients, hasNear, ...(resize && { resize }) },
              source,
            )
          : new SimulatedNode(host, setup, shape, effects),
    },
    checkers: [
      new SingleWriter(),
      new OwnSlots(),
      new OneChain(),
      new NothingReturns(),
      new NoMemberReturns(),
      new MembersAgree(),
      new CopiesCurrent(),
      new NoStaleFill(),
      new WaitersWoken(),
      new StaleReadsEnd(),
      new SetHasAll(),
      new BoundedLoss(),
      new LivingSuccessor(),
      new PointsOfHistory(),
      new LeaseInTime(),
      new GrantsLast(),
      new VotersByStep(),
      new ElectedByQuorum(),
      new KeptByQuorum(),
      new AllWritable(clients.votersPermille > 0),
      new AllInSync(),
      new WellPlaced(),
      new NodesMaintained(shape.forgets),
    ],
    // At least three nodes vote, unless an operator changes that.
    maxLostDisks: clients.votersPermille > 0 ? 0 : 1,
    clientsFail: hasNear || clients.hasShortLeases === true,
  };
}
