/**
 * One process of the torture, with caches and callers that work until they are told to stop. The parent may kill or
 * stop it at any time, and gets its rows.
 */
import { type Cache, CacheMemory, createCache } from '#layers/client';
import { confirmedHitsOf, keepEverything } from '#src/client/near/working-set.testkit.js';
import { mutants } from '#src/client/near/working-set-mutants.testkit.js';
import { nowNs } from '../harness/rows.js';
import { Seeded } from '../harness/seeded.js';
import { type Identity, joinHost } from '../harness/worker-host.js';
import { Answers } from './answers.js';
import { Operations } from './operations.js';
import { Recorder } from './records.js';
import { RowClient } from './rows.js';
import type { NearMode } from './server.js';
import { removeFence } from './without-fence.js';

export interface WorkerOrder extends Identity {
  /** Of the server, or of nodes of a cluster; empty: memory. */
  readonly urls: readonly string[];
  readonly rowsPath: string;
  readonly firstKey: number;
  readonly keys: number;
  readonly callers: number;
  /** Callers that only read: they go on while invalidations wait for an acknowledgement. */
  readonly readers: number;
  /** Callers that read near values. */
  readonly rereaders: number;
  /** They also make the server evict. */
  readonly crowds: boolean;
  /** Of reads and fills. */
  readonly deadlineMs: number;
  readonly near: NearMode;
  readonly isNearExact: boolean;
  readonly hasFence: boolean;
  readonly mutant: keyof typeof mutants | undefined;
}

export interface WorkerReport {
  readonly rows: Float64Array;
  readonly untilNs: number;
  readonly failures: number;
  readonly cacheErrors: number;
  /** Each text once. */
  readonly errors: readonly string[];
  readonly refusedFills: number;
  readonly around: number;
  readonly fromReplicas: number;
  readonly confirmedHits: number;
  /** Operations that have not ended when they should have. */
  readonly underWay: readonly string[];
  readonly isLast: boolean;
}

const REPORT_MS = 100;
/** Most different errors in a report. */
const MAX_ERRORS = 5;
/** Caches over one memory, each like a process. */
const MEMORY_CACHES = 4;
/** Short, so that leases of a stopped process soon end. */
const LEASE_MS = 400;
/**
 * Longer than a busy machine and a failover need: the history learns nothing from invalidations without
 * acknowledgement.
 */
const INVALIDATION_DEADLINE = '20s';
/** The same at the start. */
const CONNECT_DEADLINE_MS = 20_000;
/** The TTL is long, so that values leave the near cache only when they are invalidated. */
const NEAR_OPTIONS = {
  off: { near: false },
  default: {},
  all: { near: { maxBytes: '4mb', ttl: '1m' } },
} as const;

const [order, send] = joinHost<WorkerOrder, WorkerReport>();

async function run(): Promise<void> {
  let isStopping = false;
  process.once('SIGTERM', () => {
    isStopping = true;
  });
  const rows = await RowClient.open(order.rowsPath);
  const answers = new Answers();
  answers.listen();
  const caches = openCaches();
  await Promise.all(caches.map((cache) => cache.ready()));
  const errors = new Set<string>();
  for (const cache of caches) {
    cache.on('cacheError', ({ operation, error }) => {
      if (errors.size < MAX_ERRORS) errors.add(`${operation}: ${withoutNumbers(error.message)}`);
    });
  }
  const recorder = new Recorder();
  const operations = new Operations(
    caches,
    rows,
    recorder,
    answers,
    new Seeded(order.seed),
    order.firstKey,
    order.keys,
  );
  operations.hasLaggingNearCache = !order.isNearExact;
  const report = (isLast: boolean): void => {
    const untilNs = nowNs();
    const sum = (name: 'cacheErrors' | 'refusedFills' | 'around'): number =>
      caches.reduce((total, cache) => total + cache.stats()[name], 0);
    send({
      rows: recorder.take(),
      untilNs,
      failures: operations.failures,
      cacheErrors: sum('cacheErrors'),
      errors: [...errors],
      refusedFills: sum('refusedFills'),
      around: sum('around'),
      fromReplicas: answers.fromReplicas,
      confirmedHits: caches.reduce((total, cache) => total + confirmedHitsOf(cache), 0),
      underWay: isStopping && !isLast ? operations.underWay : [],
      isLast,
    });
  };
  const timer = setInterval(report, REPORT_MS, false);
  const caller = async (one: () => Promise<void>): Promise<void> => {
    while (!isStopping) await one();
  };
  await Promise.all([
    ...Array.from({ length: order.callers }, () =>
      caller(() => (order.crowds ? operations.crowdedOne() : operations.one())),
    ),
    ...Array.from({ length: order.readers }, () => caller(() => operations.read())),
    ...Array.from({ length: order.rereaders }, () => caller(() => operations.reread())),
  ]);
  clearInterval(timer);
  for (const cache of caches) cache.close();
  report(true);
}

/** Errors that differ only in numbers are reported once. */
function withoutNumbers(text: string): string {
  return text
    .replaceAll(/row:\d+/g, 'row')
    .replaceAll(/[\d.]+:\d+/g, 'HOST:PORT')
    .replaceAll(/\d+ ms/g, '... ms');
}

function openCaches(): Cache[] {
  if (order.near === 'default') keepEverything();
  if (order.mutant !== undefined) mutants[order.mutant]();
  const behavior = {
    ...NEAR_OPTIONS[order.near],
    deadline: order.deadlineMs,
    invalidationDeadline: INVALIDATION_DEADLINE,
    lease: LEASE_MS,
  } as const;
  if (!order.hasFence) removeFence();
  if (order.urls.length > 0) {
    return [
      createCache({
        nodes: order.urls,
        ...behavior,
        connection: { maxSilenceMs: 2 * order.deadlineMs, connectDeadlineMs: CONNECT_DEADLINE_MS },
      }),
    ];
  }
  const memory = new CacheMemory({ maxBytes: 16 * 2 ** 20 });
  return Array.from({ length: MEMORY_CACHES }, () => createCache({ memory, ...behavior }));
}

await run();
