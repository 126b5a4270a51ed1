/**
 * Times one failover, from the fault to the first acknowledged SET and the first acknowledged DEL.
 *
 * The client retries at the replica, which answers MOVED until it has been promoted. The times therefore do not depend on
 * how a client library finds the new primary.
 */

import type { ChaosNode } from '../../test/chaos/nodes.js';
import { ask, ownersOf } from '../../test/chaos/products.js';
import { RawConnection } from '../../test/harness/connection.js';
import { eventually } from '../../test/harness/eventually.js';
import { sleep } from '../processes.js';
import { type BenchCluster, statusOf, untilHealthy } from './clusters.js';
import type { Fault } from './options.js';

const RETRY_MS = 5;
const GIVE_UP_MS = 60_000;
/** A voter that has restarted agrees to no failover for 1.7 s. The benchmark times failures of a settled cluster. */
const SETTLE_MS = 1_800;
/** A random pause of up to this long keeps the fault from always falling at the same point between two heartbeats. */
const PHASE_MS = 250;

export interface FailoverCase {
  readonly fault: Fault;
  /** Whether the primary is also the leader of the voters. It is undefined for Redis and Valkey, which have no leader. */
  readonly isLeader: boolean | undefined;
}

export interface FailoverTimes {
  readonly setMs: number;
  readonly deleteMs: number;
}

interface Copies {
  readonly primary: ChaosNode;
  readonly replica: ChaosNode;
}

/** Resolves when the cluster is healthy again. Successive values of `round` choose different shards. */
export async function timeFailover(
  cluster: BenchCluster,
  { fault, isLeader }: FailoverCase,
  round: number,
): Promise<FailoverTimes> {
  await sleep(SETTLE_MS);
  const { primary, replica } = await chooseShard(cluster, isLeader, round);
  const key = await writeKeyAt(cluster, primary);
  const pid = await pidOf(cluster, primary);
  const [setter, deleter] = [await connectTo(cluster, replica), await connectTo(cluster, replica)];
  await sleep(Math.random() * PHASE_MS);
  const sinceMs = performance.now();
  if (fault === 'kill') process.kill(pid, 'SIGKILL');
  else cluster.network.cutOff([primary.place]);
  const [setMs, deleteMs] = await Promise.all([
    msUntilAcknowledged(setter, ['SET', key, 'after'], sinceMs),
    msUntilAcknowledged(deleter, ['DEL', `{${key}}other`], sinceMs),
  ]);
  if (fault === 'cut') cluster.network.heal([primary.place]);
  // A Nuthatch node is restarted by its supervisor.
  else if (cluster.product.isRedis) cluster.real.nodes.start(primary);
  await untilHealthy(cluster);
  return { setMs, deleteMs };
}

async function chooseShard(
  cluster: BenchCluster,
  isLeader: boolean | undefined,
  round: number,
): Promise<Copies> {
  const { all } = cluster.real.nodes;
  let owners: Awaited<ReturnType<typeof ownersOf>> = [];
  // Valkey lists a replica only after the replica has received data, and has told the other nodes.
  const listsReplicas = async (): Promise<boolean> => {
    owners = await ownersOf(cluster.product, all);
    return owners.length > 0 && owners.every(({ replicas }) => replicas.length > 0);
  };
  await eventually(listsReplicas, 'every shard lists a replica', { intervalMs: 200, timeoutMs: 60_000 });
  const replicaOf = new Map(owners.map(({ primary, replicas }) => [all[primary], all[replicas[0]]]));
  const shards = [...replicaOf].map(([primary, replica]): Copies => ({ primary, replica }));
  if (isLeader === undefined) return shards[round % shards.length];
  const states = await Promise.all(all.map((node) => statusOf(cluster, node)));
  const leader = all[states.findIndex(({ role }) => role === 'leader')];
  const fitting = shards.filter(({ primary }) => (primary === leader) === isLeader);
  if (fitting.length > 0) return fitting[round % fitting.length];
  // The leader is a replica, so its primary hands the shard over to it.
  const own = shards.find(({ replica }) => replica === leader);
  if (own !== undefined) await ask(own.primary, cluster.product.password, ['CLUSTER', 'HANDOVER']);
  await untilHealthy(cluster);
  await sleep(SETTLE_MS);
  return chooseShard(cluster, isLeader, round);
}

/** Returns a key that belongs to this primary. */
async function writeKeyAt({ product }: BenchCluster, primary: ChaosNode): Promise<string> {
  for (let i = 0; i < 1000; i++) {
    if ((await ask(primary, product.password, ['SET', `key${i}`, 'before'])) === 'OK') return `key${i}`;
  }
  throw new Error(`The primary ${primary.place.name} accepts no writes.`);
}

/** Returns the process id of the server itself, and not that of its supervisor. */
async function pidOf({ product }: BenchCluster, node: ChaosNode): Promise<number> {
  const pid = /process_id:(\d+)/.exec(String(await ask(node, product.password, ['INFO', 'server'])))?.[1];
  if (pid === undefined) throw new Error(`${node.place.name} has not reported its process id.`);
  return Number(pid);
}

async function connectTo({ product }: BenchCluster, { host, port }: ChaosNode): Promise<RawConnection> {
  const connection = await RawConnection.open(port, host);
  if (product.password !== '') await connection.call('AUTH', product.password);
  return connection;
}

/** Closes the connection afterwards. */
async function msUntilAcknowledged(
  connection: RawConnection,
  words: string[],
  sinceMs: number,
): Promise<number> {
  try {
    for (;;) {
      const reply = String(await connection.call(...words));
      const ms = performance.now() - sinceMs;
      if (!reply.startsWith('-')) return ms;
      if (ms > GIVE_UP_MS) throw new Error(`${words[0]} is still refused after ${GIVE_UP_MS} ms: ${reply}`);
      await sleep(RETRY_MS);
    }
  } finally {
    connection.close();
  }
}
