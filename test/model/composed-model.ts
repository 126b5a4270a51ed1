/**
 * The model test of values that are built from other values. Each sequence draws a graph of keys, in which loaders read
 * other keys to a depth of three, and gives each link between a cache and a server its own delay. It then changes rows and
 * invalidates them in every way, while the other caches keep reading. It checks these properties:
 *
 * 1. No read returns a value that contains a row from before an acknowledged invalidation.
 * 2. A value that is built from a stale one is never stored.
 * 3. Deleting the tag of a row, or the keys whose loaders query it, loads only the values that contain that row.
 * 4. If the caches have different versions, no value contains one of another version.
 *
 * MODEL_RUNS sets the number of sequences, and MODEL_SEED the seed.
 */
import assert from 'node:assert/strict';
import { setImmediate as nextIteration } from 'node:timers/promises';
import fc from 'fast-check';
import { test } from 'vitest';
import { type Cache, createCache, type Outcome } from '#layers/client';
import { internalsOf } from '#src/client/cache.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { skipFor } from '../harness/skip.js';
import { type Built, type Graph, graphs, ROWS, Values } from './composed-values.js';
import { countConfirmedHits, withWorkingSet } from './confirmed-hits.js';
import type { ModelEngine } from './engines.js';
import { CACHES, nearMayLag, nearMode, nearModes, rarely, SMALL_LIMITS } from './options.js';
import { SlowLinks } from './slow-links.js';

const COMMANDS = 5;
/** These name only the keys whose own loaders query the row. */
const CHANGES_OF_KEYS = ['delete', 'expire', 'set', 'writeThrough', 'deleteByKeyPrefix'] as const;
const INVALIDATIONS = [
  'deleteByTag',
  'expireByTag',
  'deleteMany',
  'deleteByPrefix',
  'clear',
  ...CHANGES_OF_KEYS,
] as const;
export type Invalidation = (typeof INVALIDATIONS)[number];

const cache = fc.constantFrom(...CACHES);
const row = fc.constantFrom(...ROWS);
const setups = fc.record({
  graph: graphs,
  prefix: fc.constantFrom('', 'app:'),
  near: fc.array(nearMode, { minLength: 3, maxLength: 3 }).filter((modes) => modes.includes('default')),
  reads: fc.constantFrom('primary', 'primary', 'any'),
  hasGrace: rarely,
  hasKeyPrefix: fc.boolean(),
  hasSmallLimits: rarely,
  versions: fc.constantFrom([], [], [], [1, 1, 1], [undefined, 2, 2], [1, 1, 2]),
  delaysMs: fc.array(fc.constantFrom(0, 0, 0, 0, 0, 0, 1, 3), { minLength: 7, maxLength: 7 }),
});
type Setup = typeof setups extends fc.Arbitrary<infer T> ? T : never;

function commandsOf(
  kinds: readonly Invalidation[],
): fc.Arbitrary<(world: ComposedWorld) => Promise<unknown>> {
  const command = <T extends object>(
    weight: number,
    name: 'change' | 'changeQuietly' | 'disturb',
    shape: { [K in keyof T]: fc.Arbitrary<T[K]> },
  ) => ({
    weight,
    arbitrary: fc.record(shape).map((drawn) =>
      Object.assign((world: ComposedWorld) => world[name](drawn as never), {
        toString: () => `\n${name} ${JSON.stringify(drawn)}`,
      }),
    ),
  });
  const kind = fc.constantFrom(...kinds);
  return fc.oneof(
    command(20, 'change', {
      cache,
      row,
      kind,
      slowServer: fc.nat(5),
      padding: fc.constantFrom(0, 0, 40),
      overlaps: rarely,
    }),
    command(2, 'changeQuietly', { cache, row, kind: fc.constantFrom('deleteByTag', 'delete') }),
    command(2, 'disturb', {
      how: fc.constantFrom('scripts', 'scripts', 'connections', 'resize', 'hand-over'),
    }),
  );
}

export function testComposedModel(
  name: string,
  start: () => Promise<ModelEngine>,
  runs: number,
  skip: string | false = false,
): void {
  const numRuns = Number(process.env['MODEL_RUNS'] ?? runs);
  test(`${name}: ${numRuns} sequences with nested reads agree with the model`, skipFor(skip), async () =>
    console.log(`${await runComposedModel(start, numRuns)} confirmed hits`),
  );
}

