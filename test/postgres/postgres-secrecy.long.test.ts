/** Records every byte that two processes send to the cache server, and searches that for what the database holds. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { inflateSync } from 'node:zlib';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { createCache } from '#layers/client';
import { followPostgres } from '#src/postgres/index.js';
import { setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { cachedNames } from './cached-names.js';
import { Shop, startServer } from './shop.js';

const [EMAIL, TOKEN, NEW_TOKEN, LITERAL, IN_SOURCE] = ['email', 'token', 'renewed', 'literal', 'source'].map(
  (kind) => `hidden-${kind}`,
);
const SCHEMA = `
  CREATE TABLE users (email text PRIMARY KEY, name text);
  CREATE INDEX ON users (name);
  INSERT INTO users VALUES ('${EMAIL}', '${TOKEN}');
  CREATE FUNCTION api_key() RETURNS text LANGUAGE sql AS $$ SELECT '${IN_SOURCE}' $$;
  CREATE PUBLICATION nuthatch FOR TABLE users`;
const USER = `SELECT name FROM users WHERE email = $1 AND name <> '${LITERAL}' /* ${LITERAL} */`;

describe('the cache server', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  let server: TestServer;
  beforeAll(async () => {
    [postgres, server] = await Promise.all([startServer(), startNuthatch()]);
    return setWriteWait();
  });
  afterAll(() => Promise.all([postgres.stop(), server.stop()]));

  async function open(t: TestContext) {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const streams: Buffer[][] = [];
    const recorder = createServer((socket) => {
      const [chunks, upstream] = [[] as Buffer[], connect(server.port, '127.0.0.1')];
      streams.push(chunks);
      socket
        .on('data', (chunk: Buffer) => chunks.push(chunk))
        .pipe(upstream)
        .pipe(socket);
      const close = (): void => void [socket, upstream].map((end) => end.destroy());
      for (const end of [socket, upstream]) end.on('error', close).on('close', close);
    }).listen(0, '127.0.0.1');
    await once(recorder, 'listening');
    t.onTestFinished(() => void recorder.close());
    const url = `redis://127.0.0.1:${(recorder.address() as AddressInfo).port}`;
    return {
      sent: () => streams.map((chunks) => Buffer.concat(chunks).toString('latin1')).join('\n'),
      async start() {
        const cache = createCache({ url, prefix: `${shop.database}:`, ttl: '1h', deadline: '10s' });
        const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
        const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop') }), { cache: true });
        t.onTestFinished(() => pool.end().then(() => cache.close()));
        await followed.ready();
        return { followed, pool, ...cachedNames(followed, pool) };
      },
    };
  }

  test('receives no row, parameter, literal or source code, and no digest that a guess could match', async (t) => {
    const { start, sent } = await open(t);
    const processes = [await start(), await start()];
    for (const { hit } of processes) assert.equal(await hit(USER, EMAIL), TOKEN);
    const [{ pool }] = processes;
    await pool.query('UPDATE users SET name = $2 WHERE email = $1', [EMAIL, NEW_TOKEN]);
    await assert.rejects(pool.query('SELECT name::int FROM users WHERE email = $1', [EMAIL]));
    for (const { hit } of processes) assert.equal(await hit(USER, EMAIL), NEW_TOKEN);
    await eventually(() => /pg1-statements[^\0]*FROM users/.test(sent()), 'a summary lists the statement');

    const text = sent();
    for (const expected of [/:sql3:/, /pg1-names2:0/, /"flag".*:email=/, /:name=/])
      assert.match(text, expected);
    const readable = [text, ...(text.match(/[\w+/]{24,}/g) ?? []).map(decoded)].join('\n');
    assert.match(readable, /"name" ?: ?"email"/, 'the search finds what is only compressed');
    for (const value of [EMAIL, TOKEN, NEW_TOKEN, LITERAL, IN_SOURCE]) {
      const digest = createHash('sha256').update(value).digest('base64url').slice(0, 8);
      assert.deepEqual([value, readable.includes(value), readable.includes(digest)], [value, false, false]);
    }
  });

  test('passes a result from one process to the next, also after a takeover', async (t) => {
    const { start } = await open(t);
    const [first, second] = [await start(), await start()];
    await first.hit(USER, EMAIL);
    await eventually(() => second.followed.stats().role === 'spare', 'the second process is the spare');
    await first.followed.close();
    await eventually(() => second.followed.stats().role === 'reader', 'the spare takes over');
    for (const { hit, followed } of [second, await start()]) {
      assert.equal(await hit(USER, EMAIL), TOKEN);
      assert.equal(followed.stats().cachedQueries?.missed, 0);
    }
  });
});

function decoded(base64: string): string {
  const bytes = Buffer.from(base64, 'base64');
  try {
    return String(inflateSync(bytes));
  } catch {
    return String(bytes);
  }
}
