/** Scenarios for the rules on flags and on results in memory in docs/internals/cached-queries.md. Each must also fail with its mutants. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { CacheMemory, createCache } from '#layers/client';
import { processBudget } from '#src/client/near/table/process-budget.js';
import { shortLivedTag } from '#src/engines/index.js';
import { Channel } from '#src/postgres/channel/channel.js';
import { HELD_MS } from '#src/postgres/channel/deliveries.pure.js';
import { Protocol } from '#src/postgres/channel/protocol.pure.js';
import { LoaderCatalog } from '#src/postgres/coordination/loader-catalog.js';
import { SharedKeys } from '#src/postgres/coordination/shared-keys.js';
import { Follower } from '#src/postgres/follower/follower.js';
import { type FollowedCache, followPostgres } from '#src/postgres/index.js';
import { CachedCall } from '#src/postgres/pg/cached-call.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { CachedQueries } from '#src/postgres/queries/cached-queries.js';
import { channelMutants, setReadWait, setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { type CachingShop, openCachingShop, type Queryable, scenariosFor } from './caching-shop.js';
import { startServer } from './shop.js';
import { USER } from './tracked-shop.js';

const RENAME = 'UPDATE users SET name = $1 WHERE id = $2';
const statsOf = (followed: FollowedCache) => followed.stats().cachedQueries ?? assert.fail('No pool caches.');

/** Repeats a query until an instance answers it from its memory. */
function keep(
  followed: FollowedCache,
  through: Queryable,
  text: string,
  ...values: unknown[]
): Promise<unknown> {
  const isKept = async (): Promise<boolean> => {
    const before = statsOf(followed).servedFromMemory;
    await through.query(text, values);
    return statsOf(followed).servedFromMemory > before;
  };
  return eventually(isKept, `${text} is in memory`);
}

async function untilNamed({ shop }: CachingShop, name: string): Promise<void> {
  const isVisible = async () => (await shop.sql(`SELECT FROM users WHERE name = '${name}'`)).length > 0;
  await eventually(isVisible, 'the write is visible');
}

/** Changes the first user in a way that the reader does not get to see. */
async function renameUnnoticed({ shop, followed }: CachingShop, name: string): Promise<void> {
  using _deletes = vi.spyOn(SharedKeys.prototype, 'deleteTags').mockResolvedValue();
  using _messages = vi.spyOn(Channel.prototype, 'invalidate').mockReturnValue();
  await shop.sql(`UPDATE users SET name = '${name}' WHERE id = 1`);
  await followed.caughtUp();
}

