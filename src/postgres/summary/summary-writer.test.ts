import assert from 'node:assert/strict';
import { test } from 'vitest';
import { AdapterApi } from '../../client/adapter-api.js';
import { CacheWorld } from '../../client/cache-world.testkit.js';
import type { Serializer } from '../../client/index.js';
import { forgetWarnings } from '../../engines/errors/warnings.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import { Statements } from '../queries/statements.js';
import { keysOf, parseProcesses, parseStatements, parseSummary } from './summary.pure.js';
import { readStatus, recordIn, SummaryReader } from './summary-reader.js';
import { SummaryWriter } from './summary-writer.js';
import { statusOf } from './totals.pure.js';

const FOLLOWER = 'shop:nuthatch';
const KEYS = keysOf(FOLLOWER);
const MINUTE_MS = 60_000;

class World extends CacheWorld {
  readonly #tool = new AdapterApi(this.cache()).jsonRecords;
  #count = 0;

  start(serializer?: Serializer) {
    const cache = this.cache(serializer && { serializer });
    const id = `p${this.#count++}`;
    const statements = new Statements();
    const state = {
      ownStatements: 0,
      hasLoaders: false,
      hasCrashed: false,
      current: true,
      problems: [] as string[],
    };
    const now = () => this.time.now();
    const later = (run: () => void, ms: number) => this.time.later(() => state.hasCrashed || run(), ms);
    const services = { process: id, time: { now, later }, now, wallMs: now };
    const writer = new SummaryWriter(new AdapterApi(cache).jsonRecords, FOLLOWER, services, () => ({
      prefix: 'shop:',
      channel: 'open',
      hasLoaders: state.hasLoaders,
      statements: () => statements.all(),
      blocking: [],
      imprecise: [],
      stats: {
        ...{
          role: 'waiting',
          current: state.current,
          lagMs: 0,
          problem: undefined,
          problems: state.problems,
        },
        ...{ changedRows: 0, resets: 0, untrustedReads: 0, ownStatements: state.ownStatements },
        cachedQueries: {
          ...statements.counts(),
          servedFromMemory: 0,
          channel: 'absent',
          reloads: {},
          unconfirmedWrites: 0,
        },
      },
    }));
    const use = (text: string, outcome: 'served' | 'missed', count = 1): void => {
      const { statement } = statements.readOf(text) ?? assert.fail();
      for (let done = 0; done < count; done++) statements.countUse(statement, outcome);
    };
    return { id, cache, writer, state, use };
  }

  readonly read = (name: string) => this.#tool.read(name);

  status() {
    return readStatus(FOLLOWER, this.read);
  }
}

test('processes that start together all get listed, and vanish when they close or crash', async () => {
  const world = new World();
  const [closed, crashed, ...others] = Array.from({ length: 20 }, () => world.start());
  closed.use('SELECT a FROM b', 'missed');
  await world.pass(6_000);
  assert.equal((await world.status()).processes.length, 20);
  await closed.writer.close();
  assert.deepEqual(
    [(await world.status()).processes.length, await world.read(KEYS.statements(closed.id))],
    [19, undefined],
  );
  crashed.state.hasCrashed = true;
  await world.pass(35_000);
  assert.equal((await world.status()).processes.length, 18);
  await world.pass(10 * MINUTE_MS);
  assert.deepEqual(
    parseProcesses(await world.read(KEYS.processes)).sort(),
    others.map(({ id }) => id).sort(),
  );
});

test('an idle process writes rarely, and neither its reads nor its failures appear in the statistics', async () => {
  const world = new World();
  const { cache, use } = world.start();
  use('SELECT a FROM b', 'missed');
  const before = cache.stats();
  await world.pass(10_000);
  world.calls.length = 0;
  await world.pass(10 * MINUTE_MS);
  assert.ok(world.calls.length <= 90, `${world.calls.length} calls`);
  world.failure = new Error('The server is down.');
  await world.pass(MINUTE_MS);
  world.failure = undefined;
  await world.pass(2_000);
  assert.deepEqual([(await world.status()).processes.length, cache.stats()], [1, before]);
});

test('a process leaves no summary while it is starting, unless it has a problem', async () => {
  const world = new World();
  const [starting, failing] = [world.start(), world.start()];
  starting.state.current = failing.state.current = false;
  failing.state.problems.push('The publication is missing.');
  await world.pass(6_000);
  assert.deepEqual(
    (await world.status()).processes.map(({ id }) => id),
    [failing.id],
  );
});

test('the summaries do not pass through the serializer', async () => {
  const world = new World();
  for (const reads of ['text', 'bytes'] as const)
    world.start({ name: 'sealed', reads, encode: () => assert.fail(), decode: () => assert.fail() });
  await world.pass(6_000);
  assert.equal((await world.status()).processes.length, 2);
});

