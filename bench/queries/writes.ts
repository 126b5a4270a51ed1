/** One process updates rows by key, while others read other rows of the same table. */
import { execFileSync } from 'node:child_process';
import { chmodSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { TestPostgres } from '#test/harness/postgres.js';
import { inTurns, medianOf, numberText, type Table } from '../postgres/rounds.js';
import { temporaryDirectory } from '../processes.js';
import { median, sum } from '../statistics.js';
import type { Traffic, Turn } from './application-process.js';
import type { QueriesOptions } from './main.js';
import { type Application, type Variant, withSides } from './side.js';

const READS: Traffic = { call: 'read', shape: 'row', keys: 20 };
const WRITES: Traffic = { call: 'write', shape: 'row', keys: 1_000 };
const ROUNDS = 3;
const WARM_UP_SECONDS = 2;

interface Processes {
  readonly writer: Application;
  readonly readers: Application[];
}

interface Round {
  readonly writes: Turn;
  readonly reads: readonly Turn[];
}

const readMs = medianOf(({ reads }: Round) => median(reads.map((turn) => turn.medianMs)), 3);
const writeMs = medianOf(({ writes }: Round) => writes.medianMs, 2);
const writeP90Ms = medianOf(({ writes }: Round) => writes.p90Ms, 2);
const writeRate = medianOf(({ writes }: Round) => writes.perSecond);

/** Two processes read 200 rows per second each. One of them also reads the log. */
export function measureWrites(variants: readonly Variant[], { scale }: QueriesOptions): Promise<Table> {
  return withSides(variants, async (sides) => {
    const all = await Promise.all(
      sides.map(async (side) => ({ readers: await side.startMany(2), writer: await side.start() })),
    );
    await Promise.all(all.map((one) => warmUp(one, 200)));
    const rows: string[][] = [];
    for (const perSecond of [5, 50, 500]) {
      const seconds = perSecond === 5 ? 3 : 1;
      const results = await inTurns(all, ROUNDS * scale, (one) => runRound(one, 200, { perSecond, seconds }));
      for (const [at, rounds] of results.entries())
        rows.push([
          `${perSecond} writes per second, ${variants[at].title}`,
          hitShare(rounds),
          readMs(rounds),
          writeMs(rounds),
          writeP90Ms(rounds),
        ]);
    }
    return { head: ['', 'hits', 'read, median, ms', 'write, median, ms', 'write, p90, ms'], rows };
  });
}

/** Each process reads 20 rows per second. The sides run one after another, because so many processes are never idle. */
export async function measureProcesses(
  variants: readonly Variant[],
  { scale }: QueriesOptions,
): Promise<Table> {
  const rows: string[][] = [];
  for (const variant of variants)
    await withSides([variant], async ([side]) => {
      await makeDurable(side.deployment.postgres);
      const processes = { readers: await side.startMany(4), writer: await side.start() };
      for (const count of [4, 30]) {
        processes.readers.push(...(await side.startMany(count - processes.readers.length)));
        await warmUp(processes, 20);
        const measure = async (writes: Partial<Traffic>) =>
          (
            await inTurns([processes], ROUNDS * scale, (one) => runRound(one, 20, { ...writes, seconds: 1 }))
          )[0];
        const [paced, saturated] = [await measure({ perSecond: 20 }), await measure({ atOnce: 10 })];
        const hits = `${hitShare(paced)}; ${hitShare(saturated)}`;
        rows.push([
          `${count} processes, ${variant.title}`,
          writeMs(paced),
          writeP90Ms(paced),
          writeRate(saturated),
          hits,
        ]);
      }
    });
  rows.sort(([a], [b]) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  return {
    head: [
      '',
      'write at 20 per second, median, ms',
      'p90, ms',
      'writes per second, ten at a time',
      'hits at both rates',
    ],
    rows,
  };
}

async function warmUp(processes: Processes, readsPerSecond: number): Promise<void> {
  await Promise.all([processes.writer, ...processes.readers].map((one) => one('fill', READS)));
  await runRound(processes, readsPerSecond, { atOnce: 10, seconds: WARM_UP_SECONDS });
}

async function runRound(
  { writer, readers }: Processes,
  readsPerSecond: number,
  pace: Partial<Traffic> & { seconds: number },
): Promise<Round> {
  await Promise.all(readers.map((reader) => reader('awaitHit', READS)));
  const [writes, ...reads] = await Promise.all([
    writer('run', { ...WRITES, ...pace }),
    ...readers.map((reader) => reader('run', { ...READS, seconds: pace.seconds, perSecond: readsPerSecond })),
  ]);
  return { writes, reads };
}

function hitShare(rounds: readonly Round[]): string {
  const turns = rounds.flatMap(({ reads }) => reads);
  const hits = sum(turns.map(({ shares, calls }) => shares.hit * calls));
  return `${numberText((100 * hits) / sum(turns.map(({ calls }) => calls)), 1)} %`;
}

/** Turns `fsync` on, and moves the log to the temporary directory. The harness keeps it in memory, where `fsync` does nothing. */
async function makeDurable(postgres: TestPostgres): Promise<void> {
  await postgres.sql('ALTER SYSTEM SET fsync = on');
  await postgres.sql('ALTER SYSTEM SET max_connections = 500');
  await postgres.shutDown();
  const [log, directory] = [join(postgres.dataDirectory, 'pg_wal'), temporaryDirectory()];
  // PostgreSQL may run as another user, and `mv` keeps the owner of the files.
  chmodSync(directory, 0o755);
  execFileSync('mv', [log, directory]);
  symlinkSync(join(directory, 'pg_wal'), log);
  await postgres.start();
}
