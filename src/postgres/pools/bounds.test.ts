/** The limits on the time and the work that tracking may take. None of these tests needs a database. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { test, vi } from 'vitest';
import { ManualTime } from '../../engines/connection/fake-server.testkit.js';
import type { Catalog } from '../catalog/catalog.pure.js';
import { TrackedPool } from '../pg/tracked-pool.js';
import { PostgresWorld } from '../postgres-world.testkit.js';
import { Analyses } from './analyses.js';
import type { KnownServers } from './known-servers.js';
import { currentContext } from './query-contexts.js';
import type { QuerySource, SentQuery } from './sent-query.js';
import type { SessionFacts } from './session-facts.js';
import { PoolSettings } from './session-settings.pure.js';
import { Declarations } from './track-options.js';
import { NOTHING_REVEALED, Tracker } from './tracker.js';

const hang = (): Promise<never> => new Promise(() => {});

function fakePool(connect: () => Promise<unknown> = hang): { totalCount: number } {
  return Object.assign(new EventEmitter(), {
    totalCount: 0,
    _pendingQueue: [],
    _idle: [],
    options: {},
    connect,
    query: hang,
  });
}

test('hardTimeout does not include the analysis that follows a loader', async (t) => {
  const world = new PostgresWorld();
  const [{ followed }] = await world.start(1);
  followed.track(fakePool());
  const reveal = vi
    .spyOn(Tracker.prototype, 'reveal')
    .mockImplementation(() => world.caches.after(400, () => NOTHING_REVEALED));
  t.onTestFinished(() => reveal.mockRestore());
  const options = { hardTimeout: 100, dependsOn: { users: true } } as const;
  assert.equal(
    await world.finish(
      followed.getOrLoad('key', () => 1, options),
      1_000,
    ),
    1,
  );
  assert.equal(reveal.mock.calls.length, 1);
});

test('promises are no longer watched once the cache has given up on a loader that hangs', async () => {
  const world = new PostgresWorld();
  const [{ followed }] = await world.start(1);
  followed.track(fakePool());
  await assert.rejects(world.finish(followed.getOrLoad('key', hang, { hardTimeout: 100 }), 1_000), {
    code: 'LOAD_TIMEOUT',
  });
  assert.notEqual(currentContext(), undefined);
  await world.pass(61_000);
  assert.equal(currentContext(), undefined);
});

test('a stack overflow that the application catches does not end the process while promises are watched', () => {
  const program = `
    const { QueryContext } = await import(${JSON.stringify(import.meta.resolve('./query-contexts.js'))});
    const forms = [
      async function awaits() { return 1 + (await awaits()); },
      function creates() { return new Promise((resolve) => resolve(creates())); },
      function chains() { Promise.resolve().then(() => {}); return chains(); },
      function recovers() { try { return recovers(); } catch { return Promise.resolve(); } },
    ];
    // The number of arguments decides in which function the stack ends.
    const overflow = async () => {
      for (const form of forms)
        for (let count = 0; count < 40; count += 5) await (async () => form(...Array(count)))().catch(() => {});
    };
    process.on('unhandledRejection', () => {});
    void new QueryContext().run(() => new Promise(() => {}));
    await overflow();
    await new QueryContext().run(overflow);`;
  const flags = ['--stack-size=150', '--input-type=module', '--eval', program];
  assert.equal(spawnSync(process.execPath, flags, { stdio: 'ignore' }).status, 0);
});

test('a flood of new queries leaves enough of the budget for a query that is sent again', () => {
  let nowMs = 0;
  const analyses = new Analyses({} as KnownServers, () => nowMs);
  const source: QuerySource = {
    declared: new Declarations(),
    settings: new PoolSettings(),
    isExhausted: false,
    hasFreeConnection: false,
    use: hang,
  };
  const session = { role: '', searchPath: '' } as SessionFacts;
  const isAdmitted = (table: string): boolean => {
    const query: SentQuery = {
      source,
      text: `SELECT * FROM ${table}`,
      parameters: [],
      isRead: true,
      sender: 0,
      sentAt: 0,
      since: 0,
      session: undefined,
      outcome: { hasSucceeded: true },
    };
    return analyses.find(query, session, { facts: {} } as Catalog) instanceof Promise;
  };
  let tables = 0;
  const flood = (): void => {
    while (isAdmitted(`t${tables++}`)) assert.ok(tables < 10_000, 'the budget is limited');
  };
  flood();
  assert.equal(isAdmitted('users'), false);
  nowMs += 1_000;
  flood();
  assert.equal(isAdmitted('users'), true);
});

test('an analysis that keeps failing is retried less and less often', async () => {
  let nowMs = 0;
  const attemptsMs: number[] = [];
  const borrow = async (): Promise<never> => {
    attemptsMs.push(nowMs);
    throw new Error('PostgreSQL did not answer.');
  };
  const analyses = new Analyses({ borrow } as unknown as KnownServers, () => nowMs);
  const query = { source: {} as QuerySource, text: 'SELECT * FROM users', parameters: [] };
  const catalog = { facts: {} } as Catalog;
  for (; nowMs < 50_000; nowMs += 1_000) await analyses.find(query, {} as SessionFacts, catalog);
  assert.deepEqual(attemptsMs, [0, 1_000, 3_000, 7_000, 15_000, 31_000, 47_000]);
});

test('the tracker opens no connection, and stops waiting for one', async () => {
  const time = new ManualTime();
  const connect = vi.fn(hang);
  const source = TrackedPool.of(fakePool(connect), time);
  const used = source.use(hang);
  assert.equal(source.isExhausted, true);
  time.advance(5_000);
  await assert.rejects(used, /No connection was free/);
  assert.deepEqual([source.isExhausted, connect.mock.calls], [false, []]);
});
