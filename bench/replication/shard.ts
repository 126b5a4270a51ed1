/** A cluster of Nuthatch that consists of a primary, its replica and a witness. */
import { type ChildProcess, execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { freePort } from '../../test/harness/ports.js';
import { waitForInfo } from '../load/admin-client.js';
import { builtProgram } from '../node/servers.js';
import { removeDirectory, spawnPinned, stopChild, temporaryDirectory } from '../processes.js';

export interface Shard {
  /** The port of the primary. */
  readonly port: number;
  readonly replicaPort: number;
  readonly primary: ChildProcess;
  readonly replica: ChildProcess;
  /** Starts a new process for a replica that was killed. */
  restartReplica(): void;
  stop(): Promise<void>;
}

export const START_DEADLINE_MS = 30_000;

/** Resolves when the replica is online. */
export async function startShard(maxMemoryBytes: number, program = builtProgram): Promise<Shard> {
  const directory = temporaryDirectory();
  const ports = await Promise.all(Array.from({ length: 6 }, freePort));
  const addresses = [0, 1, 2].map((i) => `127.0.0.1:${ports[i]}@${ports[i + 3]}`);
  const start = (i: number): ChildProcess => {
    const args = [
      ...[program, 'start', '--port', `${ports[i]}`, '--bus-port', `${ports[i + 3]}`],
      ...['--join', addresses.toSpliced(i, 1).join(), '--data', `${directory}/${i}`, '--log-level', 'warn'],
      ...['--max-memory', `${maxMemoryBytes / 2 ** 20}mb`, i === 2 ? '--voter' : '--cluster'],
    ];
    return spawnPinned(undefined, process.execPath, args, { stdio: 'ignore' });
  };
  const children = [0, 1, 2].map(start);
  for (const port of ports.slice(0, 3)) await waitForInfo(port, () => true, START_DEADLINE_MS);
  await promisify(execFile)(process.execPath, [program, 'cluster', 'init', ...addresses]);
  await waitForInfo(ports[0], hasOnlineReplica, START_DEADLINE_MS);
  return {
    port: ports[0],
    replicaPort: ports[1],
    primary: children[0],
    replica: children[1],
    restartReplica: () => children.push(start(1)),
    stop: async () => {
      for (const child of children) await stopChild(child, 0);
      removeDirectory(directory);
    },
  };
}

/** Returns true if this INFO is from a primary whose replica has finished its full sync. */
export function hasOnlineReplica(info: ReadonlyMap<string, string>): boolean {
  return info.get('role') === 'master' && /state=online/.test(info.get('slave0') ?? '');
}
