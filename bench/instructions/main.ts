/**
 * Counts the machine instructions of a read with Valgrind, which shows differences that are too small for a timing.
 *
 *   node dist/bench/instructions/main.js BASELINE [OTHER...]
 *
 * Each argument is a checkout that has been built. Every workload has a process of its own, because it would otherwise
 * inherit code that V8 has optimized for an earlier one. It is warmed up without counting, and V8 runs on one thread
 * with fixed seeds, so that the counts repeat. The program calls `getPriority` before and after the measurement, which
 * makes Callgrind write its counts to a new file.
 */
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { getPriority, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Cache, createCache } from '#layers/client';
import type { RunningNode } from '#layers/server';

interface Workload {
  /** Where the value is. A node runs in the same process, so the count includes its work. */
  readonly place: 'near' | 'memory' | 'node';
  readonly read: (cache: Cache, key: string) => Promise<unknown>;
}

const KEYS = 100;
const READS = { near: 200_000, memory: 20_000, node: 20_000 };
const load = () => ({ id: 7, name: 'Ada' });
const options = { ttl: '1d' } as const;
const getOrLoad: Workload['read'] = (cache, key) => cache.getOrLoad(key, load);
const get: Workload['read'] = (cache, key) => cache.get(key);
const workloads: Readonly<Record<string, Workload>> = {
  'getOrLoad, near hit': { place: 'near', read: getOrLoad },
  'getOrLoad with options, near hit': {
    place: 'near',
    read: (cache, key) => cache.getOrLoad(key, load, options),
  },
  'get, near hit': { place: 'near', read: get },
  'getOrLoad, hit in memory': { place: 'memory', read: getOrLoad },
  'get, hit in memory': { place: 'memory', read: get },
  'getOrLoad, hit at a node': { place: 'node', read: getOrLoad },
  'get, hit at a node': { place: 'node', read: get },
};

const [first, ...others] = process.argv.slice(2);
if (first === '--run') await run(others[0], workloads[others[1]]);
else {
  for (const name of Object.keys(workloads)) {
    const counts = [first ?? '.', ...others].map((checkout) => count(checkout, name));
    const cells = counts.map((one) => `${one.toFixed(1)} (${(one / counts[0]).toFixed(3)})`);
    console.log(`${name}: ${cells.join(', ')}`);
  }
}

/** Returns the instructions per read. */
function count(checkout: string, name: string): number {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-instructions-'));
  const file = join(directory, 'counts');
  const valgrind = [
    '-q',
    '--tool=callgrind',
    '--instr-atstart=no',
    '--dump-before=uv_os_getpriority',
    `--callgrind-out-file=${file}`,
  ];
  const node = [process.execPath, '--predictable', '--hash-seed=1', '--random-seed=1'];
  try {
    execFileSync('valgrind', [...valgrind, ...node, fileURLToPath(import.meta.url), '--run', checkout, name]);
    const total = /^totals: (\d+)/m.exec(readFileSync(`${file}.2`, 'utf8'))?.[1];
    return Number(total) / READS[workloads[name].place];
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function run(checkout: string, { place, read }: Workload): Promise<void> {
  const require = createRequire(resolve(checkout, 'package.json'));
  const library: { createCache: typeof createCache } = require('nuthatch');
  const node: RunningNode | undefined =
    place === 'node' ? await require('nuthatch/server').startNode({ port: 0 }) : undefined;
  const storage = node
    ? ({
        url: `redis://127.0.0.1:${node.port}`,
        deadline: '1m',
        connection: { maxSilenceMs: 60_000 },
      } as const)
    : ({ memory: { maxBytes: '16mb' } } as const);
  const near = place === 'near' && ({ maxBytes: '16mb', ttl: '1h' } as const);
  // Under Valgrind, the first load can outlast the default load lease.
  const cache = library.createCache({ ...storage, near, lease: '1m', ...options });
  await cache.ready();
  const keys = Array.from({ length: KEYS }, (_, id) => `user:${id}`);
  for (const key of keys) await cache.getOrLoad(key, load);
  const repeat = async (times: number): Promise<void> => {
    for (let round = 0; round < times / KEYS; round++) await readAll(cache, keys, read);
  };
  const reads = READS[place];
  await repeat(3 * reads);
  await setCounting('on');
  await repeat(reads / 10);
  getPriority();
  await repeat(reads);
  getPriority();
  await setCounting('off');
  if (cache.stats().loads > KEYS || cache.stats().misses > KEYS) throw new Error('Some reads were not hits.');
  await cache.close();
  await node?.stop();
}

/** Callgrind notices the command only while this process is running, so the wait must not be idle. */
async function setCounting(state: 'on' | 'off'): Promise<void> {
  const control = spawn('callgrind_control', [`--instr=${state}`, String(process.pid)], { stdio: 'ignore' });
  while (control.exitCode === null) await setImmediate();
}

async function readAll(cache: Cache, keys: readonly string[], read: Workload['read']): Promise<void> {
  for (const key of keys) await read(cache, key);
}
