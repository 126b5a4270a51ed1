/**
 * Scenario `memory`: resident memory per key, for keys of 16 bytes and values of 64 bytes.
 *
 * Each server is measured at 1 M and 10 M keys, less its size without keys. That size is read after some seconds of
 * GETs, when code is compiled and buffers exist; the results also have the figures relative to the size right after the
 * start. The run fails if a key was evicted.
 */
import { connect } from 'node:net';
import { AdminClient } from '../load/admin-client.js';
import { runClosedLoop } from '../load/closed-loop.js';
import { LONG_LIFETIME_S } from '../load/requests.js';
import { residentBytes } from '../proc.js';
import { sleep } from '../processes.js';
import type { NodeBenchOptions } from './options.js';
import type { Progress } from './progress.js';
import { type Contender, type RunningServer, startServer } from './servers.js';

export interface MemoryFigures {
  readonly server: string;
  readonly lifetime: boolean;
  readonly keys: number;
  readonly residentBytes: number;
  readonly startedBytes: number;
  readonly emptyBytes: number;
  readonly perKey: number;
  readonly perKeyAboveStarted: number;
}

const VALUE_BYTES = 64;
const MAX_MEMORY_BYTES = 6 * 1024 ** 3;
const FILL_PIPELINE = 64;
const WARM_UP_MS = 3000;
const SETTLE_MS = 2000;

export async function runMemory(
  contenders: readonly Contender[],
  options: NodeBenchOptions,
  progress: Progress,
): Promise<MemoryFigures[]> {
  const most = options.entries ?? 10_000_000;
  const figures: MemoryFigures[] = [];
  for (const lifetime of [false, true]) {
    for (const contender of contenders) {
      const server = await startServer(contender, {
        core: options.serverCore,
        maxMemoryBytes: MAX_MEMORY_BYTES,
      });
      await sleep(SETTLE_MS);
      const startedBytes = residentBytes(server.pid);
      await load(server, options, { kind: 'get', warmUpMs: 0, measureMs: WARM_UP_MS }, 100_000);
      await sleep(SETTLE_MS);
      const emptyBytes = residentBytes(server.pid);
      let keys = 0;
      for (const wanted of [most / 10, most]) {
        progress.note(`memory: ${contender.name}, ${wanted} keys`);
        const work = { kind: 'fill', firstKey: keys, lifetimeS: lifetime ? LONG_LIFETIME_S : 0 } as const;
        await load(server, options, work, wanted - keys);
        keys = wanted;
        await expectKeys(server, keys);
        await sleep(SETTLE_MS);
        const resident = residentBytes(server.pid);
        const figure: MemoryFigures = {
          server: contender.name,
          lifetime,
          keys,
          residentBytes: resident,
          startedBytes,
          emptyBytes,
          perKey: (resident - emptyBytes) / keys,
          perKeyAboveStarted: (resident - startedBytes) / keys,
        };
        figures.push(figure);
        progress.memory(figure);
      }
      await server.stop();
    }
  }
  return figures;
}

async function load(
  server: RunningServer,
  options: NodeBenchOptions,
  work: Parameters<typeof runClosedLoop>[1]['work'],
  keys: number,
): Promise<void> {
  const result = await runClosedLoop(options.loadCore, {
    dialect: server.contender.dialect,
    port: server.port,
    serverPid: server.pid,
    connections: options.connections,
    pipeline: FILL_PIPELINE,
    valueBytes: VALUE_BYTES,
    keys,
    seed: 1,
    work,
  });
  if (result.errors > 0) throw new Error(`${server.contender.name}: ${result.firstError}`);
}

async function expectKeys(server: RunningServer, expected: number): Promise<void> {
  const keys = await (server.contender.dialect === 'resp'
    ? respKeys(server.port)
    : memcachedKeys(server.port));
  if (keys === expected) return;
  throw new Error(
    `${server.contender.name} holds ${keys} of ${expected} keys. It has evicted some, so the result is invalid.`,
  );
}

async function respKeys(port: number): Promise<number> {
  const admin = await AdminClient.connect(port);
  const keys = await admin.integer('DBSIZE');
  admin.close();
  return keys;
}

function memcachedKeys(port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port }, () => socket.write('stats\r\n'));
    let text = '';
    socket.once('error', reject);
    socket.on('data', (chunk: Buffer) => {
      text += chunk.toString('latin1');
      if (!text.endsWith('END\r\n')) return;
      socket.destroy();
      resolve(Number(/STAT curr_items (\d+)/.exec(text)?.[1]));
    });
  });
}
