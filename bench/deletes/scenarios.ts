/** The scenarios of the benchmark of deletes: how many processes read, and what happens to one of them. */
import type { ChildProcess } from 'node:child_process';
import type { GrowingCluster } from '../move/clusters.js';
import { sleep } from '../processes.js';

export interface Scenario {
  readonly label: string;
  readonly readers: number;
  /** The rate of each reader. All readers together must not saturate two cores. */
  readonly readsPerSecond: number;
  /** Whether the server is a cluster of 2 shards with 2 replicas each. Otherwise, it is a standalone node. */
  readonly isCluster?: boolean;
  /** Disturbs one reader. It is called before the first delete, and `deleting` resolves after the last one. */
  readonly disturb?: (reader: ChildProcess, deleting: Promise<unknown>) => Promise<unknown>;
  /** Changes a cluster that has one shard with a replica, and two spare nodes. The deletes go on until it resolves. */
  readonly change?: (cluster: ChangingCluster) => Promise<unknown>;
}

export type ChangingCluster = GrowingCluster & { killSource(): void };

const THROTTLE = { stoppedMs: 90, runningMs: 10 };

/** A change of the cluster is over after this time. A new shard gets its first slots after 5 s. */
const CHANGE_MS = 10_000;

const four = { readers: 4, readsPerSecond: 2000 };

const table = {
  few: { label: '4 readers', ...four },
  many: { label: '30 readers', readers: 30, readsPerSecond: 300 },
  frozen: { label: '4 readers, one frozen', ...four, disturb: freeze },
  throttled: { label: '4 readers, one throttled to a tenth', ...four, disturb: throttle },
  killed: { label: '4 readers, one killed', ...four, disturb: async (reader) => reader.kill('SIGKILL') },
  cluster: { label: '4 readers on a cluster', ...four, isCluster: true },
  failover: { label: '4 readers, the primary is killed', ...four, change: failOver },
  resize: { label: '4 readers, a shard is added', ...four, change: addShard },
} satisfies Record<string, Scenario>;

export type ScenarioName = keyof typeof table;
export const scenarios: Readonly<Record<ScenarioName, Scenario>> = table;
export const scenarioNames = Object.keys(scenarios) as ScenarioName[];

async function freeze(reader: ChildProcess, until: Promise<unknown>): Promise<void> {
  reader.kill('SIGSTOP');
  await until;
  reader.kill('SIGCONT');
}

async function throttle(reader: ChildProcess, until: Promise<unknown>): Promise<void> {
  let isOver = false;
  void until.then(() => {
    isOver = true;
  });
  while (!isOver) {
    await freeze(reader, sleep(THROTTLE.stoppedMs));
    await sleep(THROTTLE.runningMs);
  }
}

async function failOver(cluster: ChangingCluster): Promise<void> {
  cluster.killSource();
  await sleep(CHANGE_MS);
}

async function addShard(cluster: ChangingCluster): Promise<void> {
  await cluster.addShard();
  await sleep(CHANGE_MS);
}
