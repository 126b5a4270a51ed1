/**
 * The mistakes in tables and in `dependsOn`, on a real PostgreSQL. Each test follows the advice of a message, and checks that
 * reads are correct before and afterwards, and that the application can still write.
 */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { foldCase } from '#src/postgres/catalog/tags.pure.js';
import { followPostgres } from '#src/postgres/index.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { firstRead, fix, statementsOf, untilFixed } from './advice.js';
import { Shop, startServer } from './shop.js';

vi.setConfig({ maxConcurrency: 4 });

const TABLES = `
  CREATE TABLE users (id int PRIMARY KEY, name text NOT NULL, visits int DEFAULT 0);
  CREATE TABLE orders (id int PRIMARY KEY, user_id int NOT NULL, coupon text);
  INSERT INTO users VALUES (1, 'Ada'), (2, 'Bob');
  INSERT INTO orders VALUES (1, 1, 'a'), (2, 2, 'b');
  CREATE PUBLICATION nuthatch FOR TABLE users, orders;`;
const VISIT = 'UPDATE users SET visits = visits + 1 WHERE id = 1';
const events = (id: string): string => `
  CREATE TABLE events (id ${id}, kind int) PARTITION BY HASH (id);
  CREATE TABLE events0 PARTITION OF events FOR VALUES WITH (MODULUS 1, REMAINDER 0);
  INSERT INTO events VALUES (1, 1);`;

