/**
 * An application process of the soak test. It reads at a steady pace, increments a counter, and makes the invalidations that its
 * parent orders. An unhandled error makes it exit, which fails the run.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import pg from 'pg';
import { ClientError, createCache, KeysFailed, type PostgresStats } from '#layers/client';
import { followPostgres } from '#src/postgres/index.js';
import { Seeded } from '../harness/seeded.js';
import { type Identity, joinHost } from '../harness/worker-host.js';
import { QUERY_FAILED } from '../postgres/torture/readers.js';
import { type Event, nowMs } from './judge.js';
import { groupPrefix, groupTag, itemKey, pageKey, priceKey } from './keys.js';
import { Readers } from './readers.js';

export interface WorkerSettings extends Identity {
  readonly cacheUrls: readonly string[];
  readonly databaseUrl: string;
  /** A factor for the number of random reads. */
  readonly pace: number;
  /** Makes the process skip its calls of `delete`, and reload a key that is cached. */
  readonly isSabotaged: boolean;
}

export type Method = keyof typeof methods;

export interface Order {
  readonly number: number;
  readonly method: Method;
  readonly id: number;
}

export interface Status {
  readonly atMs: number;
  readonly postgres: PostgresStats;
  /** The library's count of failed operations, such as missed deadlines, and of reads while it was behind the database. */
  readonly delays: number;
  readonly pendingInvalidations: number;
  readonly unreachable: readonly string[];
  /** When the oldest call in flight began. */
  readonly oldestCallMs: number;
  /** When the process last completed each of these. */
  readonly latest: { nearHitMs: number; incrementMs: number };
  readonly increments: number;
  /** The number of near-cache hits of keys that are not hot. */
  readonly workingSetHits: number;
  readonly memory: NodeJS.MemoryUsage;
}

export type Message =
  | { readonly kind: 'events'; readonly events: readonly Event[] }
  | { readonly kind: 'status'; readonly status: Status }
  | { readonly kind: 'reply'; readonly number: number; readonly acknowledgedMs: number | undefined }
  | { readonly kind: 'log' | 'failure'; readonly text: string };

/** Each tick also reads one fixed key, which is often enough to make it hot. */
const TICK_MS = 12;
const HOT_ID = 0;
const READS_PER_TICK = 2;
const MAX_CALLS_IN_FLIGHT = 500;
const INCREMENT_MS = 50;
const REPORT_MS = 100;
const MEASURE_MEMORY_MS = 30_000;

const [{ name, cacheUrls, databaseUrl, seed, pace, isSabotaged }, send] = joinHost<WorkerSettings, Message>();
const log = (text: string): void => send({ kind: 'log', text });
const cache = createCache({
  nodes: cacheUrls,
  prefix: 'soak:',
  logger: { info: log, warn: log, error: log },
});
const followed = followPostgres(cache, { url: databaseUrl });
const pool = followed.track(new pg.Pool({ connectionString: databaseUrl }).on('error', () => {}));
const readers = new Readers({ name, cache, followed, pool, random: new Seeded(seed), record });

const methods = {
  delete: async (id: number) => isSabotaged || cache.delete(priceKey(id)),
  expire: (id: number) => cache.expire(priceKey(id)),
  deleteMany: (id: number) => cache.deleteMany([pageKey(id), itemKey(id)]),
  deleteByTag: (id: number) => cache.deleteByTag(groupTag(id)),
  deleteByPrefix: (id: number) => cache.deleteByPrefix(groupPrefix(id)),
  caughtUp: () => followed.caughtUp(),
  writeToAllShards: () => cache.deleteMany(Array.from({ length: 100 }, (_, at) => `unused:${at}`)),
};

const calls = new Set<{ readonly startMs: number }>();
const events: Event[] = [];
const hotKeys = new Set<string>();
const latest = { nearHitMs: 0, incrementMs: 0 };
const counts = { increments: 0, workingSetHits: 0 };
let memory = process.memoryUsage();

