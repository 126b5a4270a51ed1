/**
 * Counts the machine instructions of a read with Valgrind, which shows differences that are too small for a timing.
 *
 *   node dist/bench/instructions/main.js BASELINE [OTHER...]
 *
 * Each argument is a checkout that has been built. Every workload is warmed up without counting, and V8 runs on one
 * thread with fixed seeds, so that the counts repeat. The program calls `getPriority` before and after each
 * measurement, which makes Callgrind write its counts to a new file.
 */
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { getPriority, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Cache, createCache } from '#layers/client';

interface Workload {
  readonly isNear: boolean;
  readonly reads: number;
  readonly read: (cache: Cache, key: string) => Promise<unknown>;
}

const KEYS = 100;
const load = () => ({ id: 7, name: 'Ada' });
const options = { ttl: '1d' } as const;
const workloads: Readonly<Record<string, Workload>> = {
  'getOrLoad, near hit': { isNear: true, reads: 200_000, read: (cache, key) => cache.getOrLoad(key, load) },
  'getOrLoad with options, near hit': {
    isNear: true,
    reads: 200_000,
    read: (cache, key) => cache.getOrLoad(key, load, options),
  },
  'get, near hit': { isNear: true, reads: 200_000, read: (cache, key) => cache.get(key) },
  'getOrLoad, hit in memory': {
    isNear: false,
    reads: 20_000,
    read: (cache, key) => cache.getOrLoad(key, load),
  },
  'get, hit in memory': { isNear: false, reads: 20_000, read: (cache, key) => cache.get(key) },
};

const [first, ...others] = process.argv.slice(2);
if (first === '--run') await run(others[0]);
else {
  const counts = [first ?? '.', ...others].map(count);
  for (const [at, name] of Object.keys(workloads).entries()) {
    const cells = counts.map((one) => `${one[at].toFixed(1)} (${(one[at] / counts[0][at]).toFixed(3)})`);
    console.log(`${name}: ${cells.join(', ')}`);
  }
}

/** Returns the instructions per read for each workload. */
function count(checkout: string): number[] {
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
    execFileSync('valgrind', [...valgrind, ...node, fileURLToPath(import.meta.url), '--run', checkout]);
    return Object.values(workloads).map(
      ({ reads }, at) =>
        Number(/^totals: (\d+)/m.exec(readFileSync(`${file}.${2 * at + 2}`, 'utf8'))?.[1]) / reads,
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function run(checkout: string): Promise<void> {
  const library: { createCache: typeof createCache } = createRequire(import.meta.url)(resolve(checkout));
  const keys = Array.from({ length: KEYS }, (_, id) => `user:${id}`);
  for (const { isNear, reads, read } of Object.values(workloads)) {
    const near = isNear && ({ maxBytes: '16mb', ttl: '1h' } as const);
    const cache = library.createCache({ memory: { maxBytes: '16mb' }, near, ...options });
    for (const key of keys) await cache.getOrLoad(key, load);
    const repeat = async (times: number): Promise<void> => {
      for (let round = 0; round < times / KEYS; round++) await readAll(cache, keys, read);
    };
    await repeat(3 * reads);
    await setCounting('on');
    await repeat(reads / 10);
    getPriority();
    await repeat(reads);
    getPriority();
    await setCounting('off');
    await cache.close();
  }
}

/** Callgrind notices the command only while this process is running, so the wait must not be idle. */
async function setCounting(state: 'on' | 'off'): Promise<void> {
  const control = spawn('callgrind_control', [`--instr=${state}`, String(process.pid)], { stdio: 'ignore' });
  while (control.exitCode === null) await setImmediate();
}

async function readAll(cache: Cache, keys: readonly string[], read: Workload['read']): Promise<void> {
  for (const key of keys) await read(cache, key);
}
