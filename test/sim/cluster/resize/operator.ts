/**
 * An operator who keeps adding and removing shards until the faults end. As with CLUSTER ADDSHARDS and REMOVESHARDS, the
 * node that receives the request derives the change from the topology that it knows.
 */
import { Random, type RandomSource } from '#layers/base';
import { choosePrimaries } from '#layers/cluster';
import {
  type Change,
  isRefusal,
  isResizing,
  type NodeId,
  nextShardId,
  type Topology,
} from '#layers/topology';
import type { Effects } from '../../program.js';
import { chance, pick, some } from '../../random-streams.js';
import type { ClusterFact } from '../facts.js';
import type { Envelope } from '../messages.js';
import type { ResizeShape } from './resize-experiment.js';

const MAX_PAUSE_MS = 400;

/** The probabilities with which an operator does the less usual things. */
export interface OperatorHabits {
  readonly mostShards: number;
  /** The keys are dropped instead of copied. */
  readonly coldShare: number;
  /** The plan is changed while slots are still moving. Removing a new shard cancels its addition. */
  readonly impatientShare: number;
}

export interface ResizeRequest extends OperatorHabits {
  readonly kind: 'client/resize';
  /** Decides what the operator wants. */
  readonly seed: number;
}

export class Operator {
  readonly #life: string;
  readonly #random: RandomSource;
  readonly #nodes: readonly NodeId[];
  readonly #shape: ResizeShape;
  #askAtMs = 0;

  constructor(life: string, random: RandomSource, nodes: readonly NodeId[], shape: ResizeShape) {
    this.#life = life;
    this.#random = random;
    this.#nodes = nodes;
    this.#shape = shape;
  }

  tick(nowMs: number, effects: Effects<Envelope, never, ClusterFact>): void {
    const { log, habits } = this.#shape;
    if (nowMs < this.#askAtMs || log.isHealed) return;
    this.#askAtMs = nowMs + this.#random.below(MAX_PAUSE_MS);
    const body: ResizeRequest = { kind: 'client/resize', ...habits, seed: this.#random.uint32() };
    effects.send(`@${pick(this.#random, this.#nodes)}`, { life: this.#life, body });
  }
}

/** Returns the change that a node proposes for a request, if there is one. */
export function resizeChange(
  topology: Topology,
  { seed, mostShards, coldShare, impatientShare }: ResizeRequest,
  isAlive: (node: NodeId) => boolean,
): Change<'add-shards' | 'drain-shards'> | undefined {
  const random = new Random(seed);
  const isBusy = isResizing(topology);
  if (isBusy && !chance(random, impatientShare)) return undefined;
  const { shards, version } = topology;
  const common = { copiesKeys: !chance(random, coldShare), reason: 'an operator asked for it' };
  const room = mostShards - shards.length;
  if (!isBusy && room > 0 && (shards.length === 1 || chance(random, 0.6))) {
    const primaries = choosePrimaries(topology, 1 + random.below(room), isAlive);
    if (isRefusal(primaries)) return undefined;
    return { kind: 'add-shards', firstId: nextShardId(topology), primaries, ...common };
  }
  const ids = shards.map(({ id }) => id);
  const drained = chance(random, 0.3) ? some(random, ids, 0.5) : [pick(random, ids)];
  return { kind: 'drain-shards', shards: drained, version, ...common };
}
