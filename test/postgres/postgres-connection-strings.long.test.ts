/** Gives the same connection strings to psql, to the set-up and to `followPostgres`, on a real PostgreSQL with TLS and a standby. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, test, vi } from 'vitest';
import { PgConnection } from '#src/postgres/pg/pg-connection.js';
import { inspectForSetup } from '#src/postgres/setup/inspect-database.js';
import { authority, nodeTls, selfSigned } from '#src/server/connection/certificates.testkit.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { missingPostgres, postgresPrograms, type TestPostgres } from '../harness/postgres.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

const PASSWORD = "1#2?a=b'\\";
const SESSION = `SELECT concat_ws(' ', user, current_database(), ssl, pg_is_in_recovery()) FROM pg_stat_ssl WHERE pid = pg_backend_pid()`;
const OPTIONS = { name: 'nuthatch', role: 'cache', exclude: [], include: [] };

describe('connection strings', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  let standby: TestPostgres;
  const pathOf = (name: string): string => join(postgres.dataDirectory, name);
  beforeAll(async () => {
    postgres = await startServer();
    const rules = `hostssl all secure all scram-sha-256\nhost all secure all reject\nhostssl all plain all reject\n`;
    for (const [name, text] of Object.entries({
      'server.crt': nodeTls.cert,
      'server.key': nodeTls.key,
      'ca.crt': authority,
      'other.crt': selfSigned.cert,
      'pg_hba.conf': rules + readFileSync(pathOf('pg_hba.conf'), 'utf8'),
    })) {
      writeFileSync(pathOf(name), text, { mode: 0o600 });
      chownSync(pathOf(name), statSync(postgres.dataDirectory).uid, -1);
    }
    await postgres.sql(
      `CREATE ROLE secure LOGIN REPLICATION PASSWORD $$${PASSWORD}$$; CREATE ROLE plain LOGIN`,
    );
    await postgres.sql('CREATE DATABASE "my shop"');
    await postgres.sql('ALTER SYSTEM SET ssl = on');
    await postgres.sql('SELECT pg_reload_conf()');
    standby = await postgres.startStandby('standby');
  });
  afterEach(() => void vi.unstubAllEnvs());
  afterAll(() => Promise.all([standby.stop(), postgres.stop()]));

  /** Asserts that all three reach the same session or fail alike, and that the printed URL works too. */
  async function compare(text: string, expected: string | undefined): Promise<void> {
    const psql = promisify(execFile)(join(postgresPrograms ?? '', 'psql'), ['-XAtwc', SESSION, text]);
    assert.equal(
      await psql.then(
        ({ stdout }) => stdout.trim(),
        () => undefined,
      ),
      expected,
      `psql ${text}`,
    );
    assert.equal(await sessionOf(text).catch(() => undefined), expected, text);
    const result = await inspectForSetup(text, OPTIONS);
    assert.equal('script' in result, expected !== undefined, `${text} ${JSON.stringify(result)}`);
    assert.doesNotMatch(JSON.stringify(result), /1(#|%23)2/);
    if (!('script' in result)) return;
    const [printed = ''] = /postgres:\/\/cache:PASSWORD\S+/.exec(result.script) ?? [];
    assert.equal(await sessionOf(printed), expected?.replace(/^\w+/, 'cache'), printed);
  }

  test('lead where they lead psql', async () => {
    const { port } = postgres.server;
    const login = `user = secure password='${PASSWORD.replace(/['\\]/g, '\\$&')}' dbname=my\\ shop`;
    // The certificate is not valid for this spelling of the address.
    const [named, unnamed] = ['127.0.0.1', '0.0.0.0'].map((host) => `host=${host} port=${port} ${login}`);
    const [ca, other] = ['ca.crt', 'other.crt'].map((name) => `sslrootcert='${pathOf(name)}'`);
    const url = (hosts: string): string => `postgresql://secure:${PASSWORD}@${hosts}/my%20shop`;
    const verified = `sslmode=verify-full&sslrootcert=${encodeURIComponent(pathOf('ca.crt'))}`;
    const hosts = [await freePort(), standby.server.port, port].map((one) => `127.0.0.1:${one}`).join();
    for (const text of [
      named,
      `${named} sslmode=require connect_timeout=9`,
      `${named} sslmode=verify-full ${ca}`,
      `${unnamed} sslmode=verify-ca ${ca}`,
      `${unnamed} sslmode=require ${ca}`,
      `hostaddr=127.0.0.1 port=${port} ${login}`,
      `${url(`127.0.0.1:${port}`)}?${verified}`,
      `${url(hosts)}?${verified}&target_session_attrs=read-write`,
    ])
      await compare(text, 'secure my shop t f');
    for (const text of [
      `${named} sslmode=disable`,
      `${named} sslmode=verify-ca`,
      `${named} sslmode=verify-ca ${other}`,
      `${named} sslmode=require ${other}`,
      `${named} sslrootcert=system sslmode=verify-full`,
      `${unnamed} sslmode=verify-full ${ca}`,
      `${named} password=wrong`,
      `${named} user=plain sslmode=require`,
    ])
      await compare(text, undefined);
    await compare(`${named} user=plain`, 'plain my shop f f');

    const variables = {
      PGHOST: '0.0.0.0',
      PGPORT: `${port}`,
      PGDATABASE: 'my shop',
      PGPASSWORD: PASSWORD,
      PGSSLMODE: 'verify-ca',
      PGSSLROOTCERT: pathOf('ca.crt'),
    };
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
    await compare('user=secure', 'secure my shop t f');
    await compare('user=secure sslmode=verify-full', undefined);
  });

  test('the command needs no argument beside the PG* variables, and sslrootcert=system trusts what Node.js trusts', async () => {
    const variables = {
      DATABASE_URL: '',
      PGHOST: '127.0.0.1',
      PGPORT: `${postgres.server.port}`,
      PGUSER: 'shop',
      PGDATABASE: 'postgres',
      PGSSLROOTCERT: 'system',
    };
    const untrusted = await nuthatch(['postgres', 'setup'], { variables });
    assert.match(untrusted.stderr, /only the authorities of Node.js are trusted/);
    const { stdout } = await nuthatch(['postgres', 'setup'], {
      variables: { ...variables, NODE_EXTRA_CA_CERTS: pathOf('ca.crt') },
    });
    assert.match(stdout, /\/postgres\?sslmode=verify-full\n$/);
  });

  test('followPostgres finds the primary among several hosts, and takes a replica as pairs', async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      'CREATE TABLE users (id int PRIMARY KEY); CREATE PUBLICATION nuthatch FOR TABLE users',
    );
    const user = shop.watch('users', { id: 1 });
    const login = `host=127.0.0.1 user=cache dbname=${shop.database}`;
    const replica = `${login} port=${standby.server.port}`;
    await eventually(() => succeeds(sessionOf(replica)), 'the standby has the database');
    await shop.start({
      url: `${login} host=127.0.0.1,127.0.0.1 port=${standby.server.port},${postgres.server.port}`,
      replicas: [replica],
    });
    await shop.change('INSERT INTO users VALUES (1)', [user]);
    assert.equal(
      await succeeds(sessionOf(`${login} host=127.0.0.1,127.0.0.1 port=${standby.server.port}`)),
      false,
    );
  });

  test('a host that never answers leaves time for the next one', async (t) => {
    const silent = createServer((socket) => socket.resume().on('error', () => {}));
    await once(silent.listen(0, '127.0.0.1'), 'listening');
    t.onTestFinished(() => void silent.close());
    const ports = [(silent.address() as AddressInfo).port, postgres.server.port];
    assert.equal(
      await sessionOf(`host=127.0.0.1,127.0.0.1 port=${ports} user=cache dbname=postgres`),
      'cache postgres t f',
    );
  });
});

async function sessionOf(text: string): Promise<string | undefined> {
  const connection = new PgConnection(text, {});
  return connection.query(SESSION).finally(() => connection.close());
}