describe('the advice of nuthatch/postgres', { ...skipFor(missingPostgres), concurrent: true }, () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  const create = (t: TestContext, schema = ''): Promise<Shop> => Shop.create(t, postgres, TABLES + schema);

  const tables: Record<string, [schema: string, message: RegExp]> = {
    'an unpublished table without a primary key': [
      'CREATE TABLE "Log" AS SELECT 1 AS line',
      /^The table public\."Log" is not published\. Without a replica identity/,
    ],
    'an unlogged table': [
      'CREATE UNLOGGED TABLE "Log" (line int PRIMARY KEY); INSERT INTO "Log" VALUES (1)',
      /^The table public\."Log" is not published\. It is unlogged/,
    ],
    'a published table whose primary key is deferrable': [
      `CREATE TABLE "Log" (line int PRIMARY KEY DEFERRABLE); INSERT INTO "Log" VALUES (1);
      ALTER PUBLICATION nuthatch ADD TABLE "Log"`,
      /^The table public\."Log" is published without a replica identity/,
    ],
  };
  for (const [name, [schema, pattern]] of Object.entries(tables)) {
    test(name, async (t) => {
      const shop = await create(t, schema);
      const log = shop.watch('Log');
      await fix(shop, await firstRead(shop, pattern));
      await untilFixed(shop);
      await shop.change('UPDATE "Log" SET line = 2', [log]);
    });
  }

  test('a table with a primary key whose identity index has been dropped', async (t) => {
    const shop = await create(
      t,
      `CREATE UNIQUE INDEX identity ON users (id, name);
      ALTER TABLE users REPLICA IDENTITY USING INDEX identity;
      DROP INDEX identity`,
    );
    const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
    const message = await firstRead(shop, /is published without a replica identity/);
    await assert.rejects(shop.sql(VISIT), /replica identity/);
    const [withKey] = statementsOf(message);
    assert.match(withKey, /DEFAULT/);
    await shop.sql(withKey);
    await untilFixed(shop);
    await shop.change(VISIT, [ada]);
  });

  test('an unpublished table whose partitions have no primary key', async (t) => {
    const shop = await create(t, events('int'));
    const all = shop.watch('events');
    await fixPartitioned(shop, await firstRead(shop, /^The table public\.events is not published\. /));
    await untilFixed(shop);
    await shop.change('UPDATE events SET kind = 2', [all]);
  });

  test('a table whose primary key is generated', async (t) => {
    const shop = await create(
      t,
      `CREATE TABLE codes (id int NOT NULL, code int GENERATED ALWAYS AS (2 * id) STORED PRIMARY KEY);
      INSERT INTO codes VALUES (1)`,
    );
    const all = shop.watch('codes');
    const message = await firstRead(shop, /^The table public\.codes is not published\. /);
    // Since version 18, PostgreSQL rejects the updates of such a table once it is published.
    if (message.includes('nor generated'))
      await shop.sql('ALTER TABLE codes DROP CONSTRAINT codes_pkey, ADD PRIMARY KEY (id)');
    await fix(shop, message);
    await untilFixed(shop);
    await shop.change('UPDATE codes SET id = 2', [all]);
  });

  test('tables that publishing would not help get no SQL', async (t) => {
    const shop = await create(
      t,
      `CREATE TABLE animals (id int PRIMARY KEY);
      CREATE TABLE birds () INHERITS (animals);
      CREATE TABLE plants (id int PRIMARY KEY);
      ALTER PUBLICATION nuthatch ADD TABLE plants;
      CREATE TABLE trees () INHERITS (plants);
      ${events('int PRIMARY KEY')} ALTER TABLE events0 SET UNLOGGED;
      CREATE SCHEMA _timescaledb_internal CREATE TABLE chunk (id int PRIMARY KEY);
      ALTER PUBLICATION nuthatch ADD TABLE _timescaledb_internal.chunk;
      CREATE FOREIGN DATA WRAPPER nothing; CREATE SERVER nowhere FOREIGN DATA WRAPPER nothing;
      CREATE FOREIGN TABLE remote (id int) SERVER nowhere`,
    );
    const names = ['animals', 'plants', 'events', '_timescaledb_internal.chunk', 'remote'];
    const values = names.map((name) => shop.watch(name, {}, name === 'remote' ? 'SELECT 1' : undefined));
    await firstRead(shop, /^The table public\.remote cannot be followed, because it is a foreign table/);
    for (const name of names) {
      const message = await shop.problem(new RegExp(`^The table (public\\.)?${name} cannot be followed`));
      assert.doesNotMatch(message, /ALTER|CREATE/);
    }
    await shop.change(
      'INSERT INTO birds VALUES (1); INSERT INTO trees VALUES (1); DELETE FROM events',
      values,
    );
  });

  // Neither Citus nor TimescaleDB is installed, so these statements imitate what they do to the catalog.
  const distribute = (table: string): string => `
    INSERT INTO pg_extension VALUES (99999, 'citus', 10, 11, false, '13.0');
    INSERT INTO pg_depend VALUES ('pg_class'::regclass, '${table}'::regclass, 0, 'pg_extension'::regclass, 99999, 0, 'n')`;
  const columnar = 'CREATE ACCESS METHOD columnar TYPE TABLE HANDLER heap_tableam_handler;';
  const leavingTheLog: Record<string, [table: string, statements: string, reason: string]> = {
    'a table that Citus distributes': ['orders', distribute('orders'), 'Citus'],
    'a partitioned table that Citus distributes': ['events', distribute('events'), 'Citus'],
    'a columnar table': ['orders', `${columnar} ALTER TABLE orders SET ACCESS METHOD columnar`, 'its access'],
    'a columnar partition': ['events', `${columnar} ALTER TABLE events0 SET ACCESS METHOD columnar`, 'other'],
    'a hypertable with its first chunk': ['orders', 'CREATE TABLE chunk () INHERITS (orders)', 'other'],
  };
  for (const [name, [table, statements, reason]] of Object.entries(leavingTheLog))
    test(`${name} is no longer followed`, async (t) => {
      const shop = await create(
        t,
        `${events('int PRIMARY KEY')} ALTER PUBLICATION nuthatch ADD TABLE events`,
      );
      const [value] = [table, 'users'].map((one) => shop.watch(one, { id: 1 }));
      await shop.start();
      await shop.change(statements, [value]);
      await shop.change('SELECT', [value]);
      await shop.problem(
        new RegExp(`^The table public.${table} cannot be followed, because ${reason}.* maxAge`),
      );
      const read = (result: string) => shop.followed.getOrLoad('aged', () => result, { maxAge: '1h' });
      await read('first');
      await shop.followed.caughtUp();
      assert.equal(await read('second'), 'first');
    });

  const columns: Record<
    string,
    [schema: string, column: string, values: (string | number)[], message: RegExp]
  > = {
    'a column whose old value is not in the log': [
      'ALTER TABLE orders ADD FOREIGN KEY (user_id) REFERENCES users; INSERT INTO users VALUES (3, 3)',
      'user_id',
      [1, 2, 3],
      /^Every update and delete in .* lacks the old value .* equality, run ALTER TABLE public.orders REPLICA IDENTITY FULL/,
    ],
    'a column that also has no index': [
      '',
      'coupon',
      ['a', 'b', 'c'],
      /has no index.* CREATE INDEX .* IDENTITY FULL/,
    ],
    'a column without an index under REPLICA IDENTITY FULL': [
      'ALTER TABLE orders REPLICA IDENTITY FULL',
      'user_id',
      [1, 2, 3],
      /public\.orders .* user_id, because that column has no index\. /,
    ],
  };
  for (const [name, [schema, column, values, pattern]] of Object.entries(columns)) {
    test(name, async (t) => {
      const shop = await create(t, schema);
      const lists = values.map((value) => shop.watch('orders', { [column]: value }));
      const moveTo = (at: number): string => `UPDATE orders SET ${column} = '${values[at]}' WHERE id = 1`;
      const message = await firstRead(shop, pattern);
      await shop.change(moveTo(1), lists);
      for (const statement of statementsOf(message)) {
        if (statement.startsWith('CREATE')) await assertLetsWritesPass(postgres, shop, statement);
        else await shop.sql(statement);
      }
      await untilFixed(shop);
      await shop.change(moveTo(2), lists.slice(1));
    });
  }

  test('a column of a partitioned table', async (t) => {
    const shop = await create(t, `${events('int PRIMARY KEY')} ALTER PUBLICATION nuthatch ADD TABLE events`);
    const [first, second] = [1, 2, 3].map((kind) => shop.watch('events', { kind }));
    await fixPartitioned(shop, await firstRead(shop, /has no index.* CONCURRENTLY on each partition/));
    await untilFixed(shop);
    await shop.change('UPDATE events SET kind = 2', [first, second]);
  });

  test('a partitioned table without partitions', async (t) => {
    const shop = await create(
      t,
      `${events('int PRIMARY KEY')} DROP TABLE events0; ALTER PUBLICATION nuthatch ADD TABLE events`,
    );
    const [first] = [1, 2].map((id) => shop.watch('events', { id }));
    await firstRead(shop, /because the table has no partitions yet\.$/);
    await shop.migrate('CREATE TABLE events0 PARTITION OF events FOR VALUES WITH (MODULUS 1, REMAINDER 0)');
    await untilFixed(shop);
    await shop.change('INSERT INTO events VALUES (1)', [first]);
  });

  test('a nullable column of a table with a generated column', async (t) => {
    const shop = await create(t, 'ALTER TABLE orders ADD twice int GENERATED ALWAYS AS (2 * id) STORED');
    const [first] = ['a', 'b'].map((coupon) => shop.watch('orders', { coupon }));
    const message = await firstRead(shop, /has no index/);
    // Since version 18, a full identity would make the updates fail.
    if (!message.includes('make it NOT NULL, and include it in a unique index')) await fix(shop, message);
    else
      await shop.sql(`ALTER TABLE orders ALTER coupon SET NOT NULL;
        CREATE UNIQUE INDEX identity ON orders (id, coupon);
        ALTER TABLE orders REPLICA IDENTITY USING INDEX identity`);
    await untilFixed(shop);
    await shop.change('DELETE FROM orders WHERE id = 1', [first]);
  });

  test('a column that is compared without regard to case', async (t) => {
    const shop = await create(t, 'CREATE UNIQUE INDEX ON users (lower(name))');
    const find = (name: string, condition: string) =>
      shop.watch('users', { name }, `SELECT * FROM users WHERE ${condition.replace('$1', `'${name}'`)}`);
    const adas = [
      find('ada', 'lower(name) = $1'),
      find('ADA', 'upper(name) = $1'),
      find('aDa', 'lower(name) = lower($1)'),
      find('adA', 'name ILIKE $1'),
      find('Ada', 'name = $1'),
    ];
    const bob = find('bob', 'lower(name) = $1');
    const message = await firstRead(shop, /with or without regard to case/);
    await shop.change(VISIT, [...adas, bob]);
    await fix(shop, message);
    await untilFixed(shop);
    await shop.change(VISIT, adas);
  });

  test('case is ignored as in every locale of PostgreSQL', async () => {
    const forms = ['und', 'tr', 'lt', 'el'].flatMap((locale) =>
      ['lower', 'upper'].map((name) => `${name}(letter COLLATE "${locale}-x-icu") COLLATE "C"`),
    );
    const rows = await postgres.sql(`
      SELECT ARRAY[letter, ${forms}] AS forms FROM generate_series(1, x'1ffff'::int) code,
        chr(CASE WHEN code NOT BETWEEN x'd800'::int AND x'dfff'::int THEN code END) letter
      WHERE lower(letter COLLATE "und-x-icu") <> upper(letter COLLATE "und-x-icu")`);
    assert.ok(rows.length > 2_000);
    const differing = rows
      .map((row) => row['forms'] as string[])
      // PostgreSQL may have a newer version of Unicode than Node.js.
      .filter((forms) => !/\p{Unassigned}/u.test(forms.join('')))
      .filter((forms) => new Set(forms.map(foldCase)).size > 1);
    assert.deepEqual(differing, []);
  });

  type Dependency = [table: string, columns: Record<string, string | number | Date>];
  const names: Record<string, [query: string, wrong: Dependency, message: RegExp, advised: Dependency]> = {
    'a misspelled table': [
      'SELECT * FROM users WHERE id = 1',
      ['user', { id: 1 }],
      /the table 'user', which does not exist\. Did you mean 'users'\?/,
      ['users', { id: 1 }],
    ],
    'a table without its schema': [
      'TABLE billing.invoices',
      ['invoices', {}],
      /the table 'invoices', which does not exist\. Did you mean 'billing\.invoices'\?/,
      ['billing.invoices', {}],
    ],
    'a misspelled column': [
      'SELECT * FROM users WHERE id = 1',
      ['users', { Id: 1 }],
      /the column 'Id', which the table public\.users does not have\. Did you mean 'id'\?/,
      ['users', { id: 1 }],
    ],
    'a view': [
      'TABLE visits',
      ['visits', {}],
      /public\.visits, which is a view\. Name the tables that it reads instead\./,
      ['users', {}],
    ],
    'a partition': [
      'TABLE events0',
      ['events0', {}],
      /public\.events0, which is a partition\. Name and publish public\.events instead\./,
      ['events', {}],
    ],
    'a column of an unsuitable type': [
      'SELECT * FROM billing.invoices WHERE id = 1 AND total = 1.5',
      ['billing.invoices', { total: '1.50' }],
      /has the type numeric\. If the query also compares a plain column .* name that one\./,
      ['billing.invoices', { id: 1 }],
    ],
    'a large integer as a number': [
      'SELECT * FROM billing.invoices WHERE id = 9007199254740993',
      ['billing.invoices', { id: 2 ** 53 }],
      /not a safe integer .* as a string or a bigint\./,
      ['billing.invoices', { id: '9007199254740993' }],
    ],
    'a column that is compared with a range': [
      'SELECT * FROM orders WHERE user_id > 0 ORDER BY id',
      ['orders', { user_id: 0 }],
      /If the query uses a range, a pattern or an expression, write true for the table\./,
      ['orders', {}],
    ],
  };
  test('names and values in dependsOn that cannot be used', async (t) => {
    const shop = await create(
      t,
      `CREATE VIEW visits AS SELECT sum(visits) FROM users;
      CREATE SCHEMA billing;
      CREATE TABLE billing.invoices (id bigint PRIMARY KEY, total numeric, reminders int);
      INSERT INTO billing.invoices VALUES (1, 1.5, 0), (9007199254740993, 2, 0);
      ${events('int PRIMARY KEY')}
      ALTER PUBLICATION nuthatch ADD TABLE billing.invoices, events`,
    );
    const change = `${VISIT}; UPDATE billing.invoices SET reminders = reminders + 1;
      UPDATE events SET kind = kind + 1; UPDATE orders SET coupon = coupon || '!'`;
    const mistakes = Object.values(names);
    const wrong = mistakes.map(([query, dependency]) => shop.watch(...dependency, query));
    await shop.follow().ready();
    await shop.read();
    for (const [, , pattern] of mistakes) await shop.problem(pattern);
    await shop.change(change, wrong);
    await shop.stop();
    const advised = mistakes.map(([query, , , dependency]) => shop.watch(...dependency, query));
    shop.follow();
    await untilFixed(shop);
    await shop.change(change, advised);
  });

  test('a materialized view, also behind a view', async (t) => {
    const shop = await create(
      t,
      `CREATE MATERIALIZED VIEW totals AS SELECT sum(visits)::int FROM users;
      CREATE VIEW report AS TABLE totals`,
    );
    const values = [shop.watch('report'), shop.watch('totals', {}, 'TABLE report'), shop.watch('totals')];
    await firstRead(
      shop,
      /report, which is a view\. .* If it reads a materialized view, name that, and not the tables/,
    );
    await shop.problem(
      /totals, which is a materialized view\. .* Do not name its tables .* deleteByTag after each refresh/,
    );
    await shop.change(VISIT, values);
    await shop.change('REFRESH MATERIALIZED VIEW totals', values);

    const cache = createCache({ memory: { maxBytes: '1mb' }, ttl: '1h' });
    t.onTestFinished(() => cache.close());
    const read = () => cache.getOrLoad('totals', () => shop.sql('TABLE totals'), { tags: ['totals'] });
    await shop.sql(VISIT);
    assert.deepEqual(await read(), [{ sum: 1 }]);
    await shop.sql('REFRESH MATERIALIZED VIEW totals');
    await cache.deleteByTag('totals');
    assert.deepEqual(await read(), [{ sum: 2 }]);
  });

  test('several databases in one cache', async (t) => {
    const shops = [await create(t), await create(t, 'ALTER PUBLICATION nuthatch RENAME TO second')];
    const cache = createCache({ memory: { maxBytes: '1mb' }, ttl: '1h' });
    t.onTestFinished(() => cache.close());
    const followers = ['nuthatch', 'second'].map((name, at) =>
      followPostgres(cache, { url: shops[at].url(), name, maxLag: '1m' }),
    );
    await Promise.all(followers.map((followed) => followed.ready()));
    const query = async (at: number): Promise<number> =>
      (await shops[at].sql('SELECT visits FROM users WHERE id = 1'))[0]['visits'];
    const read = (at: number): Promise<number> =>
      followers[at].getOrLoad('visits', () => query(at), { dependsOn: { users: { id: 1 } } });
    const nested = (): Promise<number[]> =>
      followers[0].getOrLoad('both', () => Promise.all([0, 1].map(read)));
    const advised = (): Promise<number[]> => Promise.all([0, 1].map(read));
    for (const readBoth of [nested, advised])
      for (const at of [0, 1]) {
        await readBoth();
        await shops[at].sql(VISIT);
        await followers[at].caughtUp();
        assert.deepEqual(await readBoth(), await Promise.all([0, 1].map(query)));
      }
    await shops[0].problem(/combine the values of several databases outside of loaders/, followers[0]);
  });

  test('a read without dependencies', async (t) => {
    const shop = await create(t);
    await shop.start();
    const query = () => shop.sql('SELECT visits FROM users WHERE id = 1');
    const assertSeesVisit = async (read: () => Promise<unknown>): Promise<void> => {
      await read();
      await shop.change(VISIT, []);
      assert.deepEqual(await read(), await query());
    };
    await assertSeesVisit(() => shop.followed.getOrLoad('visits', query));
    await shop.problem(/^A followed read has no dependencies.* followed\.track.* pass the dependsOn option/);
    await assertSeesVisit(() =>
      shop.followed.getOrLoad('visits', query, { dependsOn: { users: { id: 1 } } }),
    );
  });
});

