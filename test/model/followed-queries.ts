/**
 * The commands of the model test for cached queries. No query may fail, and each must return what its session would have got from
 * the database at some version. That version includes
 *
 *   - every write that had resolved in a caching pool, and every write before a `caughtUp` that had resolved, in any cache,
 *   - every write through a caching pool that was visible in PostgreSQL, if both the writer and the reader have a channel,
 *   - and the earlier writes of its own connection, but not the later ones.
 *
 * A near cache that may lag on Redis is bound only by the writes and the calls of its own cache.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual, promisify } from 'node:util';
import fc from 'fast-check';
import pg from 'pg';
import { type Cache, createCache } from '#layers/client';
import { ExitCode } from '#src/cli/exit-codes.js';
import { invalidate } from '#src/cli/invalidate/invalidate.js';
import { invalidateOptions } from '#src/cli/invalidate/invalidate-options.js';
import { becomesTrue, eventually } from '../harness/eventually.js';
import { awaitedCommand, type Command, command } from './command-base.js';
import { IDS, type Row, type Tables } from './followed-database.js';
import type { FollowedModel } from './followed-model.js';
import { SOURCES, type Source } from './followed-pools.js';
import { readEverything } from './followed-reads.js';
import { type Writing as DrawnWrite, id, write, writeShape } from './followed-writes.js';
import { CACHES, KEYS } from './options.js';
import type { World } from './world.js';

type Queryable = Pick<pg.Client, 'query'>;

/** Each statement has its text, and computes its result from the rows that the session sees. */
type Definition = [text: string, resultOf: (tables: Tables, id: number, session: Session) => Row[]];

const STATEMENTS = {
  user: ['SELECT * FROM users WHERE id = $1', ({ users }, id) => users.filter((row) => row.id === id)],
  members: [
    'SELECT * FROM users WHERE team = $1 ORDER BY id',
    ({ users }, id) => users.filter((row) => row.team === id),
  ],
  peers: [
    'SELECT * FROM users WHERE age = $1 ORDER BY id',
    ({ users }, age) => users.filter((row) => row.age === age),
  ],
  join: [
    'SELECT t.* FROM users u JOIN teams t ON t.id = u.team WHERE u.id = $1',
    ({ users, teams }, id) => teams.filter((team) => team.id === users.find((row) => row.id === id)?.team),
  ],
  teams: [
    'SELECT * FROM teams WHERE id >= $1 ORDER BY id',
    ({ teams }, id) => teams.filter((row) => Number(row.id) >= id),
  ],
  unhidden: [
    'SELECT * FROM users WHERE id >= $1 AND id::text <> hidden_id() ORDER BY id',
    ({ users }, id, { hiddenUser }) => users.filter((row) => Number(row.id) >= id && row.id !== hiddenUser),
  ],
  // The last two must never be cached.
  note: ['SELECT * FROM notes WHERE id = $1', ({ notes }, id) => notes.filter((row) => row.id === id)],
  undeclared: [
    'SELECT coalesce(latest_note(), 0) AS version FROM teams WHERE id = $1',
    ({ teams, notes }, id) => {
      const version = Math.max(0, ...notes.map((row) => Number(row.version)));
      return teams.filter((row) => row.id === id).map(() => ({ version }));
    },
  ],
} satisfies Record<string, Definition>;

type Name = keyof typeof STATEMENTS;
const NAMES = Object.keys(STATEMENTS) as Name[];
const CACHEABLE = NAMES.slice(0, -2);

/** The schema in followed-database.ts says what the role and the search path hide. */
interface Session {
  readonly hasRole?: boolean;
  readonly hasPath?: boolean;
  readonly hasTemporaryTeams?: boolean;
  readonly hiddenUser?: number;
}

type SessionChange = readonly [sql: string, change: Session];

const CHANGES_OF_USER: readonly SessionChange[] = [
  ['SET app.hidden = 1', { hiddenUser: 1 }],
  [`SELECT set_config(name, '2', false) FROM lower('app.hidden') AS name`, { hiddenUser: 2 }],
];

