/** Tests how calls behave during an outage, when nodes do not acknowledge invalidations. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Engine } from '../../engines/drivers/engine.js';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { ClientError, InvalidationPending } from '../../engines/errors/errors.js';
import { throwProblems } from '../../engines/errors/option-problems.js';
import { fixedSource } from '../../engines/routing/engine-source.js';
import { Cache } from '../cache.js';
import { CacheCore } from '../cache-core.js';
import { CacheWorld, Database, read, settle, watch } from '../cache-world.testkit.js';
import { type CacheBehavior, resolveBehavior } from '../options/cache-options.js';

const noAnswer = new ClientError('DEADLINE', 'no answer');

/** The methods that invalidate a key. */
const writes: Readonly<Record<string, (cache: Cache, key: string) => Promise<unknown>>> = {
  delete: (cache, key) => cache.delete(key),
  expire: (cache, key) => cache.expire(key),
  set: (cache, key) => cache.set(key, 1),
  writeThrough: (cache, key) => cache.writeThrough(key, () => 1),
};

/** A cache with several simulated nodes. Each key starts with the number of its node. */
class SeveralNodes {
  readonly world = new CacheWorld();
  /** The nodes in `down` fail immediately, and those in `hanging` never answer. */
  readonly down = new Set<number>();
  readonly hanging = new Set<number>();
  /** For each node that has failed over, the node that has replaced it. */
  readonly successors = new Map<number, number>();
  readonly cache: Cache;

  constructor(behavior: CacheBehavior, isCluster: boolean) {
    const problems: string[] = [];
    const resolved = resolveBehavior(behavior, problems);
    throwProblems(problems);
    const { time, memory } = this.world;
    const nodeOf = (key: string): number => this.successors.get(Number(key[0])) ?? Number(key[0]);
    const replaced: Record<string, unknown> = {
      nodeOf,
      homeOf: isCluster ? () => 0 : nodeOf,
      cluster: isCluster ? { stats: () => undefined, placeOf: () => undefined } : undefined,
    };
    const calls = ['remove', 'markStale', 'put', 'beginWrite'];
    const engineOf = (engine: Engine): Engine =>
      new Proxy(engine, {
        get: (_, name) => {
          if (name in replaced) return replaced[String(name)];
          const value = Reflect.get(engine, name, engine) as unknown;
          if (typeof value !== 'function') return value;
          return (...args: unknown[]) => {
            const node = calls.includes(String(name)) ? nodeOf(String(args[0])) : Number.NaN;
            if (this.down.has(node)) return Promise.reject(noAnswer);
            if (this.hanging.has(node)) return this.#late(Number(args.at(-1)));
            return (value as (...args: unknown[]) => unknown).apply(engine, args);
          };
        },
      });
    this.cache = new Cache(
      new CacheCore(
        resolved,
        (host, options) => fixedSource(engineOf(new MemoryDriver(memory, options, host))),
        time,
        1,
      ),
    );
  }

  #late(deadlineMs: number): Promise<never> {
    return this.world.after(deadlineMs, () => {
      throw noAnswer;
    });
  }
}

for (const [name, write] of Object.entries(writes)) {
  test(`${name} waits at the start of an outage, and rejects immediately once the outage is known`, async () => {
    const world = new CacheWorld();
    const cache = world.cache();
    world.failure = noAnswer;
    const first = watch(write(cache, 'a'));
    await world.pass(4_000);
    const second = watch(write(cache, 'b'));
    await world.pass(999);
    assert.ok(!first.done && !second.done);
    await world.pass(1);
    assert.ok(first.error instanceof InvalidationPending);
    assert.ok(second.error instanceof InvalidationPending, 'all waiting calls are rejected together');
    const pending: string[] = [];
    cache.on('invalidationPending', ({ key }) => pending.push(key));
    await world.pass(60_000);
    const later = watch(write(cache, 'c'));
    await settle();
    assert.ok(later.error instanceof InvalidationPending && later.error.key === 'c');
    assert.match(
      later.error.message,
      /The node that stores 'c' has not acknowledged any invalidation for 65000 ms\. The client keeps retrying .*: no answer$/,
    );
    assert.equal(later.error.cause, noAnswer);
    assert.deepEqual(pending, ['c']);
    assert.equal(cache.stats().pendingInvalidations, 3);
    world.failure = undefined;
    await world.pass(1_000);
    assert.equal(cache.stats().pendingInvalidations, 0, 'all invalidations were retried');
    world.failure = noAnswer;
    const next = watch(write(cache, 'd'));
    await world.pass(4_999);
    assert.ok(!next.done, 'a new outage starts a new wait');
  });
}