describe('the channel of cached queries', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const scenario = scenariosFor(channelMutants, () => postgres);

  scenario(
    'shows a write to every instance as soon as it is visible, and keeps the hits of other rows',
    ['raisesNoFlags', 'flagsOnlyCommits', 'ignoresFlags'],
    async (s) => {
      const peerPool = await s.startPeer();
      const client = await s.connect();
      const writes: Record<string, (name: string) => Promise<unknown>> = {
        plain: (name) => s.pool.query(RENAME, [name, 1]),
        transaction: async (name) => {
          for (const text of ['BEGIN', `UPDATE users SET name = '${name}' WHERE id IN (1, 3)`, 'COMMIT'])
            await client.query(text);
        },
      };
      for (const [name, write] of Object.entries(writes)) {
        await keep(s.followed, s.pool, USER, 1);
        for (const id of [1, 2]) await keep(s.shop.followed, peerPool, USER, id);
        const releaseReader = s.holdReader();
        const written = write(name);
        await untilNamed(s, name);
        const seen = [await s.run(peerPool, USER, [1]), await s.run(peerPool, USER, [2])];
        releaseReader();
        await written;
        assert.deepEqual(seen, [
          { rows: [{ name }], isHit: false },
          { rows: [{ name: 'Bob' }], isHit: true },
        ]);
      }
    },
  );

  scenario('stores a result without turning on the hooks that slow down all promises', [], async (s) => {
    using run = vi.spyOn(AsyncLocalStorage.prototype, 'run');
    await keep(s.followed, s.pool, USER, 1);
    assert.equal(run.mock.calls.length, 0);
  });

  scenario('needs no look at the announcement for a miss', [], async (s) => {
    await keep(s.followed, s.pool, USER, 1);
    using looks = vi.spyOn(LoaderCatalog.prototype, 'current');
    let id = 1;
    const hasMissedWithoutLook = async (): Promise<boolean> => {
      const { missed } = statsOf(s.followed);
      looks.mockClear();
      await s.pool.query(USER, [++id]);
      return statsOf(s.followed).missed > missed && looks.mock.calls.length === 0;
    };
    await eventually(hasMissedWithoutLook, 'a miss trusts its grant');
  });

  for (const channel of [true, false])
    scenario(
      `stores nothing by a catalog whose tags the reader has just deleted, ${channel ? 'with' : 'without'} a channel`,
      channel ? ['keepsAnnouncement', 'withdrawsSilently'] : ['remembersWithoutGrant'],
      async (s, t) => {
        const text = 'SELECT name FROM names WHERE id = 1 LIMIT $1';
        let limit = 0;
        const isShared = async (): Promise<boolean> =>
          (await s.name(s.pool, text, ++limit)) === (await s.name(s.pool, text, limit));
        await (channel ? keep(s.followed, s.pool, text, ++limit) : s.warm(s.pool, text, ++limit));
        using uses = vi.spyOn(Protocol.prototype, 'use');
        await isShared();
        // The reader stops after it has deleted the tags, and before it tells anybody.
        using withdrawals = vi.spyOn(SharedKeys.prototype, 'withdrawAnnouncement');
        const { deleteTags } = SharedKeys.prototype;
        let resume: (() => void) | undefined;
        t.onTestFinished(() => resume?.());
        using _deletes = vi.spyOn(SharedKeys.prototype, 'deleteTags').mockImplementation(async function (
          this: SharedKeys,
          ...given
        ) {
          await deleteTags.apply(this, given);
          if (withdrawals.mock.calls.length > 0 && resume === undefined)
            await new Promise<void>((resolve) => (resume = resolve));
        });
        // The reader gives grants only while it has read a recent mark of its own. The next mark makes it notice the view.
        await s.followed.caughtUp();
        await s.shop.sql('CREATE OR REPLACE VIEW names AS SELECT id, random()::text AS name FROM users');
        s.followed.caughtUp().catch(() => {});
        await eventually(() => resume !== undefined, 'the tags have been deleted');
        // A miss without a grant would read the announcement anyway.
        const protocol = uses.mock.contexts[0] as Protocol;
        await eventually(() => !channel || protocol.grantedUntilMs > 0, 'the process has a new grant');
        assert.equal(await isShared(), false);
      },
      { channel },
    );

  scenario('passes a statement on without the follower or the memory, until it pays again', [], async (s) => {
    const client = await s.connect();
    await keep(s.followed, s.pool, USER, 1);
    let id = 1;
    const isOff = async (): Promise<boolean> => {
      for (let call = 0; call < 50; call++) await s.pool.query(USER, [++id]);
      return (statsOf(s.followed).passedBy['unprofitable'] ?? 0) >= 50;
    };
    await eventually(isOff, 'the statement is off');
    using checks = vi.spyOn(CachedQueries.prototype, 'isCurrent');
    using searches = vi.spyOn(CachedQueries.prototype, 'recall');
    const isFree = async (): Promise<boolean> => {
      for (const spy of [checks, searches]) spy.mockClear();
      await s.pool.query(USER, [++id]);
      await client.query('BEGIN');
      await client.query(USER, [1]);
      await client.query('COMMIT');
      return checks.mock.calls.length + searches.mock.calls.length === 0;
    };
    await eventually(isFree, 'the calls go straight to the database');
    await keep(s.followed, s.pool, USER, 1);
    await s.pool.query(USER, [1]);
    assert.notEqual(searches.mock.calls.length, 0);
  });

  scenario('lets a read wait for a flag or a notification, and then uses the cache', [], async (s, t) => {
    t.onTestFinished(setReadWait(60_000));
    const client = await s.connect();
    await client.query('LISTEN changes');
    const changes = [
      () => void s.pool.query('INSERT INTO users VALUES (9, $1)', ['first']),
      () =>
        Promise.all([
          once(client, 'notification'),
          s.shop.sql(`INSERT INTO users VALUES (8, 'second'); NOTIFY changes`),
        ]),
    ];
    for (const [at, change] of changes.entries()) {
      await keep(s.followed, s.pool, USER, 2);
      const releaseReader = s.holdReader();
      await change();
      await untilNamed(s, ['first', 'second'][at]);
      using waits = vi.spyOn(Channel.prototype, 'untilLowered');
      const read = s.run(s.pool, USER, [2]);
      await eventually(() => waits.mock.calls.length > 0, 'the read waits');
      releaseReader();
      assert.equal((await read).isHit, true);
    }
  });

  scenario('raises the flag of pool.query while that waits for a connection', ['flagsLate'], async (s) => {
    await keep(s.followed, s.pool, USER, 1);
    const held = [await s.pool.connect(), await s.pool.connect()];
    using raise = vi.spyOn(Channel.prototype, 'raise');
    const write = s.pool.query(RENAME, ['new', 1]);
    const early = raise.mock.calls.length;
    for (const client of held) client.release();
    await write;
    assert.equal(early, 1);
    await keep(s.followed, s.pool, USER, 1);
  });

  scenario('raises few flags for a long queue, and lowers those of writes that never run', [], async (s) => {
    const pool = s.followed.track(new pg.Pool({ connectionString: s.shop.url('shop'), max: 2 }), {
      cache: true,
    });
    await keep(s.followed, s.pool, USER, 1);
    const held = [await pool.connect(), await pool.connect()];
    using raise = vi.spyOn(Channel.prototype, 'raise');
    for (let count = 0; count < 50; count++) void pool.query(RENAME, ['never', 1]);
    assert.equal(raise.mock.calls.length, 2);
    const ended = pool.end();
    for (const client of held) client.release();
    await ended;
    await keep(s.followed, s.pool, USER, 1);
  });

  scenario('sends a write that waits for its flag before it ends the connection', [], async (s) => {
    const client = s.followed.track(new pg.Client(s.shop.url('shop')), { cache: true });
    await client.connect();
    await Promise.allSettled([client.query(`UPDATE users SET name = 'last' WHERE id = 1`), client.end()]);
    await untilNamed(s, 'last');
  });

  scenario('keeps no result that has changed while it was loaded', ['keepsOvertakenResults'], async (s) => {
    await keep(s.followed, s.pool, USER, 2);
    const { run } = CachedCall.prototype;
    using _ = vi.spyOn(CachedCall.prototype, 'run').mockImplementationOnce(async function (
      this: CachedCall,
      session,
    ) {
      const result = await run.call(this, session);
      await s.shop.sql(`UPDATE users SET name = 'new' WHERE id = 1`);
      await s.followed.caughtUp();
      return result;
    });
    assert.equal(await s.name(s.pool, USER, 1), 'Ada');
    await keep(s.followed, s.pool, USER, 1);
    assert.equal(await s.name(s.pool, USER, 1), 'new');
  });

  scenario(
    'serves nothing from memory beside an instance without a channel',
    ['recallsWithoutGrant'],
    async (s) => {
      const peerPool = await s.startPeer();
      const peer = s.shop.followed;
      await keep(peer, peerPool, USER, 1);
      const outsider = s.shop.follow({ channel: false });
      const outsiderPool = s.poolOf(outsider);
      await outsider.ready();
      await s.warm(outsiderPool, USER, 1);
      await s.warm(peerPool, USER, 1);
      const before = statsOf(peer).servedFromMemory;
      for (let count = 0; count < 5; count++) await s.warm(peerPool, USER, 1);
      assert.deepEqual(
        [
          statsOf(peer).servedFromMemory - before,
          statsOf(outsider).servedFromMemory,
          statsOf(outsider).channel,
        ],
        [0, 0, 'absent'],
      );
      await outsiderPool.query(RENAME, ['new', 1]);
      assert.equal(await s.name(peerPool, USER, 1), 'new');
    },
  );

  scenario('drops the results of all instances before clear resolves', ['forgetsNothing'], async (s) => {
    const { cache } = s.shop;
    const peerPool = await s.startPeer();
    for (const [name, clear] of Object.entries({
      all: () => cache.clear(),
      some: () => cache.deleteByPrefix('nuthatch:sql'),
    })) {
      await keep(s.shop.followed, peerPool, USER, 1);
      await renameUnnoticed(s, name);
      await keep(s.shop.followed, peerPool, USER, 1);
      await clear();
      assert.equal(await s.name(peerPool, USER, 1), name);
    }
  });

  scenario(
    'notices a clear or a deleted tag by a cache that follows nothing',
    ['watchesNoClears'],
    async (s) => {
      await s.shop.stop();
      const memory = new CacheMemory();
      await using cache = createCache({ memory, tags: ['shop'] });
      await using other = createCache({ memory });
      const followed = followPostgres(cache, { url: s.shop.url(), maxLag: '1m' });
      const pool = s.poolOf(followed);
      for (const [name, clear] of Object.entries({
        all: () => other.clear(),
        tag: () => other.deleteByTag('shop'),
      })) {
        await keep(followed, pool, USER, 1);
        await renameUnnoticed({ ...s, followed }, name);
        assert.notEqual(await s.name(pool, USER, 1), name);
        await clear();
        // A result is served from memory for a lease at most after that.
        await sleep(HELD_MS);
        await keep(followed, pool, USER, 1);
        assert.equal(await s.name(pool, USER, 1), name);
      }
    },
  );

  scenario(
    'verifies the results in memory',
    [],
    async (s) => {
      await keep(s.followed, s.pool, USER, 1);
      await renameUnnoticed(s, 'new');
      // Only the memory still has the result.
      await s.shop.cache.deleteByTag(shortLivedTag('nuthatch:definitions'));
      await eventually(async () => {
        await s.pool.query(USER, [1]);
        return Number(s.followed.stats().verified?.stale) > 0;
      }, 'the stale result is reported');
    },
    { verify: 0.5 },
  );

  scenario('takes no connection for a hit, even if all are busy', [], async (s) => {
    const held = [await s.pool.connect(), await s.pool.connect()];
    for (const client of held) await keep(s.followed, client, USER, 1);
    for (const client of held) client.release();
    await keep(s.followed, s.pool, USER, 1);
    await Promise.all([s.connect(), s.connect()]);
    // A call that misses would wait for ever.
    const isHit = async (): Promise<boolean> => {
      await keep(s.followed, held[0], USER, 1);
      const { waitingCount } = s.pool;
      const read = s.pool.query(USER, [1]).catch(() => {});
      return s.pool.waitingCount === waitingCount && (await read)?.rows[0].name === 'Ada';
    };
    await eventually(isHit, 'a hit passes the queue');
  });

  scenario(
    'does not take the session of a busy connection for its own',
    ['trustsBusyConnections'],
    async (s) => {
      await keep(s.followed, s.pool, USER, 1);
      const client = await s.connect();
      await client.query('SET search_path TO other');
      await keep(s.followed, client, USER, 1);
      assert.deepEqual([await s.name(client, USER, 1), await s.name(s.pool, USER, 1)], ['Eve', 'Ada']);
    },
  );

  scenario(
    'takes a connection if the application prepares each one that it gets',
    ['skipsAnyPool'],
    async (s, t) => {
      let schema = 'public';
      const setTenant = (client: Queryable) => void client.query(`SET search_path TO ${schema}`);
      const create = (): pg.Pool => {
        const pool = new pg.Pool({ connectionString: s.shop.url('shop'), max: 1 });
        t.onTestFinished(() => pool.end());
        return pool;
      };
      const track = (pool: pg.Pool) => s.followed.track(pool, { cache: true });
      const [connecting, querying] = [create(), create()];
      const { connect } = pg.Pool.prototype;
      // This is on the prototype, where no property of the pool shows it.
      using _ = vi.spyOn(pg.Pool.prototype, 'connect').mockImplementation(function (this: pg.Pool, callback) {
        if (this !== connecting) return connect.call(this, callback);
        return connect.call(this, (error, client, release) => {
          setTenant(client as pg.PoolClient);
          callback(error, client, release);
        });
      });
      track(connecting);
      querying.query = (async (text: string, values: unknown[]) => {
        const client = await querying.connect();
        setTenant(client);
        return client.query(text, values).finally(() => client.release());
      }) as never;
      const wrapping = track(create()).on('connect', (client) => {
        const query = client.query.bind(client);
        client.query = ((...given: [string]) => {
          setTenant({ query });
          return query(...given);
        }) as never;
      });
      for (const pool of [track(create()).on('acquire', setTenant), connecting, track(querying), wrapping]) {
        schema = 'public';
        await keep(s.followed, pool, USER, 1);
        schema = 'other';
        assert.equal(await s.name(pool, USER, 1), 'Eve');
      }
    },
  );

  scenario(
    'gives each caller rows of its own, and counts them against the limit of the near cache',
    [],
    async (s) => {
      const text = `SELECT json_build_object('id', id) AS doc, repeat('x', $1) AS name FROM users WHERE id = 1`;
      await keep(s.followed, s.pool, text, 1);
      Object.assign((await s.pool.query(text, [1])).rows[0].doc, { id: 'changed' });
      assert.deepEqual((await s.pool.query(text, [1])).rows, [{ doc: { id: 1 }, name: 'x' }]);
      let zone = 'UTC';
      const parse = (value: string): string => `${value} ${zone}`;
      const config = { text, values: [1], types: { getTypeParser: () => parse } };
      await s.pool.query(config);
      zone = 'CET';
      assert.equal((await s.pool.query(config)).rows[0].name, 'x CET');
      const bytesBefore = processBudget.bytes;
      for (let length = 900_000; length < 900_005; length++) await keep(s.followed, s.pool, text, length);
      const bytes = processBudget.bytes - bytesBefore;
      assert.ok(bytes > 5 * 900_000 && bytes < 6 * 900_000, `${bytes} bytes`);
    },
  );

  scenario(
    'sends nothing for a write to an unpublished table, unless a loader may depend on it',
    ['forgetsUnpublished'],
    async (s) => {
      await s.pool.query(
        'CREATE TABLE notes (id int PRIMARY KEY, name text); INSERT INTO notes VALUES (1, 0)',
      );
      const write = (name: string) => s.pool.query('UPDATE notes SET name = $1 WHERE id = 1', [name]);
      using marks = vi.spyOn(Follower.prototype, 'caughtUp');
      using flags = vi.spyOn(Channel.prototype, 'raise');
      using deletes = vi.spyOn(SharedKeys.prototype, 'deleteTags');
      const isFree = async (): Promise<boolean> => {
        await keep(s.followed, s.pool, USER, 1);
        for (const spy of [marks, flags, deletes, { mockClear: () => s.sent.splice(0) }]) spy.mockClear();
        await write('first');
        await s.pool.query(USER, [1]);
        return (
          marks.mock.calls.length + flags.mock.calls.length + deletes.mock.calls.length === 0 &&
          s.sent.length === 1
        );
      };
      await eventually(isFree, 'the write costs nothing');
      const peer = s.shop.follow();
      const load = async () => (await s.shop.sql('SELECT name FROM notes'))[0].name;
      await peer.ready();
      for (const name of ['second', 'third', 'fourth']) {
        await peer.getOrLoad('note', load, { dependsOn: { notes: true } });
        await write(name);
        assert.equal(await peer.getOrLoad('note', load, { dependsOn: { notes: true } }), name);
      }
    },
  );

  test('names the statements that hold up all reads', async (t) => {
    const { followed, pool, shop } = await openCachingShop(t, postgres);
    await shop.sql(`CREATE FUNCTION run(text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE $1; END $$`);
    await followed.caughtUp();
    const isListed = async (): Promise<boolean> => {
      await pool.query(RENAME, ['new', 1]);
      await pool.query(`SELECT run('SELECT ''secret''')`);
      return statsOf(followed).blockingStatements.length > 0;
    };
    await eventually(isListed, 'the statement is listed');
    const [{ query, reason }, ...others] = statsOf(followed).blockingStatements;
    assert.deepEqual([query, others], ['SELECT run(?)', []]);
    assert.match(reason, /run.*EXECUTE/);
  });
});
