/**
 * An application process of the torture test. It reports what it reads and writes until it gets SIGTERM.
 * It imports the unbundled modules, so that a mutant can replace their methods.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type CacheOptions, ClientError, createCache, KeysFailed, type Outcome } from '#layers/client';
import { type FollowedStats, followPostgres } from '#src/postgres/index.js';
import { setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { nowNs } from '../../harness/rows.js';
import { Seeded } from '../../harness/seeded.js';
import { type Identity, joinHost } from '../../harness/worker-host.js';
import { MAX_LAG_MS, type Note, type Span } from './history.js';
import { type MutantName, mutants } from './mutants.js';
import { Queries, type QueryNews, trackedPools } from './queries.js';
import { QUERY_FAILED, Readers, type TrackedKind, type Value } from './readers.js';
import { registeredPools } from './registered.js';

export interface WorkerSettings extends Identity {
  readonly cacheUrls: readonly string[];
  readonly databaseUrl: string;
  readonly near: NonNullable<CacheOptions['near']> | undefined;
  readonly callsCaughtUp: boolean;
  readonly isTracked: boolean;
  /** True if its cached queries come from `nuthatch/register`. */
  readonly isRegistered: boolean;
  /** A process that does not write works on the jobs. */
  readonly writes: boolean;
  readonly usesChannel: boolean;
  readonly mutant: MutantName | undefined;
}

/** What has happened since the previous report. */
interface News extends QueryNews {
  readonly catchUps: Span[];
  readonly outcomes: Outcome[];
  readonly log: Note[];
  /** The errors that no fault explains. */
  readonly errors: string[];
}

export interface WorkerReport extends News {
  readonly atNs: number;
  readonly stats: FollowedStats;
  readonly keptKinds: readonly TrackedKind[];
  /** When the oldest of the callers last began a call. */
  readonly oldestCallNs: number;
  /** The same for the callers that use caching pools. */
  readonly oldestQueryNs: number;
}

const CALLERS = 4;
const MAX_READ_PAUSE_MS = 12;
const MAX_CATCH_UP_PAUSE_MS = 200;
const MAX_WRITE_PAUSE_MS = 100;
/** This is also the precision of the takeover times. */
const REPORT_MS = 20;

const [settings, send] = joinHost<WorkerSettings, WorkerReport>();
const { name, cacheUrls, databaseUrl, near, mutant } = settings;
if (mutant !== undefined) mutants[mutant]();
// On a busy machine, no write might be confirmed within the default time.
setWriteWait(MAX_LAG_MS / 2);

const random = new Seeded(settings.seed);
const [callStartsNs, queryStartsNs]: number[][] = [[], []];
let news = noNews();
let isStopping = false;

const log = (text: string): void => void news.log.push({ atNs: nowNs(), text: `${name}: ${text}` });
const cache = createCache({
  nodes: cacheUrls,
  ttl: '1h',
  ...(near !== undefined && { near }),
  logger: { info: log, warn: log, error: log },
});
const followed = followPostgres<Value>(cache, {
  url: databaseUrl,
  maxLag: MAX_LAG_MS,
  channel: settings.usesChannel,
});
const readers = new Readers(followed, databaseUrl, random, settings.isTracked);
const pools = settings.isRegistered ? registeredPools(followed, databaseUrl) : trackedPools(followed);
const queries = new Queries(followed, pools, databaseUrl, name, random, () => news);

for (let caller = 0; caller < CALLERS; caller++) void repeat(read, MAX_READ_PAUSE_MS);
if (settings.callsCaughtUp) void repeat(catchUp, MAX_CATCH_UP_PAUSE_MS);
void repeat(() => queries.read(), MAX_READ_PAUSE_MS, queryStartsNs);
if (settings.writes) void repeat(() => queries.write(), MAX_WRITE_PAUSE_MS, queryStartsNs);
else void repeat(() => queries.work(), MAX_READ_PAUSE_MS, queryStartsNs);
setInterval(report, REPORT_MS);
process.once('SIGTERM', async () => {
  isStopping = true;
  await cache.close();
  process.exit(0);
});

async function repeat(
  call: () => Promise<unknown>,
  maxPauseMs: number,
  startsNs = callStartsNs,
): Promise<void> {
  const caller = startsNs.length;
  while (!isStopping) {
    startsNs[caller] = nowNs();
    await call().catch((error: Error) => {
      if (!isStopping && !isExpected(error)) news.errors.push(error.message);
    });
    await sleep(random.below(maxPauseMs));
  }
}

async function read(): Promise<void> {
  const reads = await readers.read(name, (outcome) => news.outcomes.push(outcome));
  news.reads.push(...reads);
}

async function catchUp(): Promise<void> {
  const startNs = nowNs();
  await followed.caughtUp();
  news.catchUps.push({ startNs, endNs: nowNs() });
}

function isExpected(error: unknown): boolean {
  if (error instanceof KeysFailed) return [...error.errors.values()].every(isExpected);
  return (error instanceof ClientError && error.code === 'BEHIND') || String(error).includes(QUERY_FAILED);
}

function report(): void {
  send({
    ...news,
    atNs: nowNs(),
    stats: followed.stats(),
    keptKinds: [...readers.keptKinds],
    oldestCallNs: Math.min(...callStartsNs, ...queryStartsNs),
    oldestQueryNs: Math.min(...queryStartsNs),
  });
  news = noNews();
}

function noNews(): News {
  return {
    reads: [],
    commits: [],
    sightings: [],
    queryCalls: [],
    catchUps: [],
    outcomes: [],
    log: [],
    errors: [],
  };
}
