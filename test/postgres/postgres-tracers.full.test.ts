/** `nuthatch/postgres` in processes whose `pg` is wrapped by a tracer, and with the oldest `pg`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { runNode } from '../adapters/framework-specs.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { CACHED, VISIT } from './registered-application.js';
import { Shop, startServer } from './shop.js';
import { SCHEMA as TRACKED_SCHEMA } from './tracked-shop.js';

vi.setConfig({ maxConcurrency: 2 });

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const tracers = join(checkout, 'test', 'postgres', 'tracers');
const skip =
  missingPostgres ||
  (!existsSync(join(tracers, 'node_modules')) && 'The tracers are missing: npm run tool -- install');

const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  INSERT INTO users VALUES (1, 'Ada');
  CREATE PUBLICATION nuthatch FOR TABLE users;`;

/** Together, these set every option that the tracers have for pg. */
const SETUPS: readonly (readonly [tracer: string, options: object])[] = [
  ['datadog', {}],
  ['datadog', { dbmPropagationMode: 'full', service: 'database', truncate: true }],
  ['datadog', { dbmPropagationMode: 'service', appendComment: true }],
  ['datadog', { dbmPropagationMode: 'dynamic_service' }],
  ['openTelemetry', {}],
  [
    'openTelemetry',
    { addSqlCommenterCommentToQueries: true, enhancedDatabaseReporting: true, hasHooks: true },
  ],
  [
    'openTelemetry',
    { enableTraceContextPropagation: true, requireParentSpan: true, ignoreConnectSpans: true },
  ],
];

/** A follower causes these spans once, when it opens its connections and when it gives a new cache its ID. */
const START_SPANS = /^((pg|tcp)\.connect|cache\.getOrTicket)$/;
const MAX_SPANS = 20;

