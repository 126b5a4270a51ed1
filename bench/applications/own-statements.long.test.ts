/** Compares the statistics of nuthatch/postgres with the statements on its sockets. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { createCache } from 'nuthatch';
import { followPostgres } from 'nuthatch/postgres';
import pg from 'pg';
import { test } from 'vitest';
import { becomesTrue, eventually } from '#test/harness/eventually.js';
import { missingPostgres } from '#test/harness/postgres.js';
import { skipFor } from '#test/harness/skip.js';
import { Shop, startServer } from '#test/postgres/shop.js';
import { recordStatements } from './wire.js';

const SCHEMA = `
  CREATE TABLE teams (id int PRIMARY KEY, name text);
  CREATE TABLE users (id int PRIMARY KEY, team_id int REFERENCES teams);
  INSERT INTO teams VALUES (1, 'a'); INSERT INTO users VALUES (1, 1);
  CREATE PUBLICATION nuthatch FOR TABLE teams, users`;
const TEAM = 'SELECT name FROM teams JOIN users ON teams.id = team_id WHERE users.id = $1';

test(
  'the net saving is the number of statements that PostgreSQL is spared',
  skipFor(missingPostgres),
  async (t) => {
    const postgres = await startServer();
    t.onTestFinished(() => postgres.stop());
    const shop = await Shop.create(t, postgres, SCHEMA);
    const { connect } = Socket.prototype;
    t.onTestFinished(() => void Object.assign(Socket.prototype, { connect }));
    const take = recordStatements(postgres.server.port);
    await using cache = createCache({ memory: { maxBytes: '8mb' } });
    const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m', verify: 0.2 });
    const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop'), max: 1 }), { cache: true });
    t.onTestFinished(() => pool.end());
    await followed.ready();
    const counts = () => followed.stats().cachedQueries ?? assert.fail();

    let given = 0;
    const send = (text: string, values?: unknown[]) => {
      given++;
      return pool.query(text, values);
    };
    await eventually(async () => {
      for (let reads = 0; reads < 20; reads++) await send(TEAM, [1]);
      for (const text of ['SELECT now()', 'BEGIN', "UPDATE teams SET name = name || 'a'", 'COMMIT'])
        await send(text);
      return counts().served >= 50 && Number(followed.stats().verified?.checked) > 0;
    });

    // The two differ while a statement of the library is in flight.
    let received = 0;
    const agrees = (): boolean => {
      received += take().length;
      return counts().netSaved === given - received;
    };
    assert.ok(
      await becomesTrue(agrees, { timeoutMs: 20_000 }),
      `${counts().netSaved} is not ${given} - ${received}.`,
    );
    const { served, missed, passed, others = 0 } = counts();
    assert.equal(served + missed + passed + others, given);
  },
);
