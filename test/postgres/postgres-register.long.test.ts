/** `nuthatch/register` in processes of their own. Each of them must exit by itself, without closing anything but its connections. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { startTestCluster } from '#layers/testing';
import { certificate, privateKey } from '#src/engines/connection/certificate.testkit.js';
import { freePort } from '../harness/ports.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { CACHED, UNTOUCHED, VISIT } from './registered-application.js';
import { Shop, startServer } from './shop.js';
import { SCHEMA } from './tracked-shop.js';

vi.setConfig({ maxConcurrency: 3 });

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const IMPORT = ['--import', 'nuthatch/register'];
const SERVING = /^nuthatch: The cache is serving queries of the database shop\d+\. .*\n/m;
const PRELUDE = `
  const { visit, visitBoth } = require('./visit.cjs');
  const print = (result) => console.log(JSON.stringify(result));
  const connectionString = process.env.DATABASE_URL;`;
const VISIT_BOTH = `${PRELUDE} visitBoth(require('pg')).then(print);`;

describe('nuthatch/register', { ...skipFor(missingPostgres), concurrent: true }, () => {
  const root = mkdtempSync(join(tmpdir(), 'nuthatch-register-'));
  const project = join(root, 'project');
  let [postgres, other]: TestPostgres[] = [];
  let node: TestServer;
  let programs = 0;

  beforeAll(async () => {
    for (const path of ['package.json', 'dist/commonjs'])
      cpSync(join(checkout, path), join(project, 'node_modules/nuthatch', path), { recursive: true });
    symlinkSync(join(checkout, 'node_modules/pg'), join(project, 'node_modules/pg'), 'junction');
    writeFileSync(join(project, 'visit.cjs'), VISIT);
    [postgres, other, node] = await Promise.all([startServer(), startServer(), startNuthatch()]);
    await postgres.sql('CREATE ROLE plain LOGIN');
  });
  afterAll(async () => {
    await Promise.all([postgres.stop(), other.stop(), node.stop()]);
    rmSync(root, { recursive: true, force: true });
  });

  function save(code: string, extension = 'cjs'): string {
    const path = join(project, `program${++programs}.${extension}`);
    writeFileSync(path, code);
    return path;
  }

  /** Creates a database. Its `run` returns what a process has printed, and `log` leaves out the line about the first hit. */
  async function open(t: TestContext, schema = SCHEMA) {
    const shop = await Shop.create(
      t,
      postgres,
      `${schema}; GRANT ALL ON ALL TABLES IN SCHEMA public TO plain`,
    );
    const usual = {
      NUTHATCH_URL: `redis://127.0.0.1:${node.port}`,
      NUTHATCH_POSTGRES_URL: shop.url(),
      NUTHATCH_OPTIONS: '{"maxLag":"1m"}',
      DATABASE_URL: shop.url('plain'),
    };
    const run = (args: string[], variables: NodeJS.ProcessEnv = {}, cwd = project) =>
      new Promise<{ result: unknown; log: string; stderr: string; code: unknown }>((resolve) => {
        const env = { ...process.env, ...usual, ...variables };
        execFile(process.execPath, args, { cwd, env, timeout: 100_000 }, (error, stdout, stderr) => {
          const code = error === null ? 0 : (error.code ?? error.signal);
          resolve({
            result: stdout && JSON.parse(stdout),
            log: stderr.replace(new RegExp(SERVING, 'gm'), ''),
            stderr,
            code,
          });
        });
      });
    const expect = async (running: ReturnType<typeof run>, result: unknown, log = /^$/): Promise<void> => {
      const ended = await running;
      assert.deepEqual([ended.code, ended.result], [0, result], ended.stderr);
      assert.match(ended.log, log);
    };
    return { shop, run, expect };
  }

  test('caches the queries of a CommonJS program, and logs one line', async (t) => {
    const { run } = await open(t);
    const program = `${PRELUDE} visitBoth(require('pg')).then(print);
      const { error } = console;
      const waiting = setInterval(() => {}, 100);
      console.error = (...given) => { error(...given); setTimeout(() => clearInterval(waiting), 1_100); };`;
    const { result, stderr, log } = await run([...IMPORT, save(program)]);
    assert.deepEqual([result, log, stderr.split('\n').length], [[CACHED, CACHED], '', 2]);
    assert.match(stderr, SERVING);
  });

  test('works in an ES module that sets the variables itself, and if it is loaded twice', async (t) => {
    const { run, expect } = await open(t);
    const program = `import 'nuthatch/register'; import { Client, Pool } from 'pg'; import visits from './visit.cjs';
      process.env.NUTHATCH_URL = '"127.0.0.1:${node.port}"';
      console.log(JSON.stringify(await visits.visitBoth({ Client, Pool })));`;
    await expect(run(['-r', 'nuthatch/register', save(program, 'mjs')], { NUTHATCH_URL: '' }), [
      CACHED,
      CACHED,
    ]);
  });

  test('finds two copies of pg in a bundle, even if the package is not installed', async (t) => {
    const { run, expect } = await open(t);
    const elsewhere = join(root, 'bundled');
    for (const path of ['package.json', 'dist/commonjs'])
      cpSync(join(checkout, path), join(elsewhere, 'node_modules/nuthatch', path), { recursive: true });
    const options = { bundle: true, minify: true, platform: 'node', external: ['pg-native'] } as const;
    const entryPoints = [save(`module.exports = require('pg');`)];
    for (const name of ['a.cjs', 'b.cjs'])
      await build({
        ...options,
        external: [...options.external],
        entryPoints,
        outfile: join(elsewhere, name),
      });
    writeFileSync(join(elsewhere, 'visit.cjs'), VISIT);
    const program = `${PRELUDE} visitBoth(require('./a.cjs')).then(async (first) => print([first, await visitBoth(require('./b.cjs'))]))`;
    await expect(run([...IMPORT, '-e', program], {}, elsewhere), Array(2).fill([CACHED, CACHED]));
  });

  for (const [how, args, variables] of [
    ['a flag', ['--max-old-space-size=500', ...IMPORT], {}],
    ['NODE_OPTIONS', [], { NODE_OPTIONS: '--no-deprecation --import=nuthatch/register' }],
  ] as const)
    test(`reaches a worker and a child process in another directory, through ${how}`, async (t) => {
      const { run, expect } = await open(t);
      const visitor = (id: number): string =>
        JSON.stringify(
          save(`${PRELUDE} visit(new (require('pg').Client)({ connectionString }), ${id}).then((result) =>
            process.send ? process.send(result, () => process.disconnect()) : require('worker_threads').parentPort.postMessage(result));`),
        );
      const program = `${PRELUDE}
        const child = require('child_process').fork(${visitor(1)}, { cwd: ${JSON.stringify(root)} });
        process.chdir(${JSON.stringify(root)});
        const worker = new (require('worker_threads').Worker)(${visitor(2)});
        Promise.all([child, worker].map((one) => new Promise((resolve) => one.once('message', resolve)))).then(print);`;
      await expect(run([...args, save(program)], variables), [CACHED, CACHED]);
    });

  test('shows the first write of each short script to a process that is reading', async (t) => {
    const { run, expect } = await open(t);
    const writer = save(`${PRELUDE} const client = new (require('pg').Client)({ connectionString });
      client.connect().then(() => client.query('UPDATE users SET name = $1', [Object.hasOwn(client, 'query') ? process.argv[2] : 'untracked']))
        .then(() => process.send('written', () => client.end(() => process.disconnect())));`);
    // The writers come through another address, so their first connection has to wait for its decision.
    const proxy = await TcpProxy.start(postgres.server.port);
    t.onTestFinished(() => proxy.stop());
    const program = `${PRELUDE} (async () => {
      const pg = require('pg'), pool = new pg.Pool({ connectionString }), names = [];
      const read = async () => (await pool.query('SELECT name FROM users WHERE id = $1', [1])).rows[0].name;
      const env = { ...process.env, DATABASE_URL: connectionString.replace(/:\\d+\\//, ':${proxy.port}/') };
      for (const name of ['a', 'b', 'c']) {
        await visit(new pg.Client({ connectionString }));
        const reading = setInterval(read, 5);
        await require('events').once(require('child_process').fork(${JSON.stringify(writer)}, [name], { env }), 'message');
        names.push(await read());
        clearInterval(reading);
      }
      await pool.end();
      print(names);
    })()`;
    await expect(run([...IMPORT, save(program)]), ['a', 'b', 'c']);
  });

  test("uses the application's own login if its role may replicate", async (t) => {
    const { shop, run, expect } = await open(t);
    const derived = { NUTHATCH_POSTGRES_URL: undefined };
    const program = [...IMPORT, save(VISIT_BOTH)];
    await expect(run(program, { ...derived, DATABASE_URL: shop.url('shop') }), [CACHED, CACHED]);
    await expect(
      run(program, derived),
      [UNTOUCHED, UNTOUCHED],
      /^nuthatch: .* The role plain may not read its log\. Set NUTHATCH_POSTGRES_URL.*\n$/,
    );
  });

  test('takes a list of keywords with several hosts for the reader', async (t) => {
    const { shop, run, expect } = await open(t);
    const { username, password, port } = new URL(shop.url());
    const hosts = `host=127.0.0.1,127.0.0.1 port=${await freePort()},${port}`;
    const NUTHATCH_POSTGRES_URL = `${hosts} dbname=${shop.database} user=${username} password='${password}'`;
    await expect(run([...IMPORT, save(VISIT_BOTH)], { NUTHATCH_POSTGRES_URL }), [CACHED, CACHED]);
  });

  test('leaves a database alone that has no publication', async (t) => {
    const { shop, run, expect } = await open(t, `${SCHEMA}; DROP PUBLICATION nuthatch`);
    const variables = { NUTHATCH_POSTGRES_URL: undefined, DATABASE_URL: shop.url('shop') };
    await expect(
      run([...IMPORT, save(VISIT_BOTH)], variables),
      [UNTOUCHED, UNTOUCHED],
      /^nuthatch: .* has no publication nuthatch\..*\n$/,
    );
  });

  test('tells another address of the followed database from other databases', async (t) => {
    const [{ shop, run, expect }, neighbor, proxy] = await Promise.all([
      open(t),
      open(t),
      TcpProxy.start(postgres.server.port),
    ]);
    t.onTestFinished(() => proxy.stop());
    const namesake = shop.url('shop', other.server.port);
    await other.sql(`CREATE DATABASE ${shop.database}`);
    await other.sql(SCHEMA, namesake);
    const urls = [neighbor.shop.url('plain'), namesake, shop.url('plain', proxy.port)];
    const program = `${PRELUDE} Promise.all(${JSON.stringify(urls)}.map((url) => visitBoth(require('pg'), url))).then(print)`;
    await expect(
      run([...IMPORT, save(program)]),
      [UNTOUCHED, UNTOUCHED, CACHED].map((result) => [result, result]),
      /^nuthatch: .* names the database shop\d+\..*\nnuthatch: .* It is another server than .*\n$/,
    );
  });

  test("lets the application's own call of track take precedence", async (t) => {
    const { shop, run, expect } = await open(t);
    const program = save(`${PRELUDE} (async () => {
      const { Pool } = require('pg');
      const cache = require('nuthatch').createCache({ url: process.env.NUTHATCH_URL, prefix: process.argv[2] });
      const followed = require('nuthatch/postgres').followPostgres(cache, { url: process.env.NUTHATCH_POSTGRES_URL, maxLag: '1m' });
      const served = () => followed.stats().cachedQueries?.served ?? 0;
      const forLoaders = [await visit(followed.track(new Pool({ connectionString }))), served()];
      print([forLoaders, await visit(followed.track(new Pool({ connectionString }), { cache: true })), served() > 0]);
      await cache.close();
    })()`);
    const result = [[CACHED, 0], CACHED, true];
    await expect(run([...IMPORT, program, `${shop.database}:`]), result);
    await expect(
      run([...IMPORT, program, 'own:']),
      result,
      /^nuthatch: The application caches queries under the prefix 'own:'.*\n$/,
    );
  });

  for (const [variables, reason] of [
    [{ NUTHATCH_URL: ' ' }, /NUTHATCH_URL is not set/],
    [{ NUTHATCH_URL: 'http://secret@127.0.0.1' }, /redis:/],
    [{ NUTHATCH_POSTGRES_URL: 'mysql://a:secret@127.0.0.1/b' }, /NUTHATCH_POSTGRES_URL must look like/],
    [{ NUTHATCH_TLS_KEY: '-----BEGIN secret' }, /NUTHATCH_TLS_KEY cannot be read \(ENOENT\)/],
    [{ NUTHATCH_OPTIONS: '{prefix: secret}' }, /must be JSON/],
    [{ NUTHATCH_OPTIONS: '{"maxlag":"1s"}' }, /Did you mean maxLag/],
    [{ NUTHATCH_OPTIONS: '{"maxLag":"soon"}' }, /maxLag must be/],
  ] as const)
    test(`says once why it cannot work with ${JSON.stringify(variables)}`, async (t) => {
      const { run } = await open(t);
      const { code, result, stderr } = await run([...IMPORT, save(VISIT_BOTH)], variables);
      assert.deepEqual([code, result], [0, [UNTOUCHED, UNTOUCHED]], stderr);
      assert.match(stderr, /^nuthatch: Queries are not cached\. .*\n$/);
      assert.match(stderr, reason);
      assert.doesNotMatch(stderr, /secret/);
    });

  test('reads the files for TLS, and names the variable that is missing', async (t) => {
    const [cert, key] = [save(certificate, 'crt'), save(privateKey, 'key')];
    const flags = ['--tls-cert', cert, '--tls-key', key, '--tls-ca', cert, '--tls-clients', 'required'];
    const [{ run, expect }, secure] = await Promise.all([open(t), startNuthatch(flags)]);
    t.onTestFinished(() => secure.stop());
    const variables = {
      NUTHATCH_URL: `rediss://127.0.0.1:${secure.port}`,
      NUTHATCH_OPTIONS: '{"maxLag":"1m","connection":{"tls":{"servername":"cache.test"}}}',
      NUTHATCH_TLS_CERT: cert,
      NUTHATCH_TLS_KEY: key,
    };
    const untilLogged = `${PRELUDE} const client = new (require('pg').Client)({ connectionString });
      client.connect();
      console.error = (_, line) => { if (/certificate/.test(line)) { print(line); process.exit(); } };`;
    const refused = await run([...IMPORT, save(untilLogged)], variables);
    assert.match(String(refused.result), /was rejected .* Check NUTHATCH_TLS_CA /);
    await expect(run([...IMPORT, save(VISIT_BOTH)], { ...variables, NUTHATCH_TLS_CA: cert }), [
      CACHED,
      CACHED,
    ]);
  });

  test('starts on a cluster whose first node is down, and so does the status', async (t) => {
    const cluster = await startTestCluster({ shards: 1, replicas: 1, witnesses: 1 });
    t.onTestFinished(() => cluster.stop());
    const { run, expect } = await open(t);
    const primary = cluster.primaryOf('key');
    const down = cluster.nodes.find((one) => one !== primary && !one.isWitness) ?? assert.fail();
    await down.kill();
    const NUTHATCH_URL = `redis://${down.address}, redis://${primary.address}`;
    const args = [join(checkout, 'bin/nuthatch.mjs'), 'postgres', 'status', '--json'];
    await expect(run([...IMPORT, save(VISIT_BOTH)], { NUTHATCH_URL }), [CACHED, CACHED], /^/);
    const { result } = await run(args, { NUTHATCH_URL });
    assert.equal(Object(result).followers.length, 1);
  });

  test('logs the end of a problem as well as its beginning', async (t) => {
    const [{ run, expect }, port] = await Promise.all([open(t), freePort()]);
    const program = `${PRELUDE} const net = require('net'), { error } = console;
      new (require('pg').Client)({ connectionString }).connect();
      const proxy = net.createServer((socket) => socket.pipe(net.connect(${node.port}, '127.0.0.1')).pipe(socket));
      console.error = (format, line) => {
        error(format, line);
        if (/unreachable/.test(line) && !proxy.listening) proxy.listen(${port}, '127.0.0.1');
        if (/reachable again/.test(line)) process.exit();
      };`;
    const running = run([...IMPORT, save(program)], { NUTHATCH_URL: `redis://127.0.0.1:${port}` });
    await expect(running, '', /is unreachable.*is reachable again/s);
  });

  test('lets a script finish while the cache and the reader cannot be reached', async (t) => {
    const [{ shop, run, expect }, silent] = await Promise.all([open(t), TcpProxy.start(node.port)]);
    t.onTestFinished(() => silent.stop());
    silent.hang();
    const program = `${PRELUDE} const pool = new (require('pg').Pool)({ connectionString });
      pool.query("UPDATE users SET name = 'new'").then(() => pool.query('SELECT name FROM users LIMIT 1')).then(({ rows }) => print(rows)).then(() => pool.end());`;
    const variables = {
      NUTHATCH_URL: `127.0.0.1:${silent.port}`,
      NUTHATCH_POSTGRES_URL: shop.url('cache', silent.port),
    };
    await expect(run([...IMPORT, save(program)], variables), [{ name: 'new' }], /(?:)/);
  });

  test('is silent in a process without PostgreSQL, and says so if another driver connects', async (t) => {
    const { run, expect } = await open(t);
    const connect = (port: number) => [
      ...IMPORT,
      '-e',
      `const s = require('net').connect(${port}, '127.0.0.1', () => s.destroy())`,
    ];
    await expect(run(connect(node.port), { NUTHATCH_URL: undefined }), '');
    await expect(run(connect(postgres.server.port)), '', /^nuthatch: .* not through the package pg.*\n$/);
  });

  test('tracks the calls of a client that are older than its connection', async (t) => {
    const { shop, run, expect } = await open(
      t,
      `${SCHEMA}; CREATE SCHEMA next; CREATE TABLE next.users AS SELECT 1 AS id, 'next' AS name; GRANT USAGE ON SCHEMA next TO PUBLIC; GRANT SELECT ON next.users TO PUBLIC`,
    );
    const proxy = await TcpProxy.start(postgres.server.port);
    t.onTestFinished(() => proxy.stop());
    const program = `${PRELUDE} (async () => {
      const pg = require('pg'), pool = new pg.Pool({ connectionString }), results = [];
      const READ = 'SELECT name FROM users WHERE id = $1', WRITE = 'UPDATE users SET name = $1 WHERE id = 1';
      const read = async (through) => (await through.query(READ, [1])).rows[0].name;
      const ways = {
        unawaited: (client, ...call) => (client.connect(), client.query(...call)),
        queued: (client, ...call) => new Promise((resolve) => (client.query(...call, resolve), client.connect())),
        promisified: async (client, ...call) => {
          const query = require('util').promisify(client.query).bind(client);
          await client.connect();
          await query(...call);
        },
        wrapped: async (client, ...call) => {
          const query = client.query.bind(client);
          client.query = async (...given) => query(...(await given));
          await client.connect();
          await client.query(...call);
        },
      };
      await read(pool);
      await visit(new pg.Client({ connectionString }));
      const reading = setInterval(read, 5, pool);
      for (const [name, write] of Object.entries(ways)) {
        // The first of these has to wait for the decision about its address.
        const client = new pg.Client(${JSON.stringify(shop.url('plain', proxy.port))});
        await write(client, WRITE, [name]);
        results.push(await read(pool));
        await client.end();
      }
      clearInterval(reading);
      const client = new pg.Client({ connectionString }), early = client.query.bind(client);
      await client.connect();
      for (let sent; sent !== client.connection.stream.bytesWritten; await read(client))
        sent = await require('timers/promises').setTimeout(20, client.connection.stream.bytesWritten);
      await early('SET search_path TO next');
      results.push(await read(client));
      await Promise.all([client.end(), pool.end()]);
      print(results);
    })()`;
    await expect(run([...IMPORT, save(program)]), ['unawaited', 'queued', 'promisified', 'wrapped', 'next']);
  });

  test('prints a warning once, also if Node.js prints none', async (t) => {
    const { shop, run } = await open(t);
    const program = save(`${PRELUDE} const pool = new (require('pg').Pool)({ connectionString });
      const reading = setInterval(() => pool.query('SELECT 1 FROM users'), 20);
      process.once('warning', () => (clearInterval(reading), pool.end()));`);
    const variables = { NUTHATCH_POSTGRES_URL: shop.url('nobody') };
    for (const flags of [[], ['--no-warnings']]) {
      const { stderr } = await run([...flags, ...IMPORT, program], variables);
      assert.equal(stderr.match(/The login to/g)?.length, 1, stderr);
    }
  });

  test('still crashes if a client without a listener loses its connection', async (t) => {
    const { run } = await open(t);
    const program = save(`${PRELUDE} (async () => {
      const { Client, Pool } = require('pg'), [single, killer] = [0, 1].map(() => new Client({ connectionString }));
      const client = process.argv[2] === 'pool' ? await new Pool({ connectionString }).connect() : await single.connect().then(() => single);
      if (process.argv[2] === 'listen') client.on('error', () => {});
      await Promise.all([client.query('SELECT 1'), killer.connect()]);
      await killer.query('SELECT pg_terminate_backend($1)', [client.processID]);
      await killer.end();
    })()`);
    const ended = await Promise.all(
      ['single', 'pool', 'listen'].map((way) => run([...IMPORT, program, way])),
    );
    assert.deepEqual(
      ended.map(({ code }) => code),
      [1, 1, 0],
    );
    assert.match(ended[0].stderr, /terminating connection/);
  });
});
