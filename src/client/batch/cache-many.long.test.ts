/**
 * Compares getOrLoadMany with one getOrLoad call per key. Two simulations take the same steps at the same times, and
 * differ only in which method they read with. They must produce the same values, errors and statistics. The exception is a
 * failed load that several calls of one process wait for, because those that have joined a batch run their own loaders.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, watch } from '../cache-world.testkit.js';
import { CoarseTimers } from '../load/coarse-timers.js';
import type { LoadContext } from '../load/load-request.js';
import { KeysFailed } from './keys-failed.js';

const KEYS = ['a', 'b', 'c', 'd'] as const;
const PROCESSES = 3;
const behavior = {
  jitter: 0,
  ttl: '1s',
  errorTtl: '200ms',
  staleIfError: '2s',
  staleWhileRevalidate: '1s',
  waitTimeout: '500ms',
} as const;

type Row = 'there' | 'missing' | 'noted as missing' | 'broken' | 'without a lifetime';

type Step =
  | { readonly op: 'read'; readonly calls: readonly { process: number; keys: readonly string[] }[] }
  | { readonly op: 'delete' | 'expire' | 'set'; readonly process: number; readonly key: string }
  | { readonly op: 'row'; readonly key: string; readonly row: Row }
  | { readonly op: 'cut'; readonly isCut: boolean }
  | { readonly op: 'pass'; readonly ms: number };

type Outcome = { readonly value: unknown } | { readonly error: string };

class World {
  hasSharedFailure = false;
  /** The keys of the reads in flight, for each cache. */
  readonly #reading = new Set<{ readonly cache: Cache; readonly keys: readonly string[] }>();
  readonly #world = new CacheWorld();
  readonly #caches: readonly Cache[];
  readonly #rows = new Map<string, { version: number; row: Row }>();
  readonly #reads: { done: boolean; value?: readonly Outcome[] }[] = [];
  readonly #isMany: boolean;

  constructor(isMany: boolean, isNear: boolean) {
    this.#isMany = isMany;
    const near = isNear && ({ maxBytes: '1mb', ttl: '300ms' } as const);
    const { time } = this.#world;
    this.#caches = Array.from({ length: PROCESSES }, () => {
      // The keys of batches stop waiting together, and can then share a load. Single reads get the same timers here.
      const timers = new CoarseTimers(time);
      const coarse = { now: () => time.now(), later: timers.later.bind(timers) };
      return this.#world.cache({ ...behavior, near, earlyRefresh: false }, coarse);
    });
  }

  async take(step: Step): Promise<void> {
    // Finish the previous step. A batch starts its load once all its reads are answered, which takes no time here.
    await this.#world.pass(step.op === 'pass' ? step.ms : 0);
    if (step.op === 'pass') return;
    if (step.op === 'cut')
      this.#world.failure = step.isCut ? new ClientError('NOT_CONNECTED', 'no node') : undefined;
    else if (step.op === 'row') {
      const version = (this.#rows.get(step.key)?.version ?? 0) + 1;
      this.#rows.set(step.key, { version, row: step.row });
    } else if (step.op === 'read') {
      for (const { process, keys } of step.calls) {
        const cache = this.#caches[process] as Cache;
        const call = { cache, keys };
        this.#reading.add(call);
        const reading = this.#isMany ? this.#readMany(cache, keys) : this.#readEach(cache, keys);
        this.#reads.push(watch(reading.finally(() => this.#reading.delete(call))));
      }
    } else if (step.op === 'set') this.#caches[step.process]?.set(step.key, 'set');
    else this.#caches[step.process]?.[step.op](step.key);
  }

  async end(): Promise<{ readonly reads: unknown; readonly counts: Readonly<Record<string, number>> }> {
    await this.#world.pass(0);
    this.#world.failure = undefined;
    await this.#world.pass(10_000);
    assert.ok(this.#reads.every(({ done }) => done));
    const counts: Record<string, number> = {};
    for (const cache of this.#caches) {
      for (const [name, count] of Object.entries(cache.stats()))
        if (typeof count === 'number') counts[name] = (counts[name] ?? 0) + count;
    }
    return { reads: this.#reads.map(({ value }) => value), counts };
  }

  async #readEach(cache: Cache, keys: readonly string[]): Promise<Outcome[]> {
    const load = (context: LoadContext) => this.#world.after(20, this.#query(cache, context));
    const reads = await Promise.allSettled(keys.map((key) => cache.getOrLoad<unknown>(key, load)));
    return reads.map((read) =>
      read.status === 'fulfilled' ? { value: read.value } : { error: String(read.reason) },
    );
  }

  async #readMany(cache: Cache, keys: readonly string[]): Promise<Outcome[]> {
    const reading = cache.getOrLoadMany<unknown>(keys, (missing, context) => {
      const queries = missing.map((key) => [key, this.#query(cache, context.for(key))] as const);
      return this.#world.after(20, () => new Map(queries.map(([key, query]) => [key, errorOr(query)])));
    });
    try {
      return (await reading).map((value) => ({ value }));
    } catch (thrown) {
      assert.ok(thrown instanceof KeysFailed, String(thrown));
      const { errors, values } = thrown;
      return keys.map((key, at) =>
        errors.has(key) ? { error: String(errors.get(key)) } : { value: values[at] },
      );
    }
  }

  /** Reads the row immediately, and returns a function that later returns its value or throws its error. */
  #query(cache: Cache, context: LoadContext): () => unknown {
    const { version, row } = this.#rows.get(context.key) ?? { version: 0, row: 'there' };
    if (row === 'noted as missing') context.notFound({ ttl: '500ms' });
    if (row === 'without a lifetime') context.ttl = 0;
    return () => {
      const calls = [...this.#reading].filter(
        (call) => call.cache === cache && call.keys.includes(context.key),
      );
      this.hasSharedFailure ||= row === 'broken' && calls.length > 1;
      if (row === 'broken') throw new Error(`row ${version} is broken`);
      return row === 'there' || row === 'without a lifetime' ? version : undefined;
    };
  }
}

function errorOr(query: () => unknown): unknown {
  try {
    return query();
  } catch (error) {
    return error;
  }
}

const key = fc.constantFrom(...KEYS);
const process = fc.nat(PROCESSES - 1);
const row = fc.constantFrom<Row>('there', 'missing', 'noted as missing', 'broken', 'without a lifetime');
const calls = fc.array(fc.record({ process, keys: fc.uniqueArray(key, { minLength: 1 }) }), {
  minLength: 1,
  maxLength: 3,
});
const ms = fc.constantFrom(0, 1, 3, 21, 400, 1_100);
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ op: fc.constant('read' as const), calls }) },
  { weight: 5, arbitrary: fc.record({ op: fc.constant('pass' as const), ms }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constantFrom('delete', 'expire', 'set'), process, key }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('row' as const), key, row }) },
  fc.record({ op: fc.constant('cut' as const), isCut: fc.boolean() }),
);

