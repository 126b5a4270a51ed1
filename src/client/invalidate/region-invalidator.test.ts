import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { type Engine, type EngineListener, returnAnswer } from '../../engines/drivers/engine.js';
import { CacheMemory } from '../../engines/drivers/memory/cache-memory.js';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { ClientError, ReplyFailure } from '../../engines/errors/errors.js';
import { tagName } from '../../engines/keys/tag-names.pure.js';
import { fixedSource } from '../../engines/routing/engine-source.js';
import { CacheWorld, watch } from '../cache-world.testkit.js';
import { type CacheEvents, Events } from '../observe/events.js';
import { Region } from './region-invalidator.js';

const notConnected = new ClientError('NOT_CONNECTED', 'There is no connection.');
const payload = { data: '1', ttlMs: 3_600_000, freshMs: 3_600_000, loadMs: 0, isAbsent: false };
const MINUTE_MS = 60_000;

interface StageOptions {
  readonly prefix?: string;
  readonly isPrefixShared?: boolean;
  readonly databaseLagMs?: number;
  readonly waitMs?: number;
}

/** A region that is backed by memory, and takes 80 ms to answer. */
class Stage {
  readonly world = new CacheWorld();
  readonly events = new Events();
  readonly region: Region;
  /** While this is set, every call fails with it. */
  failure: Error | undefined;
  /** A log of the calls to the engine, such as 'remove a'. */
  readonly calls: string[] = [];
  readonly reports: CacheEvents['regionReachable'][] = [];
  readonly lost: CacheEvents['invalidationsLost'][] = [];
  #listener: EngineListener | undefined;
  #engine: Engine | undefined;