const SESSION_CHANGES: readonly SessionChange[] = [
  ['SET ROLE cache', { hasRole: true }],
  [`SELECT set_config('role', 'cache', false)`, { hasRole: true }],
  [`SELECT run('SET ROLE cache')`, { hasRole: true }],
  ['RESET ROLE', { hasRole: false }],
  ['SET search_path = other, public', { hasPath: true }],
  [`DO 'BEGIN SET search_path = other, public; END'`, { hasPath: true }],
  ...CHANGES_OF_USER,
  ['RESET ALL', { hasPath: false, hiddenUser: 0 }],
  ['DISCARD TEMP', { hasTemporaryTeams: false }],
  [
    'CREATE TEMP TABLE IF NOT EXISTS teams (id int, version int); GRANT SELECT ON teams TO cache',
    { hasTemporaryTeams: true },
  ],
];

interface Reading {
  readonly cache: number;
  readonly through: Queryable;
  readonly id: number;
  readonly session?: Session;
  /** The version of a write that the same connection has sent before this read, or will send after it. */
  readonly after?: number;
  readonly before?: number;
}

interface Writing {
  readonly client: pg.PoolClient;
  readonly sql: string;
  /** Reads through the same connection, which must show the database before the write, or after it. */
  readonly read: (when: 'before' | 'after') => Promise<unknown>;
}

const WRITES_OF_POOLS: Readonly<Record<string, (pool: pg.Pool, sql: string) => Promise<unknown>>> = {
  'pool.query': (pool, sql) => pool.query(sql),
  'pool.query with a callback': (pool, sql) =>
    promisify((done: (error: Error) => void) => pool.query(sql, done))(),
  'a function': (pool, sql) => pool.query('SELECT run($1)', [sql]),
};

const WRITES_OF_CLIENTS: Readonly<Record<string, (writing: Writing) => Promise<unknown>>> = {
  'a Query object': ({ client, sql }) => once(client.query(new pg.Query(sql)), 'end'),
  'calls that are not awaited': ({ client, sql, read }) =>
    Promise.all([read('before'), client.query(sql), read('after')]),
  async 'a transaction'({ client, sql, read }) {
    await inTurn(client, 'BEGIN', sql);
    await read('after');
    await client.query('COMMIT');
  },
  async 'a second attempt'({ client, sql, read }) {
    await inTurn(client, 'BEGIN', 'SAVEPOINT attempt', sql, 'ROLLBACK TO attempt');
    await read('before');
    await inTurn(client, sql, 'END');
  },
  'COMMIT AND CHAIN': ({ client, sql }) => inTurn(client, 'BEGIN', sql, 'COMMIT AND CHAIN'),
  'several statements': ({ client, sql }) => client.query(`BEGIN; ${sql}; COMMIT; BEGIN`),
  'an error after the commit': ({ client, sql }) =>
    assert.rejects(client.query(`BEGIN; ${sql}; COMMIT; SELECT 1 / 0`), { code: '22012' }),
};

/** A statement needs an analysis and a miss before its first hit. While no cache reads the log, it may not get one. */
const MAX_WARMING_ROUNDS = 6;
/** A write is sent without its flag if the bus has not answered for 500 ms, as on a busy machine. */
const SLOW_FLAG_MS = 450;
/** The function hides its table, so the log never invalidates this result. */
const CLOCK = 'SELECT clock() AS version, count(*) FROM teams';