describe('following PostgreSQL', { ...skipFor(skip), concurrent: true }, () => {
  /** This server stands in for Datadog's agent. */
  const agent = createServer((request, reply) => request.resume().on('end', () => reply.end('{}')));
  let postgres: TestPostgres;
  beforeAll(async () => {
    await once(agent.listen(0, '127.0.0.1'), 'listening');
    postgres = await startServer();
  });
  afterAll(() => Promise.all([agent.close(), postgres.stop()]));

  /** Keeps Datadog's tracer from contacting anything but the stand-in. OpenTelemetry is started without an exporter. */
  function datadogVariables(): NodeJS.ProcessEnv {
    const { port } = agent.address() as AddressInfo;
    return {
      DD_TRACE_AGENT_URL: `http://127.0.0.1:${port}`,
      DD_DOGSTATSD_HOST: '127.0.0.1',
      DD_DOGSTATSD_PORT: String(port),
      DD_AGENTLESS_ENABLED: 'false',
      DD_CRASHTRACKING_ENABLED: 'false',
      DD_FEATURE_FLAGS_ENABLED: 'false',
      DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
      DD_REMOTE_CONFIGURATION_ENABLED: 'false',
      DD_TRACE_STARTUP_LOGS: 'false',
    };
  }

  /** Runs the application, checks that it has followed the database, and returns its spans. */
  async function follow(t: TestContext, pg: string, tracer: string, options: object): Promise<string[]> {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const args = ['traced-application.cjs', tracer, JSON.stringify(options), shop.url('shop'), shop.url()];
    const { spans, ...result } = JSON.parse(await runNode(createProject(t, pg), args, datadogVariables()));
    assert.deepEqual(result, {
      values: ['Ada', 'Grace'],
      senders: [{ application_name: 'nuthatch_reader' }],
      problems: [],
      role: 'reader',
    });
    return spans;
  }

  /** Checks that a tracked join is followed after one analysis, and that each span is in the trace of its request. */
  async function track(t: TestContext, pg: string, tracer: string, options: object): Promise<void> {
    const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
    const args = ['tracked-application.cjs', tracer, JSON.stringify(options), shop.url('shop'), shop.url()];
    assert.deepEqual(JSON.parse(await runNode(createProject(t, pg), args, datadogVariables())), {
      afterMove: ['blue'],
      afterRename: ['new', 'new', 'new'],
      trees: 1,
      traces: [1, 2, 3].map((id) => (tracer === 'none' ? [] : [`request${id}`])),
      strays: [],
    });
  }

  /** Checks that queries are cached and invalidated, and that their spans are in the traces of their requests. */
  async function cache(t: TestContext, pg: string, tracer: string, options: object): Promise<void> {
    const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
    const args = ['caching-application.cjs', tracer, JSON.stringify(options), shop.url('shop'), shop.url()];
    assert.deepEqual(JSON.parse(await runNode(createProject(t, pg), args, datadogVariables())), {
      names: [['red', 'blue', null], ...['first', 'first', 'second'].map((name) => [name, name, null])],
      traces: [1, 2, 3].map((id) => (tracer === 'none' ? [] : [`request${id}`])),
      strays: [],
    });
  }

  /** Checks that a pool and a client get hits and read their writes, and that the library adds no traces of queries. */
  async function register(t: TestContext, pg: string, tracer: string, options: object): Promise<void> {
    const [shop, node] = await Promise.all([Shop.create(t, postgres, TRACKED_SCHEMA), startNuthatch()]);
    t.onTestFinished(() => node.stop());
    const project = createProject(t, pg);
    writeFileSync(join(project, 'visit.cjs'), VISIT);
    const program = `
      const { spans, inSpan } = require('./start-tracer.cjs')('${tracer}', ${JSON.stringify(options)});
      inSpan('request', () => require('./visit.cjs').visitBoth(require('pg'))).then((visits) =>
        console.log(JSON.stringify({ visits, marks: spans.filter(({ text }) => /pg_logical|pg_replication/.test(text)) })));`;
    const variables = {
      ...datadogVariables(),
      NUTHATCH_URL: `127.0.0.1:${node.port}`,
      DATABASE_URL: shop.url('shop'),
    };
    const output = await runNode(project, ['--import', 'nuthatch/register', '-e', program], variables);
    assert.deepEqual(JSON.parse(output), { visits: [CACHED, CACHED], marks: [] });
  }

  for (const [tracer, options] of SETUPS) {
    test(`caches queries under ${tracer} with ${JSON.stringify(options)}`, (t) =>
      cache(t, 'pg', tracer, options));

    test(`caches queries through nuthatch/register under ${tracer} with ${JSON.stringify(options)}`, (t) =>
      register(t, 'pg', tracer, options));

    test(`tracks a pool under ${tracer} with ${JSON.stringify(options)}`, (t) =>
      track(t, 'pg', tracer, options));

    test(`works under ${tracer} with ${JSON.stringify(options)}, and adds no traces`, async (t) => {
      const spans = await follow(t, 'pg', tracer, options);
      const read = ['SELECT name', ...(tracer === 'openTelemetry' ? ['cache.getOrLoad'] : [])];
      assert.deepEqual(
        spans.filter((span) => !START_SPANS.test(span)).map((span) => span.split(' ', 2).join(' ')),
        [...read, 'UPDATE users', ...read, 'SELECT application_name'],
      );
      assert.ok(spans.length < MAX_SPANS, spans.join('\n'));
    });
  }

  test('tracks a pool of the oldest pg', (t) => track(t, 'pg-oldest', 'none', {}));

  test('caches the queries of the oldest pg', (t) => cache(t, 'pg-oldest', 'none', {}));

  test('finds the oldest pg through nuthatch/register', (t) => register(t, 'pg-oldest', 'none', {}));

  test('works with the oldest pg', async (t) => {
    await follow(t, 'pg-oldest', 'none', {});
  });
});

/** Returns the directory of a project that has the built package, the tracers, and the package `pg` under the name pg. */
function createProject(t: TestContext, pg: string): string {
  const project = mkdtempSync(join(tmpdir(), 'nuthatch-tracers-'));
  t.onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  const modules = join(project, 'node_modules');
  for (const path of ['package.json', 'dist/commonjs'])
    cpSync(join(checkout, path), join(modules, 'nuthatch', path), { recursive: true });
  for (const [name, source] of Object.entries({
    pg,
    'dd-trace': 'dd-trace',
    '@opentelemetry': '@opentelemetry',
  }))
    symlinkSync(join(tracers, 'node_modules', source), join(modules, name), 'junction');
  for (const file of readdirSync(tracers).filter((name) => name.endsWith('.cjs')))
    cpSync(join(tracers, file), join(project, file));
  return project;
}
