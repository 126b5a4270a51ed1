/**
 * Starts a resize for the chaos test, and waits for the step that moves a group of keys, so that a fault can strike in
 * the middle of it. The last shard is removed and added in turn. Its slots therefore return to a shard that has had them
 * before, on nodes that have had them before.
 */
import { isLeaving, pendingMoves, type SlotMove, SlotSet, type Topology } from '#layers/topology';
import { becomesTrue } from '../harness/eventually.js';
import type { Victim } from './faults.js';
import { slotOf } from './keys.js';
import type { ChaosNode } from './nodes.js';
import { ask, newestTopology, statusOf, topologyOf } from './products.js';

/** Copying these values makes the step last long enough to be hit. */
const BALLAST_VALUES = 16;
const BALLAST = 'x'.repeat(500_000);
const CHECK_EVERY_MS = 10;

interface ResizedCluster {
  readonly all: readonly ChaosNode[];
  readonly password: string;
  /** The hash tag of each group of keys. The cluster was created with one shard for each group. */
  readonly tags: readonly string[];
}

/** Returns the primary of the step's source or target once the step has begun, or else the reason why it has not. */
export async function beginResize(cluster: ResizedCluster, strikesSource: boolean): Promise<Victim | string> {
  const { all, password, tags } = cluster;
  const before = await newestTopology(all, password);
  if (before === undefined) return 'no node knows the topology';
  for (const tag of tags) await addBallast(cluster, before, tag);

  const isWhole = before.shards.length === tags.length;
  const words = ['CLUSTER', ...(isWhole ? ['REMOVESHARDS', String(tags.length)] : ['ADDSHARDS', '1'])];
  const reply = await ask(all[0], password, words);
  // On a busy machine the reply may be late, so the topology shows whether the request has taken effect.
  let topology = before;
  const isPlanned = async (): Promise<boolean> => {
    topology = (await newestTopology(all, password)) ?? topology;
    return stayingShards(topology) !== stayingShards(before);
  };
  if ((reply ?? 'OK') !== 'OK' || !(await becomesTrue(isPlanned, { intervalMs: CHECK_EVERY_MS })))
    return `${words.join(' ')} has failed: ${reply ?? 'there was no reply'}`;

  // A step may be over already, so its source is taken from the earlier topology.
  const routes = tags.map((tag) => ({ source: ownerOf(before, tag), target: plannedOwnerOf(topology, tag) }));
  const shard = routes.findIndex(({ source, target }) => source !== target);
  if (shard === -1) return `${words.join(' ')} moves none of the keys of the test`;
  const route = routes[shard];
  if (!(await hasBegun(cluster, topology, route))) return `no slots have moved to shard ${route.target}`;

  const struck = strikesSource ? route.source : route.target;
  const affected = [...routes.keys()].filter((one) => Object.values(routes[one]).includes(struck));
  return { shard, affected, primary: primaryOf(all, topology, struck) };
}

async function addBallast({ all, password }: ResizedCluster, topology: Topology, tag: string): Promise<void> {
  const primary = primaryOf(all, topology, ownerOf(topology, tag));
  for (let i = 0; i < BALLAST_VALUES; i++)
    await ask(primary, password, ['SET', `{${tag}}:ballast:${i}`, BALLAST]);
}

/** Waits until the source has started this step, or has no such step left. */
function hasBegun(
  { all, password }: ResizedCluster,
  topology: Topology,
  { source, target }: Pick<SlotMove, 'source' | 'target'>,
): Promise<boolean> {
  const primary = primaryOf(all, topology, source);
  return becomesTrue(
    async () => {
      const { move } = (await statusOf(primary, password)) ?? {};
      if (move?.target === target) return move.phase !== 'waiting';
      const now = await topologyOf(primary, password);
      if (now === undefined || now.version < topology.version) return false;
      return !pendingMoves(now).some((one) => one.source === source && one.target === target);
    },
    { intervalMs: CHECK_EVERY_MS },
  );
}

function stayingShards({ shards }: Topology): number {
  return shards.filter((shard) => !isLeaving(shard)).length;
}

function ownerOf(topology: Topology, tag: string): number {
  const slot = slotOf(tag);
  return topology.slots.find(({ last }) => slot <= last)?.shard as number;
}

function plannedOwnerOf(topology: Topology, tag: string): number {
  const move = pendingMoves(topology).find(({ ranges }) => new SlotSet(ranges).has(slotOf(tag)));
  return move?.target ?? ownerOf(topology, tag);
}

function primaryOf(all: readonly ChaosNode[], { shards, nodes }: Topology, shard: number): ChaosNode {
  const id = shards.find((one) => one.id === shard)?.primary?.node;
  const address = nodes.find(({ node }) => node === id);
  const primary = all.find(({ host, port }) => host === address?.host && port === address.port);
  if (primary === undefined) throw new Error(`Shard ${shard} has no primary.`);
  return primary;
}