export function queryCommands(modelOf: (world: World) => FollowedModel): fc.Arbitrary<Command> {
  const source = fc.constantFrom(...SOURCES);
  const query = command('cached query', { source, id, name: fc.constantFrom(...NAMES) }, (world, drawn) => {
    const model = modelOf(world);
    return read(world, model, drawn.name, { ...drawn, through: model.pools.of(drawn.cache, drawn.source) });
  });

  const form = fc.constantFrom(...Object.keys({ ...WRITES_OF_POOLS, ...WRITES_OF_CLIENTS }));
  const writeAndRead = command('write and read', { ...writeShape, source, form }, async (world, drawn) => {
    const model = modelOf(world);
    const { cache, id, form } = drawn;
    const readings = CACHES.flatMap((cache) =>
      SOURCES.map((source) => ({ cache, id, through: model.pools.of(cache, source) })),
    );
    await warm(world, model, readings[0]);
    await Promise.all(readings.map((reading) => readAll(world, model, reading)));
    const reads: Promise<unknown>[] = [];
    await write(model.database, drawn, async (sql, version) => {
      const pool = model.pools.of(cache, drawn.source);
      if (drawn.table === 'notes') await loadNotes(world, model, drawn.other - 1);
      const client = form in WRITES_OF_CLIENTS ? await pool.connect() : undefined;
      if (client === undefined) await WRITES_OF_POOLS[form](pool, sql);
      else {
        const read = (when: string): Promise<unknown> =>
          readAll(world, model, { cache, id, through: client, [when]: version });
        await WRITES_OF_CLIENTS[form]({ client, sql, read });
      }
      // An error is never delayed. A cache that may not delete tags does not wait while no other cache reads the log.
      model.onVisible(cache, version, !form.includes('error') && !world.isDenied(cache, 'deleteByTag'));
      reads.push(...readings.map((reading) => readAll(world, model, reading)));
      if (drawn.depth === 0 || drawn.table === 'notes')
        reads.push(readEverything(world, model, drawn.other - 1));
      // A read can fail before it is awaited below, which would be an unhandled rejection.
      void Promise.allSettled(reads);
      await client?.query('ROLLBACK').finally(() => client.release());
    });
    await Promise.all(reads);
  });

  const table = fc.constantFrom('users', 'users', 'teams');
  const kind = fc.oneof(writeShape.kind, fc.constantFrom('update', 'update', 'update by team'));
  const readWhileWriting = fc
    .record({ ...writeShape, table, kind, source, form })
    .chain((drawn) =>
      awaitedCommand(`read during the write ${JSON.stringify(drawn)}`, (world, cache) =>
        readBeforeResolved(world, modelOf(world), { ...drawn, cache }),
      ),
    );

  const clear = fc
    .constantFrom<Clearer>('an instance', 'an instance', 'another program', 'nuthatch invalidate --table')
    .chain((by) =>
      awaitedCommand(`${by} clears a hidden change`, (world, cache) =>
        clearHiddenChange(world, modelOf(world), cache, by),
      ),
    );

  const stepOf = (changes: readonly SessionChange[]) =>
    fc.tuple(fc.constantFrom(...changes), fc.constantFrom('', '', 'COMMIT', 'ROLLBACK'));
  const steps = fc.oneof(
    { arbitrary: fc.array(stepOf(SESSION_CHANGES), { minLength: 1, maxLength: 3 }), weight: 4 },
    { arbitrary: fc.tuple(...CHANGES_OF_USER.map((change) => stepOf([change]))), weight: 1 },
  );
  const changeSession = command('change the session', { source, id, steps }, async (world, drawn) => {
    const model = modelOf(world);
    const client = await model.pools.of(drawn.cache, drawn.source).connect();
    const reading = { cache: drawn.cache, id: drawn.id, through: client };
    let session: Session = {};
    await warm(world, model, reading);
    for (const [[sql, change], end] of drawn.steps) {
      const changed = { ...session, ...change };
      await inTurn(client, ...(end === '' ? [sql] : ['BEGIN', sql]));
      await readAll(world, model, { ...reading, session: changed });
      if (end !== '') await client.query(end);
      if (end !== 'ROLLBACK') session = changed;
      await warm(world, model, { ...reading, session });
    }
    await inTurn(client, 'RESET ROLE', 'RESET ALL', 'DISCARD TEMP');
    client.release();
  });

  return fc.oneof(
    { arbitrary: query, weight: 18 },
    { arbitrary: writeAndRead, weight: 7 },
    { arbitrary: readWhileWriting, weight: 4 },
    { arbitrary: changeSession, weight: 4 },
    { arbitrary: clear, weight: 1 },
  );
}

/**
 * Call this before a write to the unpublished table. Such a write sends no mark, so it would not make the earlier writes visible, as the
 * model assumes. The followed values that are loaded here must not outlast it.
 */
async function loadNotes(world: World, model: FollowedModel, cache: number): Promise<void> {
  await model.caughtUp(0);
  await readEverything(world, model, cache);
}

