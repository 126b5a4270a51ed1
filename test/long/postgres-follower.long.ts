/** What `caughtUp()` and `ready()` promise on a real PostgreSQL, and what a process leaves open there. */
import { after, before, describe, test } from 'node:test';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { Shop, startServer } from '../postgres/shop.js';

const USERS = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  INSERT INTO users VALUES (1, 'Ada'), (2, 'Bob');
  CREATE PUBLICATION nuthatch FOR TABLE users WITH (publish_via_partition_root = true);`;

describe('a follower of PostgreSQL', { skip: missingPostgres, concurrency: true }, () => {
  let postgres: TestPostgres;
  before(async () => {
    postgres = await startServer();
  });
  after(() => postgres.stop());

  test('caughtUp covers the changes that leave no trace in the log', async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      `${USERS}
      CREATE SCHEMA shop;
      CREATE TABLE shop.events (id int PRIMARY KEY) PARTITION BY RANGE (id);
      CREATE TABLE low PARTITION OF shop.events FOR VALUES FROM (0) TO (10);
      CREATE TABLE high (LIKE shop.events INCLUDING ALL);
      INSERT INTO low VALUES (1);
      INSERT INTO high VALUES (11);
      ALTER PUBLICATION nuthatch ADD TABLE shop.events`,
    );
    const [users, events] = [shop.watch('users', { id: 1 }), shop.watch('shop.events')];
    await shop.start();
    for (const [text, invalidated] of [
      ['TRUNCATE low', events],
      ['ALTER TABLE shop.events ATTACH PARTITION high FOR VALUES FROM (10) TO (20)', events],
      ['ALTER TABLE shop.events DETACH PARTITION high', events],
      ['ALTER TABLE users ADD age int DEFAULT 30', users],
      ['ALTER TABLE users RENAME age TO years', users],
      ['ALTER TABLE users ALTER name TYPE text USING upper(name)', users],
      ['ALTER TABLE users DROP years', users],
      [`ALTER PUBLICATION nuthatch DROP TABLE users; UPDATE users SET name = 'Eve'`, users],
    ] as const) {
      await shop.untilCached();
      await shop.change(text, [invalidated]);
    }
  });
});