test('the recent counts forget what is older than ten minutes, and equal statements are merged', async () => {
  const world = new World();
  const [first, second] = [world.start(), world.start()];
  first.use('SELECT old FROM a', 'missed', 500);
  first.use('SELECT a FROM b WHERE id = 1', 'served', 9_000);
  await world.pass(11 * MINUTE_MS);
  first.use('SELECT a FROM b WHERE id = 2', 'missed', 30);
  second.use('select a from b where id = $1', 'missed', 10);
  second.use('select a from b where id = $1', 'served', 10);
  second.state.ownStatements = 15;
  await world.pass(2_000);
  const { total, recent, statements } = await world.status();
  assert.deepEqual(
    [total.served, recent.servedShare, recent.netSaved, recent.netShare],
    [9_010, 0.2, -5, -0.1],
  );
  assert.deepEqual(
    statements.map(({ served, missed }) => [served, missed]),
    [[10, 40]],
  );
});

test('the list keeps a served statement among thousands of long ones, and stays bounded', async () => {
  const world = new World();
  const { id, use } = world.start();
  for (let at = 0; at < 4_500; at++) {
    use('SELECT a FROM hot', 'served');
    use(`SELECT ${'é'.repeat(300)} FROM cold${at}`, 'missed');
  }
  await world.pass(1_000);
  const record = await world.read(KEYS.statements(id));
  const { statements, omitted } = parseStatements(record);
  assert.deepEqual([statements[0].query, statements.length + omitted], ['SELECT a FROM hot', 4_097]);
  await world.pass(5 * MINUTE_MS);
  const later = await world.read(KEYS.statements(id));
  assert.ok(parseStatements(later).statements.length > statements.length);
  assert.ok(JSON.stringify(later).length < 1_010_000);
  assert.equal((await world.status()).statements.length, 20);
});

test.for([
  ['warns once after half an hour', { own: 900, servedByPeer: 0, hasLoaders: false }, 1],
  ['does not warn if the others gain more', { own: 900, servedByPeer: 900, hasLoaders: false }, 0],
  ['does not warn beside followed loaders', { own: 900, servedByPeer: 0, hasLoaders: true }, 0],
  ['does not warn if it is no loss', { own: 400, servedByPeer: 0, hasLoaders: false }, 0],
] as const)('a process whose own statements are many %s', async ([, given, expected]) => {
  forgetWarnings();
  const world = new World();
  const [reader, peer] = [world.start(), world.start()];
  peer.state.hasLoaders = given.hasLoaders;
  const warningsIn = (minutes: number) =>
    warningsOf('POSTGRES_NO_SAVING', async () => {
      for (let minute = 0; minute < minutes; minute++) {
        reader.use('SELECT a FROM b', 'served', 500);
        reader.state.ownStatements += given.own;
        peer.use('SELECT a FROM b', 'served', given.servedByPeer);
        await world.pass(MINUTE_MS);
      }
    });
  assert.deepEqual(await warningsIn(30), []);
  const warnings = await warningsIn(40);
  assert.equal(warnings.filter((text) => text.includes('nuthatch postgres status')).length, expected);
});

test('forged records are repaired or ignored', () => {
  const forged = {
    id: 'a',
    pid: -1,
    host: 7,
    role: 'king',
    total: null,
    problems: Array(99).fill('x'.repeat(9_999)),
  };
  const summary = parseSummary(
    { ...forged, recent: { served: '1' }, statements: [null, { dependsOn: [7] }] },
    'a',
  );
  const { processes, recent, problems, statements } = statusOf(FOLLOWER, false, [summary ?? assert.fail()]);
  const [{ pid, host, role }] = processes;
  assert.deepEqual(
    [pid, host, role, recent.served, problems[0].message.length, statements.length],
    [0, '', 'waiting', 0, 4_000, 1],
  );
  for (const record of [null, 'a', [], forged]) assert.equal(parseSummary(record, 'b'), undefined);
  assert.deepEqual(parseProcesses({ ids: ['a', 'a', '../b', 7] }), ['a']);
  assert.deepEqual([recordIn('\0nh1 v 1 1\n{}'), recordIn('{'), recordIn(null)], [{}, null, undefined]);
});

test('a scan goes on where it has stopped, and remembers the followers of any key', async () => {
  const pages: Record<string, [string, string[]]> = {
    0: ['7', ['shop:nuthatch:sql2:abc', 'a:sgl2']],
    7: ['0', ['eu-billing:pg1:user:pg1:7']],
  };
  const reader = new SummaryReader();
  const scan = () => reader.scanPage('server', async ([, cursor]) => pages[cursor]);
  assert.deepEqual([await scan(), await scan(), await scan()], [false, true, false]);
  assert.deepEqual(reader.followers, ['eu-billing', FOLLOWER]);
});
