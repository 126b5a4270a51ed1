/** Measures the CPU time of clusters of three shards with one replica each, while no client uses them. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { freePort } from '../../test/harness/ports.js';
import { waitForInfo } from '../load/admin-client.js';
import { type Contender, startRedisCluster, startServer } from '../node/servers.js';
import { cpuMs } from '../proc.js';
import { removeDirectory, sleep, temporaryDirectory } from '../processes.js';
import { START_DEADLINE_MS } from '../replication/shard.js';
import { sum } from '../statistics.js';

const NODES = 6;
const MEMORY_BYTES = 2 ** 28;
const SETTLE_MS = 10_000;
const ROUND_MS = 4_000;

interface IdleCluster {
  readonly ports: readonly number[];
  stop(): Promise<void>;
}

/** Returns the milliseconds per second of each contender in each round. */
export async function idleCpu(contenders: readonly Contender[], rounds: number): Promise<number[][]> {
  const results: number[][] = [];
  for (const contender of contenders) {
    const cluster = await (contender.ours
      ? startOurs(contender)
      : startRedisCluster(
          contender,
          { core: undefined, maxMemoryBytes: MEMORY_BYTES },
          { shards: 3, replicas: 1 },
        ));
    try {
      const infos = await Promise.all(
        cluster.ports.map((port) => waitForInfo(port, () => true, START_DEADLINE_MS)),
      );
      const usedMs = (): number => sum(infos.map((info) => cpuMs(Number(info.get('process_id')))));
      const own: number[] = [];
      await sleep(SETTLE_MS);
      while (own.length < rounds) {
        const beforeMs = usedMs();
        await sleep(ROUND_MS);
        own.push((1000 * (usedMs() - beforeMs)) / ROUND_MS);
      }
      results.push(own);
    } finally {
      await cluster.stop();
    }
  }
  return results;
}

async function startOurs(contender: Contender): Promise<IdleCluster> {
  const directory = temporaryDirectory();
  const all = await Promise.all(Array.from({ length: 2 * NODES }, freePort));
  const ports = all.slice(0, NODES);
  const addresses = ports.map((port, i) => `127.0.0.1:${port}@${all[NODES + i]}`);
  const servers = await Promise.all(
    ports.map((port, i) => {
      const place = ['--bus-port', `${all[NODES + i]}`, '--data', `${directory}/${i}`];
      const serverArguments = [...place, '--join', addresses.toSpliced(i, 1).join()];
      return startServer(contender, { core: undefined, port, maxMemoryBytes: MEMORY_BYTES, serverArguments });
    }),
  );
  await promisify(execFile)(process.execPath, [
    String(contender.program),
    'cluster',
    'init',
    '--shards',
    '3',
    ...addresses,
  ]);
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.stop()));
    removeDirectory(directory);
  };
  return { ports, stop };
}