/** Returns the number of confirmed hits. */
export async function runComposedModel(
  start: () => Promise<ModelEngine>,
  numRuns: number,
  kinds: readonly Invalidation[] = INVALIDATIONS,
): Promise<number> {
  const engine = await start();
  const links = await SlowLinks.start(engine);
  const sequences = fc.array(commandsOf(kinds), { minLength: COMMANDS, maxLength: COMMANDS });
  const property = fc.asyncProperty(setups, sequences, async (setup, commands) => {
    await engine.reset();
    const world = new ComposedWorld(engine, links, setup);
    try {
      await world.ready();
      for (const command of commands) await command(world);
    } finally {
      await world.close();
    }
  });
  const seed = Number(process.env['MODEL_SEED'] ?? 1);
  try {
    // The faults depend on timing, so a shorter sequence that happens to fail would say little.
    const parameters = { numRuns, seed, includeErrorInReport: true, unbiased: true, endOnFailure: true };
    return await withWorkingSet(engine, () => fc.assert(property, parameters), true);
  } finally {
    await links.stop();
    await engine.stop();
  }
}

interface Change {
  readonly cache: number;
  readonly row: number;
  readonly kind: Invalidation;
  /** The server that the invalidation reaches last. */
  readonly slowServer: number;
  /** The number of other keys that `deleteMany` deletes between those of the graph. */
  readonly padding: number;
  /** Whether the next command starts before this one has finished. */
  readonly overlaps: boolean;
}

class ComposedWorld {
  readonly #engine: ModelEngine;
  readonly #links: SlowLinks;
  readonly #setup: Setup;
  readonly #graph: Graph;
  readonly #caches: Cache[];
  readonly #values: Values;
  /** For each row, the newest version whose change has been acknowledged, with and without `expire` and `expireByTag`. */
  readonly #invalidated = ROWS.map(() => 0);
  readonly #deleted = ROWS.map(() => 0);
  readonly #running: Promise<unknown>[] = [];
  #resizing: Promise<unknown> | undefined;
  #isDisturbed = false;

