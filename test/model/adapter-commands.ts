/**
 * The commands of the model test that go through the adapters: the real Keyv and cache-manager on a store with
 * `readThrough`, and `createCacheManager`, whose class NestJS injects as CACHE_MANAGER. Keyv wraps its values, so the other
 * commands cannot read them. These commands therefore have keys of their own, and a simpler model: each key caches a row
 * whose version only grows.
 */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import type { Cache } from '#layers/client';
import { type CacheManager, createCacheManager, createKeyvStore } from '#src/adapters/keyv/index.js';
import { frameworks } from '../harness/framework-project.js';
import { assertExcused, type Caller, command, duringLoad, type Hold } from './command-base.js';
import { disturbances } from './commands.js';
import { type Query, whyRefused } from './excuses.js';
import { CACHES } from './options.js';
import type { Call, World } from './world.js';

const loadFramework = createRequire(join(frameworks, 'package.json'));
const KEY = 'row';
const TAG = 'rows';

interface Keyv {
  get(key: string): Promise<Found | undefined>;
  has(key: string): Promise<boolean>;
  set(key: string, value: unknown): Promise<boolean>;
}

/** What a query has found. An error has these fields too. */
interface Found {
  readonly query: number;
  readonly version: number;
}

interface RowQuery extends Query {
  readonly outcome: string;
  readonly start: number;
}

/** The row behind one key, and everything that has happened to it. */
class Row {
  version = 0;
  /** No read that begins now may return a lower version. */
  acknowledged = 0;
  readonly queries: RowQuery[] = [];
  readonly invalidations: Call[] = [];
  /** The finished calls of the real cache-manager's `wrap`, with their results. */
  readonly wraps: { readonly call: Call; readonly found: object }[] = [];
  readonly #adapters = new WeakMap<Cache, { part: Cache; manager: CacheManager; keyv?: Keyv }>();
  readonly index: number;

  constructor(index: number) {
    this.index = index;
  }

  get usesKeyv(): boolean {
    return this.index % 2 === 1;
  }

  get tags(): string[] {
    return this.index < 2 ? [] : [`${TAG}${this.index}`];
  }

  adaptersOf(cache: Cache): { part: Cache; manager: CacheManager; keyv?: Keyv } {
    const adapters =
      this.#adapters.get(cache) ?? this.#create(cache.part(`${this.index}:`, { tags: this.tags }));
    this.#adapters.set(cache, adapters);
    return adapters;
  }

  #create(part: Cache): { part: Cache; manager: CacheManager; keyv?: Keyv } {
    if (!this.usesKeyv) return { part, manager: createCacheManager(part) };
    const keyv = new (loadFramework('keyv').Keyv)(createKeyvStore(part, { readThrough: true }));
    return { part, keyv, manager: loadFramework('cache-manager').createCache({ stores: [keyv] }) };
  }
}

const rowsOfWorlds = new WeakMap<World, Row[]>();

function rowOf(world: World, index: number): Row {
  const rows = rowsOfWorlds.get(world) ?? [0, 1, 2, 3].map((each) => new Row(each));
  rowsOfWorlds.set(world, rows);
  return rows[index];
}

const row = fc.nat(3);
const reading = {
  row,
  how: fc.constantFrom('wrap', 'wrap', 'wrap with a threshold', 'get and set', 'has and set'),
  delayMs: fc.constantFrom(0, 3, 12),
  outcome: fc.constantFrom('value', 'value', 'value', 'undefined', 'undefined', 'error'),
};
const updating = { row, how: fc.constantFrom('del', 'del', 'mdel', 'clear', 'deleteByTag') };

interface Updating extends Caller {
  readonly row: number;
  readonly how: string;
}

interface Reading extends Updating {
  readonly delayMs: number;
  readonly outcome: string;
  readonly hold?: Hold;
}

const read = command('read through an adapter', reading, (world, drawn) => readRow(world, drawn));

const update = command('update a row through an adapter', updating, (world, drawn) =>
  updateRow(world, drawn),
);

/** The default near cache keeps a value once it has been read from the server. */
const readRepeatedly = command('read repeatedly through an adapter', reading, async (world, drawn) => {
  for (let i = 0; i < 4; i++) await readRow(world, drawn);
});

/** Random commands rarely put an update into the middle of a load, and then read the row before the next update. */
const overtake = command(
  'overtake a load through an adapter',
  {
    ...reading,
    /** The outcome of a read that comes first, and may leave something behind in the adapter or on the server. */
    earlier: fc.option(reading.outcome),
    invalidation: updating.how,
    other: fc.constantFrom(...CACHES),
  },
  async (world, drawn) => {
    const updateByOther = (): Promise<void> =>
      updateRow(world, { ...drawn, cache: drawn.other, how: drawn.invalidation });
    await updateByOther();
    if (drawn.earlier !== null) await readRow(world, { ...drawn, outcome: drawn.earlier });
    await duringLoad((hold) => readRow(world, { ...drawn, hold }), updateByOther);
    await readRow(world, { ...drawn, cache: drawn.other });
  },
);