test('if a node refuses the client, an invalidation rejects immediately and is retried in the background', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const cause = new ClientError('AUTHENTICATION', 'wrong password');
  world.failure = new ClientError('NOT_CONNECTED', 'no connection: wrong password', { cause });
  const [deletion, clearing] = [watch(cache.delete('a')), watch(cache.deleteByPrefix('a'))];
  await settle();
  assert.ok(deletion.error instanceof InvalidationPending);
  assert.match(
    deletion.error.message,
    /^The node that stores 'a' refuses this client\. The client keeps retrying .*: no connection: wrong password$/,
  );
  assert.equal(clearing.error, world.failure);
  world.failure = undefined;
  await world.pass(1_000);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('the first invalidation after an outage succeeds, even if nothing has reported the end of the outage', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  world.failure = noAnswer;
  const first = watch(cache.delete('a'));
  await world.pass(5_000);
  assert.ok(first.error instanceof InvalidationPending);
  world.failure = undefined;
  assert.equal(await cache.delete('b'), false);
});

test('during a known outage, an invalidation waits only for `deadline` if the node hangs', async () => {
  const { cache, world, hanging } = new SeveralNodes({ deadline: '150ms' }, false);
  hanging.add(1);
  const first = watch(cache.delete('1:a'));
  await world.pass(5_000);
  assert.ok(first.error instanceof InvalidationPending);
  const second = watch(cache.delete('1:b'));
  await world.pass(149);
  assert.ok(!second.done);
  await world.pass(1);
  assert.ok(second.error instanceof InvalidationPending);
  const behind = watch(cache.delete('1:c', { allowPending: true }));
  await world.pass(150);
  assert.equal(behind.value, true);
});

test('the outage of one node does not affect the others', async () => {
  const { cache, world, down } = new SeveralNodes({}, false);
  down.add(1);
  const first = watch(cache.delete('1:a'));
  await world.pass(5_000);
  assert.ok(first.error instanceof InvalidationPending);
  assert.equal(await cache.delete('2:a'), false);
  down.add(2);
  const [known, unknown] = [watch(cache.delete('1:b')), watch(cache.delete('2:b'))];
  await world.pass(1);
  assert.ok(known.error instanceof InvalidationPending);
  assert.ok(!unknown.done);
  down.delete(2);
  await world.pass(1_000);
  assert.equal(unknown.value, true);
});

test('during a failover, invalidations keep waiting for the new primary, even after an earlier one has timed out', async () => {
  const { cache, world, down, successors } = new SeveralNodes({ invalidationDeadline: '1500ms' }, true);
  down.add(1);
  const first = watch(cache.delete('1:a'));
  await world.pass(1_500);
  assert.ok(first.error instanceof InvalidationPending);
  const second = watch(cache.delete('1:b'));
  await world.pass(500);
  assert.ok(!second.done);
  successors.set(1, 2);
  await world.pass(1_000);
  assert.equal(second.value, true);
  // The new primary fails soon afterwards. This is a new outage, regardless of what happened to the old primary.
  down.add(2);
  const third = watch(cache.delete('1:c'));
  await world.pass(1_499);
  assert.ok(!third.done);
  await world.pass(10_000);
  const known = watch(cache.delete('1:d'));
  await world.pass(1);
  assert.ok(known.error instanceof InvalidationPending, 'no replica has taken over');
});

test('with allowPending, an invalidation resolves as soon as it is queued for a retry', async () => {
  for (const options of [{ allowPending: true }, undefined]) {
    const world = new CacheWorld();
    const cache = world.cache({ allowPending: options === undefined });
    const other = world.cache();
    const keys = ['a', 'b', 'c', 'd'];
    for (const key of keys) await read(world, other.set(key, 'old'));
    world.failure = noAnswer;
    const pending: string[] = [];
    cache.on('invalidationPending', ({ key }) => pending.push(key));
    const calls = [
      watch<unknown>(cache.delete('a', options)),
      watch<unknown>(cache.expire('b', options)),
      watch<unknown>(cache.set('c', 1, options)),
      watch<unknown>(cache.writeThrough('d', () => 1, options)),
    ];
    await settle();
    assert.deepEqual(
      calls.map(({ value }) => value),
      [true, true, undefined, 1],
    );
    assert.ok(calls.every(({ done }) => done));
    assert.deepEqual(pending.sort(), keys);
    assert.equal(cache.stats().pendingInvalidations, 4);
    world.failure = undefined;
    assert.equal(
      await read(
        world,
        cache.getOrLoad('a', () => 'new'),
        0,
      ),
      'new',
      'the read bypasses the cache',
    );
    await world.pass(1_000);
    assert.equal(cache.stats().pendingInvalidations, 0);
    for (const key of keys) assert.equal(await read(world, other.get(key)), undefined);
  }
});

test('the allowPending option of a call overrides that of the cache, and must be a boolean', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ allowPending: true });
  await assert.rejects(
    cache.delete('k', { allowPending: 'no' as never }),
    /allowPending must be a boolean, but is "no"/,
  );
  assert.throws(() => world.cache({ allowPending: 1 as never }), /allowPending must be a boolean, but is 1/);
  world.failure = noAnswer;
  const strict = watch(cache.delete('k', { allowPending: false }));
  await settle();
  assert.ok(!strict.done);
});