  constructor({
    prefix = 'p:',
    isPrefixShared = false,
    databaseLagMs = 0,
    waitMs = 5_000,
  }: StageOptions = {}) {
    const { time } = this.world;
    const random = new Random(7);
    const memory = new CacheMemory({ maxBytes: 2 ** 24, time, random });
    this.events.on('regionReachable', (event) => this.reports.push(event));
    this.events.on('invalidationsLost', (event) => this.lost.push(event));
    const regionOptions = {
      prefix,
      isPrefixShared,
      events: this.events,
      time,
      random,
      waitMs,
      longestMs: () => MINUTE_MS,
    };
    this.region = new Region(
      {
        name: 'redis://far',
        databaseLagMs,
        startEngine: (listener, options) => {
          this.#listener = listener;
          this.#engine = new MemoryDriver(memory, options, listener);
          return fixedSource(this.#delayed(this.#engine));
        },
      },
      regionOptions,
    );
  }

  pass(ms: number): Promise<void> {
    return this.world.pass(ms);
  }

  cut(): void {
    this.failure = notConnected;
    this.#listener?.onReachability(notConnected, 0, 'far:6379');
  }

  heal(): void {
    this.failure = undefined;
    this.#listener?.onReachability(undefined, 0, 'far:6379');
  }

  /** Stores these keys in the region, as if a reader there had loaded them. */
  async fill(...names: string[]): Promise<void> {
    for (const name of names) await this.#engine?.put(name, payload, 100);
  }

  async has(name: string): Promise<boolean | undefined> {
    return (await this.#engine?.read(name, 'look', 100, returnAnswer))?.isThere;
  }

  #delayed(engine: Engine): Engine {
    return new Proxy(engine, {
      get: (_, name) => {
        const value = Reflect.get(engine, name, engine) as unknown;
        if (typeof value !== 'function') return value;
        if (name === 'close') return value.bind(engine);
        return async (...args: unknown[]) => {
          this.calls.push(`${String(name)} ${String(args[0])}`);
          if (this.failure !== undefined) throw this.failure;
          await this.world.after(40, () => {});
          const result = await (value as (...args: unknown[]) => unknown).apply(engine, args);
          return this.world.after(40, () => result);
        };
      },
    });
  }
}

test('invalidations are sent in the background, and sent again if the key changes while they are in flight', async () => {
  const stage = new Stage();
  await stage.fill('p:a', 'p:b');
  stage.region.invalidate('p:a', 'delete');
  stage.region.invalidate('p:b', 'expire');
  await stage.pass(41);
  assert.deepEqual([await stage.has('p:a'), await stage.has('p:b')], [false, true]);
  assert.deepEqual(stage.region.stats(), { pendingInvalidations: 2, oldestPendingMs: 41 });
  for (let i = 0; i < 9; i++) stage.region.invalidate('p:a', 'delete');
  await stage.pass(1_000);
  assert.deepEqual(stage.calls, ['remove p:a', 'markStale p:b', 'remove p:a']);
  assert.deepEqual(stage.region.stats(), { pendingInvalidations: 0, oldestPendingMs: 0 });
});

test('after an outage of ten seconds, all changed keys are deleted within three round trips', async () => {
  const stage = new Stage();
  const keys = Array.from({ length: 1_100 }, (_, i) => `p:user:${i}`);
  await stage.fill(...keys, 'p:other');
  stage.cut();
  for (const key of keys) stage.region.invalidate(key, 'delete');
  await stage.pass(10_000);
  assert.deepEqual(stage.region.stats(), { pendingInvalidations: 1_100, oldestPendingMs: 10_000 });
  // The engine reconnects by itself, so frequent attempts during the outage would be wasted work.
  assert.ok(stage.calls.length < 2_100, `${stage.calls.length} attempts`);
  stage.heal();
  await stage.pass(3 * 81);
  assert.equal(stage.region.stats().pendingInvalidations, 0);
  for (const key of keys) assert.equal(await stage.has(key), false, key);
  assert.equal(await stage.has('p:other'), true);
  assert.deepEqual(
    stage.reports.map(({ region, node, problem }) => [region, node, problem]),
    [
      ['redis://far', 'far:6379', notConnected],
      ['redis://far', 'far:6379', undefined],
    ],
  );
});

test('a stale value that the region loads from a lagging database replica is deleted after databaseLag', async () => {
  const stage = new Stage({ databaseLagMs: 2_000 });
  stage.region.invalidate('p:a', 'delete');
  await stage.pass(500);
  await stage.fill('p:a');
  assert.deepEqual(stage.region.stats(), { pendingInvalidations: 0, oldestPendingMs: 0 });
  const settled = watch(stage.region.settled());
  await stage.pass(1_400);
  assert.deepEqual([await stage.has('p:a'), settled.done], [true, false]);
  await stage.pass(200);
  assert.deepEqual([await stage.has('p:a'), settled.done], [false, true]);
});

const LONG = 9_000_000;

test('when the retry queue is full, the region clears all keys with the common prefix', async () => {
  const stage = new Stage();
  await stage.fill('p:user:1', 'p:org:1');
  stage.cut();
  for (const letter of 'ab') stage.region.invalidate(`p:user:${letter.repeat(LONG)}`, 'delete');
  await stage.pass(1_000);
  stage.heal();
  await stage.pass(200);
  assert.deepEqual([await stage.has('p:user:1'), await stage.has('p:org:1')], [false, true]);
  assert.equal(stage.region.stats().pendingInvalidations, 0);
});

test('a cache without a prefix only clears prefixes that the application has asked to clear', async () => {
  const stage = new Stage({ prefix: '' });
  await stage.fill('user:1', 'org:1');
  stage.cut();
  for (const letter of 'ab') stage.region.invalidate(`user:${letter.repeat(LONG)}`, 'delete');
  stage.region.clear('org:');
  stage.heal();
  await stage.pass(MINUTE_MS - 1);
  assert.deepEqual([await stage.has('user:1'), await stage.has('org:1')], [true, false]);
  assert.equal(stage.region.stats().pendingInvalidations, 1);
  await stage.pass(MINUTE_MS / 2);
  assert.equal(
    stage.region.stats().pendingInvalidations,
    0,
    'all values from before the outage have expired',
  );
});

test("the keyPrefix of a client is not cleared when the retry queue is full, because it covers the application's other keys", async () => {
  const stage = new Stage({ isPrefixShared: true });
  await stage.fill('p:session');
  stage.cut();
  for (const letter of 'ab') stage.region.invalidate(`p:${letter.repeat(LONG)}`, 'delete');
  stage.heal();
  await stage.pass(MINUTE_MS - 1);
  assert.equal(await stage.has('p:session'), true);
});

test('close waits for invalidations in flight, and reports those that the region has not acknowledged', async () => {
  const stage = new Stage({ waitMs: 3_000 });
  stage.region.invalidate('p:a', 'delete');
  const closed = watch(stage.region.close());
  await stage.pass(50);
  assert.equal(closed.done, false);
  await stage.pass(100);
  assert.deepEqual([closed, stage.lost], [{ done: true, value: undefined }, []]);

  const other = new Stage({ waitMs: 3_000 });
  other.cut();
  other.region.invalidate('p:a', 'delete');
  other.region.clear('p:user:');
  const late = watch(other.region.close());
  await other.pass(2_900);
  assert.equal(late.done, false);
  await other.pass(200);
  assert.deepEqual(late, { done: true, value: undefined });
  other.region.invalidate('p:b', 'expire');
  assert.deepEqual(other.lost, [
    { region: 'redis://far', keys: ['a'], prefixes: ['user:'] },
    { region: 'redis://far', keys: ['b'], prefixes: [] },
  ]);
});

test('a region that refuses invalidations is reported once, and receives them when it stops refusing', async () => {
  const stage = new Stage();
  stage.failure = new ReplyFailure('EVAL', "ERR unknown command 'EVAL'", 'ERR');
  for (const key of ['p:a', 'p:b']) stage.region.invalidate(key, 'delete');
  await stage.pass(20_000);
  assert.deepEqual(
    stage.reports.map(({ problem }) => problem),
    [stage.failure],
  );
  stage.failure = undefined;
  await stage.pass(10_100);
  assert.equal(stage.region.stats().pendingInvalidations, 0);
  assert.equal(stage.reports.at(-1)?.problem, undefined);
});

test('a denied invalidation is sent once and reported as lost, and later ones still arrive', async () => {
  const stage = new Stage({ databaseLagMs: 2_000 });
  const denial = new ReplyFailure('UNLINK', 'NOPERM this user has no permissions', 'NOPERM');
  stage.failure = denial;
  stage.region.invalidate('p:a', 'delete');
  stage.region.invalidate(tagName('p:', 'red'), 'expire');
  stage.region.clear('p:user:');
  await stage.pass(MINUTE_MS);
  assert.equal(stage.calls.length, 4, 'the tag is sent with its group');
  assert.equal(stage.region.stats().pendingInvalidations, 0);
  assert.deepEqual(stage.lost.flatMap(({ keys }) => keys).sort(), [tagName('', 'red'), 'a']);
  assert.deepEqual(
    stage.lost.flatMap(({ prefixes }) => prefixes),
    ['user:'],
  );
  stage.failure = undefined;
  await stage.fill('p:b');
  stage.region.invalidate('p:b', 'delete');
  await stage.pass(100);
  assert.equal(await stage.has('p:b'), false);
  assert.deepEqual(
    stage.reports.map(({ problem }) => problem),
    [denial, undefined],
  );
});

test('a denial does not discard a change of the key that was made after the attempt', async () => {
  const stage = new Stage();
  await stage.fill('p:a');
  stage.failure = new ReplyFailure('UNLINK', 'NOPERM this user has no permissions', 'NOPERM');
  stage.region.invalidate('p:a', 'delete');
  await stage.pass(10);
  stage.failure = undefined;
  stage.region.invalidate('p:a', 'delete');
  await stage.pass(200);
  assert.equal(await stage.has('p:a'), false);
});

test('an invalidation that can never succeed is not retried', async () => {
  const stage = new Stage();
  stage.failure = new ReplyFailure('EVAL', 'WRONGTYPE Operation against a key', 'WRONGTYPE');
  stage.region.invalidate('p:list', 'delete');
  await stage.pass(MINUTE_MS);
  assert.deepEqual(stage.calls, ['remove p:list']);
});

test('a tag is sent like a key, and the whole cache is cleared in the region when too many tags are pending', async () => {
  const stage = new Stage();
  stage.region.invalidate(tagName('p:', 'team:1'), 'expire');
  await stage.pass(100);
  assert.deepEqual(stage.calls, [
    'invalidateTag p:\0tag:team:1',
    'invalidateTag p:\0tag\0tag:nuthatch-group:15',
  ]);
  await stage.fill('p:user:1', 'other');
  stage.cut();
  for (const letter of 'ab') stage.region.invalidate(tagName('p:', `team:${letter.repeat(LONG)}`), 'delete');
  stage.heal();
  await stage.pass(100);
  assert.deepEqual([await stage.has('p:user:1'), await stage.has('other')], [false, true]);
});
