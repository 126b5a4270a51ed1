/**
 * Starts the compared servers. Each kind runs as a standalone server, and as a primary with one replica. The standalone
 * servers and the primaries share one core. The replicas share the other with the load generator.
 */
import { waitForInfo } from '../load/admin-client.js';
import { type Contender, type RunningServer, startServer } from '../node/servers.js';
import { pin } from '../processes.js';
import { START_DEADLINE_MS, startShard } from './shard.js';

export interface Servers {
  readonly name: string;
  readonly standalonePort: number;
  /** The port of the primary. */
  readonly port: number;
  readonly replicaPort: number;
  stop(): Promise<void>;
}

const SERVER_CORE = 0;
export const LOAD_CORE = 1;
/** Without this, a primary of Redis or Valkey waits for 5 s before a full sync. */
export const SYNC_AT_ONCE = ['--repl-diskless-sync-delay', '0'];
const MAX_MEMORY_BYTES = 2 ** 30;

export async function startServers(contender: Contender): Promise<Servers> {
  const standalone = await start(contender, SERVER_CORE);
  const pair = await (contender.ours ? startPinnedShard(contender) : startPair(contender));
  const stop = async (): Promise<void> => {
    await pair.stop();
    await standalone.stop();
  };
  return { ...pair, name: contender.name, standalonePort: standalone.port, stop };
}

/** Returns true if this INFO is from a replica of Redis or Valkey that has loaded the data of its primary. */
export function hasSynced(info: ReadonlyMap<string, string>): boolean {
  return info.get('master_link_status') === 'up';
}

type Pair = Pick<Servers, 'port' | 'replicaPort' | 'stop'>;

async function startPinnedShard({ program }: Contender): Promise<Pair> {
  const { port, replicaPort, primary, replica, stop } = await startShard(MAX_MEMORY_BYTES, program);
  pin(primary.pid as number, SERVER_CORE);
  pin(replica.pid as number, LOAD_CORE);
  return { port, replicaPort, stop };
}

async function startPair(contender: Contender): Promise<Pair> {
  const primary = await start(contender, SERVER_CORE, SYNC_AT_ONCE);
  const replica = await start(contender, LOAD_CORE, ['--replicaof', '127.0.0.1', String(primary.port)]);
  await waitForInfo(replica.port, hasSynced, START_DEADLINE_MS);
  const stop = async (): Promise<void> => {
    for (const server of [replica, primary]) await server.stop();
  };
  return { port: primary.port, replicaPort: replica.port, stop };
}

function start(
  contender: Contender,
  core: number,
  serverArguments: readonly string[] = [],
): Promise<RunningServer> {
  return startServer(contender, { core, maxMemoryBytes: MAX_MEMORY_BYTES, serverArguments });
}