test('even with allowPending, an invalidation rejects if it will not be retried', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ allowPending: true });
  world.failure = noAnswer;
  // The second key does not fit into the retry queue, and a cache without a prefix must not delete by prefix.
  const large = ['a', 'b'].map((letter) => `user:${letter.repeat(13_000_000)}`);
  const [kept, dropped] = large.map((key) => watch(cache.delete(key)));
  await world.pass(5_000);
  assert.equal(kept.value, true);
  assert.ok(dropped.error instanceof InvalidationPending);
  assert.match(dropped.error.message, /will not be retried, because too many are pending/);
  world.failure = undefined;
  await read(world, cache.close(), 5_010);
  await assert.rejects(cache.delete('k'), { code: 'CLOSED' });
});

test('keys can be deleted with `map`, which also passes their index', async () => {
  const cache = new CacheWorld().cache();
  const remove = cache.delete as (key: string) => Promise<boolean>;
  assert.deepEqual(await Promise.all(['a', 'b'].map(remove, cache)), [false, false]);
});

test('an invalidation is no longer retried once a node has refused it permanently', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  world.failure = noAnswer;
  const done = watch(cache.delete('k'.repeat(100_000)));
  await world.pass(1_000);
  assert.equal(cache.stats().pendingInvalidations, 1);
  world.failure = undefined;
  await world.pass(1_000);
  assert.ok(done.error instanceof ClientError && done.error.code === 'TOO_LARGE');
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('the error of a failed writeThrough says whether the database was written', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  let written = 0;
  const write = (): number => ++written;
  await assert.rejects(cache.writeThrough('k', write, { jitter: 2 }), { code: 'OPTIONS' });
  await assert.rejects(cache.writeThrough(Number.NaN as never, write), { code: 'ARGUMENT' });
  assert.equal(written, 0);
  // No node accepts such a long key, so there cannot be a stale value to invalidate.
  assert.equal(await cache.writeThrough('k'.repeat(100_000), write), 1);
  world.failure = noAnswer;
  const pending = watch(cache.writeThrough('k', write));
  await world.pass(5_000);
  assert.equal(written, 2);
  assert.ok(pending.error instanceof InvalidationPending);
  assert.match(
    pending.error.message,
    /^The database was written, but .*\. No node acknowledged the invalidation of 'k'/,
  );
  assert.match(String(pending.error.stack), /The database was written/);
  await read(world, cache.close(), 5_010);
  await assert.rejects(cache.writeThrough('k', write), {
    code: 'CLOSED',
    message: /^The database was written, but /,
  });
  assert.equal(written, 3);
});

test('cacheError reports the errors of writes that nobody awaits', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const reported: unknown[] = [];
  cache.on('cacheError', ({ operation, key, error }) =>
    reported.push([operation, key, (error as ClientError).code]),
  );
  void cache.delete(Number.NaN as never);
  void cache.expire('\ud800');
  void cache.set('k', Symbol());
  void cache.set('k', 1, { jitter: 2 });
  await settle();
  assert.deepEqual(reported, [
    ['delete', undefined, 'ARGUMENT'],
    ['expire', '\ud800', 'ARGUMENT'],
    ['put', 'k', 'VALUE'],
    ['put', 'k', 'OPTIONS'],
  ]);
});

test('a key that is written repeatedly while the cache is down has one loader at a time', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ allowPending: true });
  const database = new Database(world, 100);
  world.failure = noAnswer;
  const reads: { readonly value?: number; readonly least: number }[] = [];
  for (let i = 0; i < 20; i++) {
    database.value++;
    await read(world, cache.delete('k'), 0);
    reads.push(Object.assign(watch(cache.getOrLoad('k', database.load)), { least: database.value }));
    await world.pass(10);
  }
  await world.pass(200);
  assert.equal(database.mostRunning, 1);
  assert.ok(reads.every(({ value = 0, least }) => value >= least));
});

test('while the cache is down, a background refresh does not run the loader', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', ttl: '1s' } });
  const database = new Database(world, 0);
  await read(world, cache.getOrLoad('k', database.load), 0);
  world.failure = noAnswer;
  for (let i = 0; i < 99; i++) {
    await world.pass(10);
    assert.equal(await read(world, cache.getOrLoad('k', database.load), 0), 1);
  }
  assert.ok(cache.stats().cacheErrors > 0, 'the node was asked');
  assert.equal(database.queries, 1);
  assert.equal(cache.stats().loading, 0);
});

test('deadlineMisses counts timeouts, but not other failures', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const deadlineMisses = (): number => cache.stats().deadlineMisses;
  world.failure = noAnswer;
  await read(world, cache.get('k'));
  assert.equal(deadlineMisses(), 1);
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 1),
    ),
    1,
  );
  assert.equal(deadlineMisses(), 2);
  world.failure = new ClientError('NOT_CONNECTED', 'no node');
  await read(world, cache.get('k'));
  assert.equal(deadlineMisses(), 2);
  assert.equal(cache.stats().cacheErrors, 3);
});
