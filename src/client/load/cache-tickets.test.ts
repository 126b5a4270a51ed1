import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read, watch } from '../cache-world.testkit.js';
import { structuredSerializer } from '../values/structured-serializer.js';
import type { Ticket, TicketOptions, ValueOrTicket } from './tickets.js';

async function ticketFor(world: CacheWorld, cache: Cache, options?: TicketOptions): Promise<Ticket> {
  const { value, ticket } = (await read(world, cache.getOrTicket('k', options), 110)) as ValueOrTicket;
  assert.equal(value, undefined);
  assert.ok(ticket !== undefined);
  return ticket;
}

describe('getOrTicket', () => {
  test('returns a ticket after a miss, and the value once the ticket has stored it', async () => {
    const world = new CacheWorld();
    const [a, b] = [world.cache(), world.cache()];
    const ticket = await ticketFor(world, a, { ttl: '1m', jitter: 0 });
    assert.equal(await ticket.set({ name: 'Ada' }), true);
    assert.deepEqual(await b.getOrTicket('k'), { value: { name: 'Ada' }, ticket: undefined });
    assert.equal((await b.peek('k'))?.ms, 60_000);
    assert.equal(await ticket.set('again'), false, 'a ticket can be used only once');
    assert.deepEqual([a.stats().misses, a.stats().fills, b.stats().hits], [1, 1, 1]);
  });

  const changes: Record<string, (cache: Cache) => Promise<unknown>> = {
    delete: (cache) => cache.delete('k'),
    expire: (cache) => cache.expire('k'),
    deleteByPrefix: (cache) => cache.deleteByPrefix('k'),
    deleteByTag: (cache) => cache.deleteByTag('red'),
    expireByTag: (cache) => cache.expireByTag('red'),
  };
  for (const [name, change] of Object.entries(changes)) {
    test(`refuses the value of a ticket after ${name}, even if a newer ticket exists`, async () => {
      const world = new CacheWorld();
      const [a, b] = [world.cache(), world.cache()];
      const old = await ticketFor(world, a);
      await change(b);
      await ticketFor(world, b);
      assert.equal(await old.set('old', { tags: ['red'] }), false);
      assert.equal(await b.peek('k'), undefined);
    });
  }

  test('lets 20 callers in two processes wait for one quick query', async () => {
    const world = new CacheWorld();
    const caches = [world.cache(), world.cache()];
    const database = new Database(world, 50);
    const calls = Array.from({ length: 20 }, async (_, i) => {
      const { value, ticket } = await caches[i % 2].getOrTicket('k');
      const row = ticket ? await database.load() : value;
      await ticket?.set(row);
      return row;
    });
    assert.deepEqual(await read(world, Promise.all(calls), 50), Array(20).fill(1));
    assert.equal(database.queries, 1);
  });

  test('holds nobody up for longer than wait if a ticket is never used', async () => {
    const world = new CacheWorld();
    const [a, b] = [world.cache(), world.cache()];
    await a.getOrTicket('k', { wait: '200ms' });
    const waiting = [watch(b.getOrTicket('k', { wait: '1s' })), watch(b.getOrLoad('k', () => 'loaded'))];
    await world.pass(190);
    assert.ok(waiting.every(({ done }) => !done));
    await world.pass(20);
    assert.ok(waiting.every(({ done }) => done));
    assert.equal(await a.get('k'), 'loaded');
  });

  test('does not wait again for a key that is missed often and never stored', async () => {
    const world = new CacheWorld();
    const cache = world.cache();
    await ticketFor(world, cache);
    for (let i = 0; i < 100; i++) {
      await read(world, cache.getOrTicket('k'), 0);
      await world.pass(1_000);
    }
    assert.equal(cache.stats().waits, 0);
    assert.ok(!world.calls.includes('renew'));
  });

  test('lets callers wait for each other again some time after a ticket was abandoned', async () => {
    const world = new CacheWorld();
    const cache = world.cache();
    await ticketFor(world, cache);
    await world.pass(5_000);
    const { ticket } = await cache.getOrTicket('k');
    const waiting = cache.getOrTicket('k');
    await world.pass(20);
    await ticket?.set('shared');
    assert.equal((await waiting).value, 'shared');
  });

  test('keeps the ticket of a slow query valid when a later caller releases its own', async () => {
    const world = new CacheWorld();
    const cache = world.cache();
    const slow = await ticketFor(world, cache);
    (await cache.getOrTicket('k')).ticket?.release();
    assert.equal(await cache.getOrLoad('k', () => undefined), undefined);
    assert.equal(await slow.set('slow'), true);
  });

  test('stores the first result of several slow queries', async () => {
    const world = new CacheWorld();
    const [a, b] = [world.cache(), world.cache()];
    const [first, second, failed] = [
      await ticketFor(world, a),
      await ticketFor(world, b),
      await ticketFor(world, b),
    ];
    await world.pass(20_000);
    failed.release();
    assert.deepEqual([await first.set('first'), await second.set('second')], [true, false]);
    assert.equal(await b.get('k'), 'first');
  });

  test('waits only briefly for a loader, and returns a ticket that stores nothing', async () => {
    const world = new CacheWorld();
    const [a, b] = [world.cache(), world.cache()];
    const loaded = a.getOrLoad('k', new Database(world, 1_000).load);
    await world.pass(1);
    assert.equal(await (await ticketFor(world, b)).set('void'), false);
    assert.equal(await read(world, loaded), 1);
    assert.equal(await b.get('k'), 1);
  });

  test('ends the wait of other callers when a ticket is released, or set to undefined', async () => {
    for (const giveUp of [(ticket: Ticket) => ticket.release(), (ticket: Ticket) => ticket.set(undefined)]) {
      const world = new CacheWorld();
      const cache = world.cache();
      const first = await ticketFor(world, cache, { wait: '5s' });
      const next = cache.getOrTicket('k', { wait: '5s' });
      void giveUp(first);
      const { ticket } = (await read(world, next, 0)) as ValueOrTicket;
      assert.deepEqual([await first.set('released'), await ticket?.set('next')], [false, true]);
    }
  });

  test('reports an expired ticket, and stores nothing with it', async () => {
    const world = new CacheWorld();
    const cache = world.cache({ hardTimeout: '2s' });
    const errors: string[] = [];
    cache.on('cacheError', ({ error }) => errors.push(error.message));
    const ticket = await ticketFor(world, cache);
    await world.pass(1_500);
    await ticketFor(world, cache);
    await world.pass(500);
    assert.equal(await ticket.set('late'), false);
    assert.equal(await cache.peek('k'), undefined);
    assert.match(errors.join(), /'k' is not stored, because its ticket expired after 2000 ms/);
  });

  test('returns a ticket that stores nothing while the server is down, or the cache is closed', async () => {
    const world = new CacheWorld();
    const [a, b] = [world.cache(), world.cache()];
    world.failure = new ClientError('NODE_DOWN', 'The node is down.');
    const duringOutage = await ticketFor(world, a);
    world.failure = undefined;
    assert.equal(await duringOutage.set('unfenced'), false);
    const beforeClose = await ticketFor(world, a);
    await a.close();
    assert.deepEqual([await beforeClose.set(1), await (await ticketFor(world, a)).set(2)], [false, false]);
    assert.equal(await b.peek('k'), undefined);
  });

  test('gives the stale value to the holder, and to others within staleWhileRevalidate', async () => {
    const world = new CacheWorld();
    const cache = world.cache({ staleWhileRevalidate: '1m' });
    await cache.set('k', 'old');
    await cache.expire('k');
    const { ticket } = await cache.getOrTicket('k');
    assert.equal(ticket?.stale, 'old');
    assert.deepEqual(await cache.getOrTicket('k'), { value: 'old', ticket: undefined });
    assert.equal(await ticket?.set('new'), true);
  });

  test('replaces a value that this process cannot decode', async () => {
    const world = new CacheWorld();
    const cache = world.cache();
    cache.on('cacheError', () => {});
    const encode = (): string => '{not json';
    await world.cache({ serializer: { ...structuredSerializer, encode, decode: String } }).set('k', 1);
    assert.equal(await (await ticketFor(world, cache)).set('readable'), true);
    assert.equal(await cache.get('k'), 'readable');
  });

  test('uses the near cache', async () => {
    const world = new CacheWorld();
    const cache = world.cache({ near: { maxBytes: '1mb' } });
    await world.pass(0);
    await (await ticketFor(world, cache)).set('near');
    assert.equal((await cache.getOrTicket('k')).value, 'near');
    assert.equal(cache.stats().nearHits, 1);
  });

  test('rejects invalid keys, options and values', async () => {
    const world = new CacheWorld();
    const cache = world.cache();
    await assert.rejects(cache.getOrTicket(undefined as never), { code: 'ARGUMENT' });
    await assert.rejects(
      cache.getOrTicket('k', { wait: '2m' }),
      /wait must be a duration from 0 to 60000 ms/,
    );
    await assert.rejects((await ticketFor(world, cache)).set(1, { tll: 5 } as never), /Did you mean ttl\?/);
    await assert.rejects((await ticketFor(world, cache)).set(Symbol()), { code: 'VALUE' });
    assert.equal(await (await ticketFor(world, cache)).set(1), true);
  });
});