async function readRow(world: World, drawn: Reading): Promise<void> {
  const { how, delayMs, outcome, hold } = drawn;
  const row = rowOf(world, drawn.row);
  const view = world.view(drawn.cache, 0);
  const { manager, keyv } = row.adaptersOf(world.caches[drawn.cache]);
  const { acknowledged } = row;
  const bypasses = view.cache.stats().around;
  const { call, result, error } = await world.call(view, [nameOf(row)], async (call) => {
    const load = async (): Promise<Found | undefined> => {
      const found = { query: row.queries.length, version: row.version };
      const mayBypass = view.cache.stats().around > bypasses;
      const [start, end] = [world.tick(), Number.POSITIVE_INFINITY];
      const query = { call, key: nameOf(row), tags: row.tags, mayBypass, outcome, start, end, endMs: end };
      row.queries.push(query);
      world.loaderRuns.push({ query, hasValue: outcome === 'value' });
      world.checkLater(() => assertNeeded(world, row, query));
      if (hold !== undefined) await hold();
      else if (delayMs > 0) await sleep(delayMs);
      world.endsWhenSettled(query).endMs = performance.now();
      if (outcome === 'error') throw Object.assign(new Error('The query has failed.'), found);
      return outcome === 'value' ? found : undefined;
    };
    if (keyv === undefined || how.startsWith('wrap'))
      return manager.wrap(KEY, load, undefined, how === 'wrap with a threshold' ? 1 : undefined);
    if (how === 'has and set' && (await keyv.has(KEY))) return undefined;
    const stored = how === 'get and set' ? await keyv.get(KEY) : undefined;
    if (stored !== undefined) return stored;
    const found = await load();
    await keyv.set(KEY, found);
    return found;
  });
  const found = (result ?? error) as Partial<Found> | undefined;
  if (found?.query === undefined) return assertExcused(call, how, error);
  if (keyv !== undefined && how.startsWith('wrap')) row.wraps.push({ call, found });
  const mayLag = world.mayLag(view.index);
  world.checkLater(() =>
    assert.ok(
      Number(found.version) >= acknowledged || hasJoined(row, call, found) || mayLag,
      `${how} returned version ${found.version} of ${nameOf(row)} after the invalidation of version ${acknowledged}`,
    ),
  );
}

/**
 * The real cache-manager lets a `wrap` join an earlier one of its process, whatever has been deleted in between, and the
 * store never sees that call. Keyv parses a new object for each read, so only such calls return the very same object.
 */
function hasJoined(row: Row, call: Call, found: object): boolean {
  return row.wraps.some(
    (other) => other.found === found && other.call.start < call.start && call.start < other.call.end,
  );
}

async function updateRow(world: World, drawn: Updating): Promise<void> {
  const row = rowOf(world, drawn.row);
  const { part, manager } = row.adaptersOf(world.caches[drawn.cache]);
  const version = ++row.version;
  const { call, error } = await world.call(
    world.view(drawn.cache, 0),
    [nameOf(row)],
    (call): Promise<unknown> => {
      row.invalidations.push(call);
      if (drawn.how === 'clear') return manager.clear();
      if (drawn.how === 'mdel') return manager.mdel([KEY]);
      if (drawn.how === 'del' || row.tags.length === 0 || world.isDenied(drawn.cache, drawn.how))
        return manager.del(KEY);
      world.tagChanges++;
      return part.deleteByTag(row.tags[0]);
    },
  );
  assertExcused(call, drawn.how, error);
  if (!call.isTroubled) row.acknowledged = Math.max(row.acknowledged, version);
}

function nameOf({ index }: Row): string {
  return `row ${index}`;
}

/** Fails if an earlier query should have spared the database this one. */
function assertNeeded(world: World, row: Row, query: RowQuery): void {
  const earlier = row.queries.slice(0, row.queries.indexOf(query));
  if (whyRefused(world, query) !== undefined) return;
  for (const other of earlier) {
    if (other.outcome !== 'value' || whyRefused(world, other) !== undefined) continue;
    if (row.invalidations.some(({ start, end }) => start < query.start && end > other.call.start)) continue;
    if (row.usesKeyv && whyKeyvMayLoad(world, row, other, query) !== undefined) continue;
    assert.fail(`query ${earlier.length} of ${nameOf(row)} repeats query ${earlier.indexOf(other)}`);
  }
}

/** A store with `readThrough` has to guess which miss a `set` belongs to, and callers wait only briefly for a ticket. */
function whyKeyvMayLoad(world: World, row: Row, other: RowQuery, query: RowQuery): string | undefined {
  if (other.call.end > query.call.start) return 'it may have stopped waiting for the other caller';
  if (world.crowded.has('tickets')) return 'the ticket had to give way to newer ones';
  const mayBeOpen = ({ call, outcome }: RowQuery): boolean =>
    call !== other.call &&
    call.start < other.call.end &&
    (call.end > other.call.start || (outcome === 'error' && call.cache === other.call.cache));
  return row.queries.some(mayBeOpen) ? 'the set may have used the ticket of another miss' : undefined;
}

export const adapterCommands = fc.oneof(
  { arbitrary: read, weight: 18 },
  { arbitrary: readRepeatedly, weight: 6 },
  { arbitrary: update, weight: 8 },
  { arbitrary: overtake, weight: 4 },
  { arbitrary: disturbances, weight: 3 },
);