cache.on('hot', ({ key }) => hotKeys.add(key));
cache.on('cooled', ({ key }) => hotKeys.delete(key));
process.on('message', async ({ number, method, id }: Order) => {
  const isAcknowledged = await attempt(method, () => methods[method](id), mayFailWrite);
  send({ kind: 'reply', number, acknowledgedMs: isAcknowledged ? nowMs() : undefined });
});
setInterval(tick, TICK_MS);
setInterval(report, REPORT_MS);
setInterval(() => {
  globalThis.gc?.();
  memory = process.memoryUsage();
}, MEASURE_MEMORY_MS);
if (isSabotaged)
  setInterval(() => attempt('reads', () => readers.item(1, { forceFresh: true }), mayFailRead), 500);
void keepCounting();

function tick(): void {
  if (calls.size >= MAX_CALLS_IN_FLIGHT) return;
  void attempt('reads', () => readers.item(HOT_ID), mayFailRead);
  for (let reads = 0; reads < READS_PER_TICK * pace; reads++)
    void attempt('reads', () => readers.readRandom(), mayFailRead);
}

/** No other process uses this counter, so only a failed increment leaves any doubt about its value. */
async function keepCounting(): Promise<void> {
  const key = `counter:${name}`;
  let previous = { value: 0, startMs: nowMs() };
  let attempts = 0;
  const increment = async (): Promise<void> => {
    const startMs = nowMs();
    attempts++;
    const value = await cache.increment(key, 1, { ttl: '20d' });
    const text = `${attempts} increments have changed the counter from ${previous.value} to ${value}.`;
    const isTooHigh = value > previous.value + attempts;
    if (value <= previous.value)
      record({ kind: 'loss', source: name, key, startMs: previous.startMs, endMs: nowMs(), text });
    previous = { value, startMs };
    attempts = 0;
    latest.incrementMs = startMs;
    counts.increments++;
    assert.ok(!isTooHigh, text);
  };
  for (; ; await sleep(INCREMENT_MS)) await attempt(key, increment, mayFailWrite);
}

/** Resolves to true if the call succeeds. `mayFail` says which errors a fault can cause. */
async function attempt(
  key: string,
  work: () => Promise<unknown>,
  mayFail: (error: unknown) => boolean,
): Promise<boolean> {
  const call = { startMs: nowMs() };
  calls.add(call);
  try {
    await work();
    return true;
  } catch (error) {
    if (mayFail(error))
      record({ kind: 'error', source: name, key, ...call, endMs: nowMs(), text: String(error) });
    else send({ kind: 'failure', text: `${key}: ${inspect(error)}` });
    return false;
  } finally {
    calls.delete(call);
  }
}

/** A read never fails because the cache is unreachable. */
function mayFailRead(error: unknown): boolean {
  if (error instanceof KeysFailed) return [...error.errors.values()].every(mayFailRead);
  return (error instanceof ClientError && error.code === 'LOAD_SHED') || String(error).includes(QUERY_FAILED);
}

function mayFailWrite(error: unknown): boolean {
  if (error instanceof KeysFailed) return [...error.errors.values()].every(mayFailWrite);
  return error instanceof ClientError && (error.retryable || error.mayHaveRun);
}

function record(event: Event): void {
  events.push(event);
  // A load is sent at once, so that it counts even if this process is killed.
  if (event.kind === 'load') send({ kind: 'events', events: events.splice(0) });
  if (event.kind !== 'read' || event.outcome !== 'near') return;
  latest.nearHitMs = event.startMs;
  if (!hotKeys.has(event.key)) counts.workingSetHits++;
}

function report(): void {
  const { cacheErrors, pendingInvalidations, unreachable } = cache.stats();
  const postgres = followed.stats();
  const delays = cacheErrors + postgres.untrustedReads;
  const atMs = nowMs();
  const [oldest] = calls;
  const oldestCallMs = oldest?.startMs ?? atMs;
  send({ kind: 'events', events: events.splice(0) });
  send({
    kind: 'status',
    status: {
      atMs,
      postgres,
      delays,
      pendingInvalidations,
      unreachable,
      oldestCallMs,
      latest,
      memory,
      ...counts,
    },
  });
}
