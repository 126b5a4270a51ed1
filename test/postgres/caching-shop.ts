/** A shop whose pools have the option `cache`. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { type TestContext, test, vi } from 'vitest';
import { formsOf, shownText } from '#src/postgres/analysis/query-text.pure.js';
import { SharedKeys } from '#src/postgres/coordination/shared-keys.js';
import type { FollowedCache, FollowOptions, TrackOptions } from '#src/postgres/index.js';
import { eventually } from '../harness/eventually.js';
import type { TestPostgres } from '../harness/postgres.js';
import { Shop } from './shop.js';
import { SCHEMA } from './tracked-shop.js';

export type Queryable = Pick<pg.Client, 'query'>;
export type CachingShop = Awaited<ReturnType<typeof openCachingShop>>;

export async function openCachingShop(
  t: TestContext,
  postgres: TestPostgres,
  options?: Partial<FollowOptions>,
) {
  const shop = await Shop.create(t, postgres, SCHEMA);
  const followed = shop.follow(options);
  /** The texts that have reached PostgreSQL through the pools, including those of the library. */
  const sent: string[] = [];
  class Client extends pg.Client {
    override query(...given: unknown[]): never {
      sent.push(Object(given[0]).text ?? given[0]);
      return Reflect.apply(super.query, this, given) as never;
    }
  }
  const poolOf = (owner: FollowedCache, config?: pg.PoolConfig, more?: TrackOptions): pg.Pool => {
    const created = new pg.Pool({ connectionString: shop.url('shop'), max: 2, Client, ...config });
    t.onTestFinished(() => created.end());
    return owner.track(
      created.on('error', () => {}),
      { cache: true, ...more },
    );
  };
  const pool = poolOf(followed);
  await followed.ready();

  /** Runs a query, and says whether it has reached the database. */
  const run = async (through: Queryable, text: string, values?: unknown[]) => {
    const before = sent.length;
    const { rows } = await through.query(text, values);
    return { rows, isHit: !sent.slice(before).includes(text) };
  };
  return {
    shop,
    followed,
    pool,
    poolOf,
    Client: Client as typeof pg.Client,
    sent,
    run,
    /** Starts a second instance of the application, and returns its pool. */
    async startPeer(config?: pg.PoolConfig): Promise<pg.Pool> {
      const peerPool = poolOf(shop.follow(options), config);
      await shop.followed.ready();
      return peerPool;
    },
    name: async (through: Queryable, text: string, ...values: unknown[]) =>
      (await through.query(text, values)).rows[0]?.name,
    /** Takes a connection until the test ends. */
    async connect(from = pool): Promise<pg.PoolClient> {
      const client = await from.connect();
      t.onTestFinished(() => client.release(true));
      return client;
    },
    /** Repeats a query until the cache answers it. */
    async warm(through: Queryable, text: string, ...values: unknown[]): Promise<void> {
      await eventually(async () => (await run(through, text, values)).isHit, `${text} is cached`);
    },
    /** Repeats a query until it has been analyzed, and asserts that it goes to the database for this reason. */
    async assertPasses(text: string, reason: RegExp, values: unknown[] = [], through: Queryable = pool) {
      const counts = () => followed.stats().cachedQueries?.passedBy ?? {};
      const isJudged = async (): Promise<boolean> => {
        const before = counts();
        await through.query(text, values);
        return ['new', 'behind'].every((label) => counts()[label] === before[label]);
      };
      await eventually(isJudged, `${text} is analyzed`);
      assert.equal((await run(through, text, values)).isHit, false, text);
      const listed = followed
        .stats()
        .cachedQueries?.statements.find(({ query }) => query === shownText(formsOf(text).shape));
      assert.match(String(listed?.reason), reason);
    },
    /** Keeps the reader from deleting tags, and thus from confirming marks, until the result is called. */
    holdReader(): () => void {
      const { deleteTags } = SharedKeys.prototype;
      let open = (): void => {};
      const opened = new Promise<void>((resolve) => {
        open = resolve;
      });
      const spy = vi.spyOn(SharedKeys.prototype, 'deleteTags');
      spy.mockImplementation(function (this: SharedKeys, ...given) {
        return opened.then(() => deleteTags.apply(this, given));
      });
      let isHeld = true;
      const release = (): void => {
        if (isHeld) spy.mockRestore();
        isHeld = false;
        open();
      };
      t.onTestFinished(release);
      return release;
    },
  };
}

/** Returns a function that adds a test, and one more for each of the mutants with which it must fail. Each mutant must get such a test. */
export function scenariosFor<Name extends string>(
  all: Record<Name, () => () => void>,
  postgres: () => TestPostgres,
) {
  const tested = new Set<string>();
  test('every mutant has a scenario', () => assert.deepEqual([...tested].sort(), Object.keys(all).sort()));
  return (
    title: string,
    mutants: Name[],
    check: (shop: CachingShop, t: TestContext) => Promise<void>,
    options?: Partial<FollowOptions>,
  ): void => {
    test(title, async (t) => check(await openCachingShop(t, postgres(), options), t));
    for (const mutant of mutants) {
      tested.add(mutant);
      test(`${title}, but not with the mutant ${mutant}`, async (t) => {
        const shop = await openCachingShop(t, postgres(), options);
        t.onTestFinished(all[mutant]());
        await assert.rejects(check(shop, t), { name: 'AssertionError' });
      });
    }
  };
}

export async function untilBlocked({ shop }: CachingShop, count = 1): Promise<void> {
  const blocked = `SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()`;
  await eventually(async () => (await shop.sql(blocked)).length >= count, 'a query waits for a lock');
}