function reads(key: string, ...processes: number[]): Step {
  return { op: 'read', calls: processes.map((process) => ({ process, keys: [key] })) };
}

/** A fixed example that increments every counter that is checked below. */
const VARIED: Step[] = [
  reads('a', 0, 1),
  { op: 'pass', ms: 21 },
  reads('a', 0, 2),
  { op: 'pass', ms: 1_100 },
  reads('a', 0),
  reads('b', 0),
  { op: 'delete', process: 1, key: 'b' },
  { op: 'row', key: 'c', row: 'broken' },
  reads('c', 0),
  { op: 'pass', ms: 21 },
  { op: 'cut', isCut: true },
  reads('d', 0),
];

/** Two reads of one key in one process stop waiting at the same time, and bypass the cache. */
const TIED: Step[] = [
  reads('a', 1),
  reads('a', 2, 0),
  { op: 'delete', process: 0, key: 'a' },
  reads('a', 0),
  { op: 'cut', isCut: true },
  { op: 'pass', ms: 800 },
];

test('getOrLoadMany returns what getOrLoad returns for each key', async () => {
  const seen: Record<string, number> = {};
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40, size: 'max' }), fc.boolean(), async (steps, isNear) => {
      const [many, each] = [new World(true, isNear), new World(false, isNear)];
      for (const one of steps) await Promise.all([many.take(one), each.take(one)]);
      const [got, wanted] = [await many.end(), await each.end()];
      fc.pre(!each.hasSharedFailure);
      assert.deepEqual(got, wanted);
      for (const [name, count] of Object.entries(got.counts)) seen[name] = (seen[name] ?? 0) + count;
    }),
    {
      numRuns: 20,
      examples: [
        [VARIED, true],
        [TIED, false],
      ],
    },
  );
  for (const name of ['hits', 'staleHits', 'waits', 'loadErrors', 'refusedFills', 'around', 'nearHits'])
    assert.ok((seen[name] ?? 0) > 0, `some run counted ${name}`);
});