/** Follows advice for the table `events`, which asks to repeat some statements for each partition. */
async function fixPartitioned(shop: Shop, message: string): Promise<void> {
  for (const statement of statementsOf(message)) {
    const forPartition = statement.replace('public.events', 'events0');
    if (statement.startsWith('CREATE INDEX'))
      await shop.sql(forPartition.replace('INDEX', 'INDEX CONCURRENTLY'));
    if (statement.startsWith('ALTER TABLE') && message.includes('Do the same for each partition'))
      await shop.sql(forPartition);
    await shop.sql(statement);
  }
}

/** Creates an index on `orders`, and asserts that a write does not wait for it. An open transaction prolongs the build. */
async function assertLetsWritesPass(postgres: TestPostgres, shop: Shop, statement: string): Promise<void> {
  const commit = await shop.begin('LOCK orders IN ROW EXCLUSIVE MODE');
  const built = shop.sql(statement);
  const waiting = `SELECT FROM pg_stat_activity WHERE datname = '${shop.database}' AND wait_event_type = 'Lock'`;
  try {
    await eventually(async () => (await postgres.sql(waiting)).length > 0, 'the build has started');
    await postgres.sql('BEGIN; LOCK orders IN ROW EXCLUSIVE MODE NOWAIT; COMMIT', shop.url('shop'));
  } finally {
    await commit();
    await built;
  }
}
