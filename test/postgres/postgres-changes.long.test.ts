/** Which values each kind of change in a real PostgreSQL invalidates. This tests the catalog queries and the decoder of the log. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { mutants } from '#src/postgres/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

vi.setConfig({ maxConcurrency: 4 });

const USERS = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  INSERT INTO users VALUES (1, 'Ada'), (2, 'Bob');`;
/** Returns SQL for a string that cannot be compressed, so that PostgreSQL stores it out of line if it is long enough. */
const noise = (length: number): string =>
  `(SELECT string_agg(md5(n::text), '') FROM generate_series(1, ${length / 32}) n)`;

describe('a cache that follows PostgreSQL', { ...skipFor(missingPostgres), concurrent: true }, () => {
  let postgres: TestPostgres;
  // These tests wait for the reader without reading, and it checks the schema only while a process is awake.
  beforeAll(() => mutants.staysAwake());
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  const publish = (t: TestContext, tables: string, schema: string, options?: string): Promise<Shop> =>
    Shop.create(t, postgres, `${schema}; CREATE PUBLICATION nuthatch FOR TABLE ${tables}`, options);

  test('finds a row by any spelling of its integer key', async (t) => {
    const shop = await publish(
      t,
      'big, small',
      `
      CREATE TABLE big (id bigint PRIMARY KEY);
      CREATE TABLE small (id smallint PRIMARY KEY)`,
    );
    const seven = [7, 7n, '007', '+7', ' 7\n'].map((id) => shop.watch('big', { id }));
    const zero = [0, -0, '-0', '000'].map((id) => shop.watch('big', { id }));
    const negative = [-7, '-07'].map((id) => shop.watch('small', { id }));
    const lowest = ['-9223372036854775808', -(2n ** 63n)].map((id) => shop.watch('big', { id }));
    const unsafe = shop.watch('big', { id: 2 ** 53 });
    await shop.start();
    await shop.change('INSERT INTO big VALUES (7)', [...seven, unsafe]);
    await shop.change('UPDATE big SET id = 0', [...seven, ...zero, unsafe]);
    await shop.change('INSERT INTO big VALUES (-9223372036854775808)', [...lowest, unsafe]);
    await shop.change('INSERT INTO small VALUES (7)', []);
    await shop.change('INSERT INTO small VALUES (-7)', negative);
  });

  test('finds a row by any spelling of its UUID, also in a domain', async (t) => {
    const shop = await publish(
      t,
      'tokens',
      `
      CREATE DOMAIN token AS uuid;
      CREATE TABLE tokens (id token PRIMARY KEY)`,
    );
    const id = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11';
    const bare = id.replaceAll('-', '');
    const spellings = [id, id.toUpperCase(), `{${id}}`, bare, bare.replace(/(.{4})(?!$)/g, '$1-')];
    const values = spellings.map((spelling) => shop.watch('tokens', { id: spelling }));
    await shop.start();
    await shop.change('INSERT INTO tokens VALUES (gen_random_uuid())', []);
    await shop.change(`INSERT INTO tokens VALUES ('${id}')`, values);
  });

  test('tells text keys apart, except by case and accents', async (t) => {
    const shop = await publish(t, 'words', 'CREATE TABLE words (word varchar(200) PRIMARY KEY)');
    const long = 'x'.repeat(150);
    const words = ['', 'a', 'a ', '007', '*', "it's\\\n", '\u00e9', '🐦', `${long}1`, `${long}2`];
    const values = words.map((word) => shop.watch('words', { word }));
    const [number, surrogate] = [7, '\ud800'].map((word) => shop.watch('words', { word }));
    await shop.start();
    for (const [at, word] of words.entries())
      await shop.change(`INSERT INTO words VALUES ($$${word}$$)`, [values[at]]);
    await shop.change(`INSERT INTO words VALUES ('7'), ('\ufffd')`, [number, surrogate]);
  });

  test('depends on the whole table if equal values can be spelled differently', async (t) => {
    const shop = await publish(
      t,
      'things',
      `
      CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
      CREATE TABLE things (price numeric, code char(4), day date, name text COLLATE caseless,
        PRIMARY KEY (price, code, day, name))`,
    );
    const columns = [{ price: '1.50' }, { code: 'a' }, { day: '2020-1-2' }, { name: 'ADA' }];
    const values = columns.map((column) => shop.watch('things', column));
    await shop.start();
    await shop.change(`INSERT INTO things VALUES (1.5, 'a', '2020-01-02', 'ada')`, values);
  });

  for (const encoding of ['UTF8', 'LATIN1']) {
    test(`supports quoted and non-ASCII names and other schemas, in ${encoding}`, async (t) => {
      const schema = `
        CREATE SCHEMA "Büro";
        CREATE TABLE "User" ("userId" int PRIMARY KEY);
        CREATE TABLE "user" ("userId" int PRIMARY KEY);
        CREATE TABLE "Büro"."User" ("größe in m" text PRIMARY KEY)`;
      const options = `TEMPLATE template0 ENCODING '${encoding}'`;
      const shop = await publish(t, '"User", "user", "Büro"."User"', schema, options);
      const upper = ['User', 'public.User'].map((table) => shop.watch(table, { userId: 1 }));
      const lower = shop.watch('user', { userId: 1 });
      const [office] = ['groß', 'klein'].map((size) => shop.watch('Büro.User', { 'größe in m': size }));
      await shop.start();
      await shop.change('INSERT INTO "User" VALUES (1)', upper);
      await shop.change('INSERT INTO "user" VALUES (1)', [lower]);
      await shop.change(`INSERT INTO "Büro"."User" VALUES ('groß')`, [office]);
    });
  }

  test('supports a publication with a mixed-case name', async (t) => {
    const shop = await Shop.create(t, postgres, `${USERS} CREATE PUBLICATION "My-Cache" FOR TABLE users`);
    const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
    await shop.start({ name: 'My-Cache' });
    await shop.change('DELETE FROM users WHERE id = 1', [ada]);
  });

  const identities = {
    'a composite primary key': 'ALTER TABLE orders ADD PRIMARY KEY (user_id, id) INCLUDE (note)',
    'REPLICA IDENTITY USING INDEX': `CREATE UNIQUE INDEX identity ON orders (id, user_id);
      ALTER TABLE orders REPLICA IDENTITY USING INDEX identity`,
    'REPLICA IDENTITY FULL': `CREATE INDEX ON orders (id); CREATE INDEX ON orders (user_id, lower(note));
      ALTER TABLE orders REPLICA IDENTITY FULL`,
  };
  for (const [name, identity] of Object.entries(identities)) {
    test(`invalidates both lists of a row that moves, with ${name}`, async (t) => {
      const shop = await publish(
        t,
        'orders',
        `
        CREATE TABLE orders (dropped int, note text, id int NOT NULL, twice int GENERATED ALWAYS AS (2 * id) STORED,
          user_id int NOT NULL, body text);
        ALTER TABLE orders DROP dropped;
        ${identity}`,
      );
      // Since version 18, REPLICA IDENTITY FULL requires that generated columns are published.
      const [{ isNewer }] = await shop.sql(
        `SELECT current_setting('server_version_num')::int >= 180000 AS "isNewer"`,
      );
      if (isNewer) await shop.sql('ALTER PUBLICATION nuthatch SET (publish_generated_columns = stored)');
      const [first, second] = [1, 2, 3].map((user) => shop.watch('orders', { user_id: user }));
      const [order] = [10, 11].map((id) => shop.watch('orders', { id }));
      const always = [{}, { note: 'new' }, { twice: 20 }].map((columns) => shop.watch('orders', columns));
      await shop.start();
      const insert = `INSERT INTO orders (id, user_id, body) VALUES (10, 1, ${noise(16_000)})`;
      await shop.change(insert, [first, order, ...always]);
      await shop.change(`UPDATE orders SET note = 'new'`, [first, order, ...always]);
      await shop.change(`UPDATE orders SET user_id = 2, note = 'moved'`, [first, second, order, ...always]);
      await shop.change('DELETE FROM orders', [second, order, ...always]);
    });
  }

  test('invalidates the rows whose column is null', async (t) => {
    const shop = await publish(
      t,
      'users',
      `${USERS}
      CREATE INDEX ON users (name);
      ALTER TABLE users REPLICA IDENTITY FULL`,
    );
    const [nameless, ada, bob] = [null, 'Ada', 'Bob'].map((name) => shop.watch('users', { name }));
    await shop.start();
    await shop.change('UPDATE users SET name = NULL WHERE id = 1', [nameless, ada]);
    await shop.change(`UPDATE users SET name = 'Bob' WHERE id = 1`, [nameless, bob]);
  });

  for (const identity of ['DEFAULT', 'FULL']) {
    test(`reads a key that is stored out of line, with REPLICA IDENTITY ${identity}`, async (t) => {
      const shop = await publish(
        t,
        'pages',
        `
        CREATE TABLE pages (url text PRIMARY KEY, hits int);
        ALTER TABLE pages REPLICA IDENTITY ${identity}`,
      );
      const [{ url }] = await shop.sql(`SELECT ${noise(2_560)} AS url`);
      const [page, moved] = [url, `${url}/`, 'other'].map((one) => shop.watch('pages', { url: one }));
      await shop.start();
      await shop.change(`INSERT INTO pages VALUES ('${url}', 0)`, [page]);
      const toasted = `SELECT pg_relation_size(reltoastrelid) > 0 AS "isUsed" FROM pg_class WHERE relname = 'pages'`;
      assert.deepEqual(await shop.sql(toasted), [{ isUsed: true }]);
      await shop.change('UPDATE pages SET hits = 1', [page]);
      await shop.change(`UPDATE pages SET url = url || '/'`, [page, moved]);
      await shop.change('DELETE FROM pages', [moved]);
    });
  }

  test('sees the changes that cascade to other tables', async (t) => {
    const shop = await publish(
      t,
      'users, orders',
      `${USERS}
      CREATE TABLE orders (id int PRIMARY KEY, user_id int REFERENCES users ON DELETE CASCADE ON UPDATE CASCADE);
      INSERT INTO orders VALUES (1, 1), (2, 2)`,
    );
    const [first, second] = [1, 2].map((id) => shop.watch('orders', { id }));
    await shop.start();
    await shop.change('UPDATE users SET id = 3 WHERE id = 1', [first]);
    await shop.change('DELETE FROM users WHERE id = 2', [second]);
    await shop.change('TRUNCATE users CASCADE', [first, second]);
  });

  test('invalidates what a transaction commits, and only then', async (t) => {
    const shop = await publish(t, 'users', USERS);
    const [ada, bob] = [1, 2].map((id) => shop.watch('users', { id }));
    const rename = (id: number): string => `UPDATE users SET name = name || '!' WHERE id = ${id}`;
    await shop.start();
    await shop.change(`BEGIN; ${rename(1)}; ROLLBACK`, []);
    await shop.change(
      `BEGIN; SAVEPOINT a; ${rename(1)}; ROLLBACK TO a; SAVEPOINT b; ${rename(2)}; RELEASE b; COMMIT`,
      [bob],
    );
    await shop.change(`BEGIN; ${rename(1)}; PREPARE TRANSACTION 'kept'`, []);
    await shop.change(`BEGIN; ${rename(2)}; PREPARE TRANSACTION 'undone'`, []);
    await shop.change(`COMMIT PREPARED 'kept'`, [ada]);
    await shop.change(`ROLLBACK PREPARED 'undone'`, []);
    for (let round = 0; round < 10; round++)
      await shop.change(`SET LOCAL synchronous_commit = off; ${rename(1)}`, [ada]);
  });

  test("ignores other programs' messages, and sees rows that replication has applied", async (t) => {
    const shop = await publish(t, 'users', USERS);
    const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
    await shop.start();
    const emit = (isTransactional: boolean, content: string): string =>
      `SELECT pg_logical_emit_message(${isTransactional}, 'other', ${content})`;
    await shop.change(`${emit(false, `''`)}; ${emit(true, noise(320_000))}`, []);
    await shop.sql(`SELECT pg_replication_origin_create('upstream')`);
    await shop.sql(`SELECT pg_replication_origin_session_setup('upstream')`);
    await shop.change('DELETE FROM users WHERE id = 1', [ada]);
  });

  test('resets only the table in which a transaction changes very many rows', async (t) => {
    const shop = await publish(t, 'users, events', `${USERS} CREATE TABLE events (id int PRIMARY KEY)`);
    const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
    const events = [0, 1, 12_000].map((id) => shop.watch('events', { id }));
    await shop.start();
    const text = 'DELETE FROM users WHERE id = 1; INSERT INTO events SELECT generate_series(1, 12000)';
    await shop.change(text, [ada, ...events]);
  });

  test('reads a large transaction in parts while it runs, and invalidates its rows at its commit', async (t) => {
    const shop = await publish(
      t,
      'users, teams',
      `${USERS} CREATE TABLE teams (name text, id int PRIMARY KEY); CREATE TABLE logs (line text)`,
    );
    const [ada, bob, eve] = [1, 2, 3].map((id) => shop.watch('users', { id }));
    const [red, blue] = [1, 2].map((id) => shop.watch('teams', { id }));
    const fill = `INSERT INTO logs SELECT repeat('x', 1000) FROM generate_series(1, 5000)`;
    const streamed = `SELECT FROM pg_stat_replication_slots JOIN pg_replication_slots USING (slot_name)
      WHERE database = current_database() AND stream_count > 0`;
    await shop.start();
    const commit = await shop.begin(
      `DELETE FROM users WHERE id = 1; ${fill}; SAVEPOINT a; ${fill}; ROLLBACK TO a; INSERT INTO teams VALUES ('red', 1); ${fill}`,
    );
    await shop.change('DELETE FROM users WHERE id = 2', [bob]);
    await eventually(async () => (await shop.sql(streamed)).length > 0, 'PostgreSQL has sent a part');
    await commit();
    await shop.change('SELECT', [ada, red]);

    // Other transactions must not be read with the definitions of one that is not committed.
    await shop.sql(`BEGIN; ALTER TABLE teams DROP name; INSERT INTO teams VALUES (2); ${fill}`);
    await shop.followed.caughtUp();
    await shop.change('ROLLBACK', []);
    await shop.change(`INSERT INTO teams VALUES ('blue', 2)`, [blue]);
    await shop.begin(`ALTER PUBLICATION nuthatch DROP TABLE users; INSERT INTO users VALUES (4); ${fill}`);
    await shop.change('INSERT INTO users VALUES (3)', [eve]);
  });

  for (const viaRoot of [false, true]) {
    test(`follows partitions, with publish_via_partition_root = ${viaRoot}`, async (t) => {
      const shop = await publish(
        t,
        `events WITH (publish_via_partition_root = ${viaRoot})`,
        `
        CREATE TABLE events (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
        CREATE TABLE low PARTITION OF events FOR VALUES FROM (0) TO (10);
        CREATE TABLE middle PARTITION OF events FOR VALUES FROM (10) TO (20) PARTITION BY RANGE (id);
        CREATE TABLE nested PARTITION OF middle DEFAULT;
        CREATE TABLE high (note text, id int PRIMARY KEY);
        INSERT INTO high VALUES ('the columns are in another order', 21)`,
      );
      const [low, middle, high] = [1, 11, 21].map((id) => shop.watch('events', { id }));
      await shop.start();
      await shop.change('INSERT INTO low VALUES (1)', [low]);
      await shop.change('UPDATE events SET id = 11', [low, middle]);
      await shop.migrate('ALTER TABLE events ATTACH PARTITION high FOR VALUES FROM (20) TO (30)');
      await shop.change(`UPDATE high SET note = 'attached'`, [high]);
      await shop.change('UPDATE events SET id = 1 WHERE id = 21', [low, high]);
      await shop.migrate('TRUNCATE nested');
      await shop.migrate('ALTER TABLE events DETACH PARTITION low');
      await shop.change(`UPDATE low SET note = 'detached'`, []);
      await shop.change('INSERT INTO events VALUES (21)', [high]);
      await shop.migrate('DROP TABLE high');
    });
  }

  test('notices the changes of columns, which leave no rows in the log', async (t) => {
    const shop = await publish(t, 'users', USERS);
    const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
    await shop.start();
    await shop.migrate('ALTER TABLE users ADD age int DEFAULT 30');
    await shop.migrate('ALTER TABLE users ALTER name TYPE text USING upper(name)');
    await shop.migrate('ALTER TABLE users RENAME name TO nickname');
    await shop.migrate('ALTER TABLE users DROP age; ALTER TABLE users ADD age int DEFAULT 31');
    await shop.migrate('ALTER TABLE users ALTER id TYPE text');
    await shop.change(`DELETE FROM users WHERE id = '1'`, [ada]);
  });

  test('keeps its values through maintenance that changes no rows', async (t) => {
    const shop = await publish(t, 'users', USERS);
    const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
    await shop.start();
    const statements = ['VACUUM (FREEZE, ANALYZE)', 'CREATE INDEX ON users (name)', 'REINDEX TABLE users'];
    for (const text of statements) await shop.sql(text);
    // The first change after a migration makes the reader compare the catalog.
    await shop.change('CREATE TABLE other (id int); DELETE FROM users WHERE id = 1', [ada]);
  });

  test('follows a name to the table that has it now', async (t) => {
    const shop = await publish(
      t,
      'users, drafts',
      `${USERS}
      CREATE TABLE drafts (LIKE users INCLUDING ALL);
      INSERT INTO drafts VALUES (1, 'Cy'), (2, 'Di')`,
    );
    const [user] = [1, 2].map((id) => shop.watch('users', { id }));
    const draft = shop.watch('drafts', { id: 1 });
    await shop.start();
    await shop.migrate(`
      ALTER TABLE users RENAME TO old; ALTER TABLE drafts RENAME TO users; ALTER TABLE old RENAME TO drafts`);
    await shop.change(`UPDATE users SET name = 'Eve' WHERE id = 1`, [user]);
    await shop.change(`UPDATE drafts SET name = 'Fay' WHERE id = 1`, [draft]);
    await shop.migrate(`DROP TABLE users; ${USERS} ALTER PUBLICATION nuthatch ADD TABLE users`);
    await shop.change('DELETE FROM users WHERE id = 1', [user]);
  });

  test('does not rely on a new table until the transactions from before its publication have ended', async (t) => {
    const shop = await publish(t, 'other', `${USERS} CREATE TABLE other (id int PRIMARY KEY)`);
    const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
    await shop.follow().ready();
    const commit = await shop.begin(`UPDATE users SET name = 'Cy' WHERE id = 1`);
    await shop.sql('ALTER PUBLICATION nuthatch ADD TABLE users');
    await shop.problem(/^public\.users has just been published\. .* pg_stat_activity/);
    await shop.read();
    await commit();
    await shop.followed.caughtUp();
    assert.deepEqual((await shop.read()).stale, []);
    await shop.untilCached();
    await shop.change('DELETE FROM users WHERE id = 1', [ada]);
  });

  const gaps = {
    'the publication is dropped': [
      'DROP PUBLICATION nuthatch',
      'CREATE PUBLICATION nuthatch FOR TABLE users',
    ],
    'the table is not published': ['DROP', 'ADD'].map(
      (verb) => `ALTER PUBLICATION nuthatch ${verb} TABLE users`,
    ),
    'updates are not published': ['insert', 'insert, update, delete, truncate'].map(
      (kinds) => `ALTER PUBLICATION nuthatch SET (publish = '${kinds}')`,
    ),
  };
  for (const [name, [interrupt, resume]] of Object.entries(gaps)) {
    test(`does not lose a change that is made in a moment in which ${name}`, async (t) => {
      const shop = await publish(t, 'users', USERS);
      const [, bob] = [1, 2].map((id) => shop.watch('users', { id }));
      await shop.start();
      await shop.migrate(
        `${interrupt}; COMMIT; UPDATE users SET name = 'Cy' WHERE id = 1; COMMIT; ${resume}`,
      );
      await shop.change('DELETE FROM users WHERE id = 2', [bob]);
    });
  }
});
