/**
 * Measures how long a full sync takes, and how long the primary leaves a PING unanswered meanwhile.
 *
 *   start a primary without its replica ── fill it ── start the replica ─── until it has all keys
 *                                                     └─ PINGs to the primary ───────────────────┘
 *
 * The duration includes the start of the replica's process. No process is pinned to a core.
 */
import { AdminClient, waitForInfo } from '../load/admin-client.js';
import { fillKeys } from '../load/closed-loop.js';
import { type Contender, startServer } from '../node/servers.js';
import { sleep } from '../processes.js';
import { markdownTable } from '../results.js';
import type { ReplicationBenchOptions } from './options.js';
import { hasSynced, SYNC_AT_ONCE } from './servers.js';
import { hasOnlineReplica, START_DEADLINE_MS, startShard } from './shard.js';

export interface SyncFigures {
  readonly server: string;
  readonly mib: number;
  readonly valueBytes: number;
  readonly seconds: number;
  readonly longestPingMs: number;
}

interface LonePrimary {
  readonly port: number;
  /** Starts the replica, and resolves when it has all keys. */
  sync(): Promise<void>;
  stop(): Promise<void>;
}

const MIB = 2 ** 20;
const MAX_MEMORY_BYTES = 4096 * MIB;
const SYNC_DEADLINE_MS = 600_000;
const PING_GAP_MS = 2;

export async function runFullSyncs(
  contenders: readonly Contender[],
  { fullSyncMib: mib, syncValueBytes: valueBytes }: ReplicationBenchOptions,
): Promise<SyncFigures[]> {
  const figures: SyncFigures[] = [];
  for (const contender of contenders) {
    const primary = await (contender.ours ? startNuthatch() : startRival(contender));
    try {
      await fillKeys(primary.port, Math.ceil((mib * MIB) / valueBytes), valueBytes);
      figures.push({ server: contender.name, mib, valueBytes, ...(await timeSync(primary)) });
    } finally {
      await primary.stop();
    }
  }
  return figures;
}

export function syncTable(figures: readonly SyncFigures[]): string {
  const [{ mib, valueBytes }] = figures;
  return markdownTable(
    [`${mib} MiB, values of ${valueBytes} bytes`, 'duration', 'slowest `PING` to the primary'],
    figures.map(({ server, seconds, longestPingMs }) => [
      server,
      `${seconds.toFixed(1)} s`,
      `${longestPingMs.toFixed(1)} ms`,
    ]),
  );
}

async function timeSync(primary: LonePrimary): Promise<Pick<SyncFigures, 'seconds' | 'longestPingMs'>> {
  const client = await AdminClient.connect(primary.port);
  let isSyncing = true;
  let longestPingMs = 0;
  const ping = async (): Promise<void> => {
    while (isSyncing) {
      const sentMs = performance.now();
      await client.call('PING');
      longestPingMs = Math.max(longestPingMs, performance.now() - sentMs);
      await sleep(PING_GAP_MS);
    }
  };
  const startMs = performance.now();
  await Promise.all([ping(), primary.sync().finally(() => (isSyncing = false))]);
  client.close();
  return { seconds: (performance.now() - startMs) / 1000, longestPingMs };
}

async function startNuthatch(): Promise<LonePrimary> {
  const { port, replica, restartReplica, stop } = await startShard(MAX_MEMORY_BYTES);
  replica.kill('SIGKILL');
  await waitForInfo(port, (info) => !hasOnlineReplica(info), START_DEADLINE_MS);
  const sync = async (): Promise<void> => {
    restartReplica();
    await waitForInfo(port, hasOnlineReplica, SYNC_DEADLINE_MS);
  };
  return { port, sync, stop };
}

async function startRival(contender: Contender): Promise<LonePrimary> {
  const start = (serverArguments: readonly string[]) =>
    startServer(contender, { core: undefined, maxMemoryBytes: MAX_MEMORY_BYTES, serverArguments });
  // The values consist of one repeated letter, so compression would leave almost nothing to copy.
  const servers = [await start([...SYNC_AT_ONCE, '--rdbcompression', 'no'])];
  const [{ port }] = servers;
  return {
    port,
    sync: async () => {
      const replica = await start([
        '--replicaof',
        '127.0.0.1',
        String(port),
        '--repl-diskless-load',
        'swapdb',
      ]);
      servers.unshift(replica);
      await waitForInfo(replica.port, hasSynced, SYNC_DEADLINE_MS);
    },
    stop: async () => {
      for (const server of servers) await server.stop();
    },
  };
}