/** Reads the written row, the other rows and the look-ups in all caches, while the write is visible but cannot be confirmed. */
async function readBeforeResolved(
  world: World,
  model: FollowedModel,
  drawn: DrawnWrite & { readonly cache: number; readonly source: Source; readonly form: string },
): Promise<void> {
  const { cache: writer, source, form } = drawn;
  const readings = CACHES.flatMap((cache) =>
    IDS.map((id) => ({ cache, id, through: model.pools.of(cache, source) })),
  );
  // Commands that wait for the held reader could occupy all connections of a pool.
  await world.settle();
  // A flag covers only its own write.
  await model.caughtUp(0);
  await warm(world, model, { ...readings[0], id: drawn.id });
  await Promise.all(readings.map((reading) => readAll(world, model, reading, CACHEABLE)));
  await write(model.database, drawn, async (sql, version) => {
    const pool = model.pools.of(writer, source);
    const client = form in WRITES_OF_CLIENTS ? await pool.connect() : undefined;
    const [wasOpen, startMs] = [model.channelOf(writer) === 'open', performance.now()];
    const release = model.holdReader();
    const written = client
      ? WRITES_OF_CLIENTS[form]({ client, sql, read: async () => {} })
      : WRITES_OF_POOLS[form](pool, sql);
    try {
      const visible = eventually(() => model.database.isVisible(version), 'the write is visible');
      await Promise.race([visible, written.then(() => visible)]);
      const isFlagged =
        wasOpen && performance.now() - startMs < SLOW_FLAG_MS && !world.wasResizingWithin(2 * SLOW_FLAG_MS);
      const afterOf = (cache: number) => (isFlagged && model.channelOf(cache) !== 'absent' ? version : 0);
      await Promise.all(
        readings.map((one) => readAll(world, model, { ...one, after: afterOf(one.cache) }, CACHEABLE)),
      );
    } finally {
      release();
      await written.finally(() => client?.query('ROLLBACK').finally(() => client.release()));
    }
  });
}

type Clearer = 'an instance' | 'another program' | 'nuthatch invalidate --table';

/** An instance and the command reach the memory of all before they finish. A clear by another program does so a little later. */
async function clearHiddenChange(
  world: World,
  model: FollowedModel,
  cache: number,
  by: Clearer,
): Promise<void> {
  const isByInstance = by === 'an instance';
  const caches = CACHES.filter((one) => !world.mayLag(one));
  const readClocks = (): Promise<number[]> =>
    Promise.all(caches.map(async (one) => (await model.pools.of(one, 'pool').query(CLOCK)).rows[0].version));
  await world.settle();
  await model.caughtUp(0);
  for (let round = 0; round < MAX_WARMING_ROUNDS; round++, await sleep(round)) await readClocks();
  await model.database.write('notes', 'UPDATE notes SET version = NEXT');
  const { version } = model.database;

  model.losses.push(world.tick());
  if (isByInstance && world.setup.prefix !== '') for (const key of KEYS) world.invalidated.keys.add(key);
  if (isByInstance) await clearResults(world.caches[cache]);
  const isDone = isByInstance || (by !== 'another program' && (await invalidatesTeams(world)));
  if (!isDone) await clearAsAnotherProgram(world);
  const isFresh = async (): Promise<boolean> => (await readClocks()).every((one) => one === version);
  const expected = 'A cached query has outlasted a clear.';
  if (isDone && !world.isResizing && !world.isDisturbed) assert.ok(await isFresh(), expected);
  else assert.ok(await becomesTrue(isFresh, { timeoutMs: 10_000, intervalMs: 20 }), expected);
  // Until the reader has stored its announcement again, all values are brief.
  await eventually(() => model.isAnnounced(), 'the reader announces its catalog', { intervalMs: 20 });
  await model.caughtUp(0);
  model.losses.push(world.tick());
}

/** The command needs a URL, and fails while the cache lacks the names of the tables. */
async function invalidatesTeams({ engine, setup }: World): Promise<boolean> {
  const { url, nodes = [url] } = engine.storage(1, setup.hasKeyPrefix).options;
  const urls = nodes.filter((one) => typeof one === 'string');
  if (urls.length === 0) return false;
  const flags = { url: urls, prefix: setup.prefix || false, table: ['teams'] };
  const options = invalidateOptions(flags, {});
  assert.ok(!('problems' in options));
  return (await invalidate(options)) === ExitCode.OK;
}