  constructor(engine: ModelEngine, links: SlowLinks, setup: Setup) {
    this.#engine = engine;
    this.#links = links;
    this.#setup = setup;
    this.#graph = setup.graph;
    this.#values = new Values(setup.graph);
    links.delaysMs = setup.delaysMs;
    this.#caches = CACHES.map((index) => {
      const { connection, ...storage } = links.optionsFor(index, setup.hasKeyPrefix);
      const near = engine.usesExistingClient ? undefined : nearModes[setup.near[index]];
      const opened = createCache({
        ...storage,
        prefix: setup.prefix,
        ttl: '1h',
        staleWhileRevalidate: setup.hasGrace ? '1h' : 0,
        deadline: '10s',
        invalidationDeadline: '30s',
        connection: { ...connection, maxSilenceMs: 30_000, ...(setup.hasSmallLimits && SMALL_LIMITS) },
        ...(near !== undefined && { near }),
        // Only the first cache may read from replicas, so that the others show what it has stored.
        ...(index === 0 && !engine.usesExistingClient && !('memory' in storage) && { reads: setup.reads }),
      });
      opened.on('cacheError', () => {
        this.#isDisturbed = true;
      });
      return opened;
    });
  }

  async ready(): Promise<void> {
    for (const opened of this.#caches) await eventually(() => succeeds(opened.ready()), 'the cache is ready');
    await this.#readEverything();
  }

  async change(change: Change): Promise<void> {
    let isOver = false;
    const keepReading = async (index: number, key: string): Promise<void> => {
      while (!isOver) await Promise.all([this.#read(index, key), nextIteration()]);
    };
    const readers = CACHES.filter((index) => index !== change.cache);
    const reads = this.#graph.map(({ key }, at) => keepReading(readers[at % readers.length], key));
    this.#links.slowest = [change.cache, change.slowServer];
    const invalidated = this.#invalidate(change, !change.overlaps).finally(() => {
      this.#links.slowest = undefined;
      isOver = true;
    });
    const done = Promise.all([invalidated, ...reads]).then(() => this.#readEverything());
    this.#running.push(done);
    await (change.overlaps ? void done.catch(() => {}) : done);
  }

  async changeQuietly({
    cache: index,
    row: changed,
    kind,
  }: Pick<Change, 'cache' | 'row' | 'kind'>): Promise<void> {
    await Promise.all([...this.#running, this.#resizing]);
    const readInOrder = async (): Promise<void> => {
      await Promise.all(this.#caches.map((opened) => opened.settled()));
      // On Redis, a configured near cache that lags would hide a value that the server no longer has.
      await internalsOf(this.#caches[1]).core.catchUpNear();
      for (const { key } of this.#graph) await this.#read(1, key);
    };
    // Redis may refuse a load that begins just after its tag was deleted, so one round may not store everything.
    for (let round = 0; round < 5 && (round === 0 || this.#values.loads.length > 0); round++) {
      this.#values.loads = [];
      await readInOrder();
    }
    const isWarm = this.#values.loads.length === 0;
    await this.#invalidate({ cache: index, row: changed, kind, padding: 0 });
    await readInOrder();
    // A node that has taken over keys makes the next write delete all values that are built from others.
    if (this.#isDisturbed || (kind === 'delete' && this.#mayLackMarks)) return;
    assert.ok(isWarm, `these values are never stored: ${this.#values.loads}`);
    const expected = this.#values.keysWith(changed);
    const { loads } = this.#values;
    if (this.#engine.isRedis)
      assert.deepEqual(
        loads.filter((key) => !expected.includes(key)),
        [],
      );
    else assert.deepEqual(loads.toSorted(), expected.toSorted());
  }

  async disturb({ how }: { readonly how: string }): Promise<void> {
    const { resizer } = this.#engine;
    if (how === 'scripts') return this.#engine.flushScripts();
    if (how !== 'connections' && resizer === undefined) return;
    this.#isDisturbed = true;
    await this.#resizing;
    if (resizer === undefined) return this.#engine.dropConnections();
    this.#resizing =
      how === 'hand-over' ? resizer.handOver() : resizer.resize({ copy: true, removes: 'newest' });
  }

  async close(): Promise<void> {
    const outcomes = await Promise.allSettled([...this.#running, this.#resizing]);
    await Promise.all(this.#caches.map((opened) => opened.close()));
    for (const opened of this.#caches) countConfirmedHits(this.#engine, opened);
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }

  async #invalidate(
    { cache: index, row: changed, kind, padding }: Omit<Change, 'slowServer' | 'overlaps'>,
    isAlone = true,
  ): Promise<void> {
    const [root, opened] = [this.#caches[index], this.#partOf(index)];
    const version = ++this.#values.versions[changed];
    // The outer values come first, which is the order in which they can be rebuilt from the inner ones.
    const keys = this.#values
      .keysWith(changed)
      .reverse()
      .flatMap((key) => [key, ...Array.from({ length: padding }, (_, at) => `${key}:${at}`)]);
    const eachSource = (change: (key: string) => Promise<unknown>) =>
      Promise.all(this.#graph.filter((node) => node.row === changed).map(({ key }) => change(key)));
    // A later write of the same row may overtake this one, which `set` does not prevent.
    const eachWritten = (
      write: (key: string, value: () => Built, tags: string[]) => Promise<unknown>,
      mayWrite = true,
    ) =>
      eachSource((key) =>
        mayWrite && key.startsWith('v0')
          ? write(key, () => this.#values.of(changed, this.#setup.versions[index]), [`row:${changed}`])
          : opened.delete(key),
      );
    await {
      delete: () => eachSource((key) => opened.delete(key)),
      expire: () => eachSource((key) => opened.expire(key)),
      set: () => eachWritten((key, value, tags) => opened.set(key, value(), { tags }), isAlone),
      writeThrough: () => eachWritten((key, value, tags) => opened.writeThrough(key, value, { tags })),
      deleteByKeyPrefix: () => eachSource((key) => opened.deleteByPrefix(key)),
      deleteByTag: () => opened.deleteByTag(`row:${changed}`),
      expireByTag: () => opened.expireByTag(`row:${changed}`),
      deleteMany: () => opened.deleteMany(keys),
      deleteByPrefix: () => opened.deleteByPrefix('v'),
      clear: () => (root.prefix === '' ? opened : root).clear(),
    }[kind]();
    this.#invalidated[changed] = Math.max(this.#invalidated[changed], version);
    if (!kind.startsWith('expire')) this.#deleted[changed] = Math.max(this.#deleted[changed], version);
  }

  get #mayLackMarks(): boolean {
    return !this.#engine.isRedis && this.#engine.ports.length > 1;
  }

  #partOf(index: number): Cache {
    return this.#caches[index].part('part:', { version: this.#setup.versions[index] });
  }

  async #readEverything(): Promise<void> {
    await Promise.all(CACHES.flatMap((index) => this.#graph.map(({ key }) => this.#read(index, key))));
  }

  async #read(index: number, key: string): Promise<void> {
    const [invalidated, deleted] = [[...this.#invalidated], [...this.#deleted]];
    const version = this.#setup.versions[index];
    let outcome: Outcome | undefined;
    const value: Built = await this.#values.read({ cache: this.#partOf(index), version }, key, (reported) => {
      outcome = reported;
    });
    const shown = `cache ${index} read ${key} with the outcome '${outcome}': ${JSON.stringify(value)}`;
    const isStored = outcome === 'hit' || outcome === 'near' || outcome === 'stale';
    assert.ok(!(isStored && value.hasStaleParts), `A value with stale parts was stored, and ${shown}`);
    assert.deepEqual(value.versions, [version ?? 0], `Another version is part of it, and ${shown}`);
    const mayLag =
      (outcome === 'near' && nearMayLag(this.#engine, this.#setup.near[index])) ||
      (index === 0 && this.#setup.reads === 'any');
    const oldest = outcome === 'stale' || value.hasStaleParts ? deleted : invalidated;
    const isOutdated = value.rows.some((seen, at) => seen !== null && seen < oldest[at]);
    assert.ok(mayLag || !isOutdated, `After the versions [${oldest}] were acknowledged, ${shown}`);
  }
}