async function clearAsAnotherProgram({ engine, setup }: World): Promise<void> {
  const { options } = engine.storage(1, setup.hasKeyPrefix);
  const other = createCache({
    ...options,
    prefix: setup.prefix,
    deadline: '10s',
    invalidationDeadline: '30s',
  });
  other.on('cacheError', () => {});
  await clearResults(other).finally(() => other.close());
}

/** A cache without a prefix refuses `clear`. */
function clearResults(cache: Cache): Promise<number> {
  return cache.prefix === '' ? cache.deleteByPrefix('nuthatch:') : cache.clear();
}

/** A cache that may not delete tags cannot store its witness (see queries/clear-watch.ts), so it may have no such hits. */
export async function assertHitsInMemory(world: World, model: FollowedModel): Promise<void> {
  if (world.engine.usesExistingClient) return;
  for (const cache of CACHES.filter((one) => !world.isDenied(one, 'deleteByTag'))) {
    const before = model.pools.hitsInMemory(cache);
    const hasHit = async (): Promise<boolean> => {
      await read(world, model, 'user', { cache, id: 1, through: model.pools.of(cache, 'pool') });
      return model.pools.hitsInMemory(cache) > before;
    };
    await eventually(hasHit, `cache ${cache} answers a query from its memory`, { intervalMs: 10 });
  }
}

/** Queries that are never cached would keep every promise. */
export async function assertQueriesHit(world: World, model: FollowedModel): Promise<void> {
  for (const cache of CACHES)
    for (const source of SOURCES) {
      const reading = { cache, id: 1, through: model.pools.of(cache, source) };
      const expected = `the ${source} of cache ${cache} can answer each cacheable statement`;
      await eventually(() => isWarm(world, model, reading), expected, { intervalMs: 5 });
    }
}

async function warm(world: World, model: FollowedModel, reading: Reading): Promise<void> {
  for (let round = 0; round < MAX_WARMING_ROUNDS && !(await isWarm(world, model, reading)); round++)
    await sleep(round);
}

async function isWarm(world: World, model: FollowedModel, reading: Reading): Promise<boolean> {
  const before = model.pools.hits(reading.cache);
  await readAll(world, model, reading, CACHEABLE);
  return model.pools.hits(reading.cache) >= before + CACHEABLE.length;
}

function readAll(world: World, model: FollowedModel, reading: Reading, names = NAMES): Promise<unknown> {
  return Promise.all(names.map((name) => read(world, model, name, reading)));
}

async function read(world: World, model: FollowedModel, name: Name, reading: Reading): Promise<void> {
  const { cache, through, id, session = {}, after = 0, before } = reading;
  const [text, resultOf]: Definition = STATEMENTS[name];
  const oldest = Math.max(after, model.ownVersions[cache], world.mayLag(cache) ? 0 : model.visibleVersion);
  const { rows } = await through.query(text, [id]);
  const newest = before === undefined ? model.database.version + 1 : before - 1;
  world.checkLater(() => {
    const states = model.database.states.slice(oldest, newest + 1);
    const allowed = states.map((tables) => resultOf(seenBy(session, tables), id, session));
    assert.ok(
      allowed.some((result) => isDeepStrictEqual(result, rows)),
      `${text} with ${id} returned ${JSON.stringify(rows)} in cache ${cache} and the session ${JSON.stringify(session)}. The versions ${oldest} to ${newest} have ${JSON.stringify(allowed)}.`,
    );
  });
}

function seenBy({ hasRole, hasPath, hasTemporaryTeams }: Session, { users, teams, notes }: Tables): Tables {
  return {
    users: users.filter((row) => !(hasPath && row.id === 2)),
    teams: teams.filter((row) => !hasTemporaryTeams && !(hasRole && row.id === 1)),
    notes,
  };
}

async function inTurn(client: Queryable, ...texts: string[]): Promise<void> {
  for (const text of texts) await client.query(text);
}
