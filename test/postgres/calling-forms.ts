/** The ways in which an application can use a pool of `pg`. Each returns everything that its caller can observe. */
import { once } from 'node:events';
import type pg from 'pg';
import type { TcpProxy } from '../harness/tcp-proxy.js';
import { USER } from './tracked-shop.js';

export interface Setting {
  readonly pool: pg.Pool;
  readonly Query: typeof pg.Query;
  /** The pool connects through this proxy. */
  readonly proxy: TcpProxy;
}

export type Form = (setting: Setting) => Promise<unknown>;
/** The types of `pg` lack some of the forms that it accepts, and all that it rejects. */
type Send = (...given: unknown[]) => unknown;

const ALL = 'SELECT * FROM users ORDER BY id';
const SLEEP = 'SELECT pg_sleep(600)';

/** These work with both `pool.query` and `client.query`. */
const queryForms: Record<string, (query: Send, setting: Setting) => unknown> = {
  'a text': (query) => query(ALL),
  'a text and values': (query) => query(USER, [1]),
  'a callback': (query) => calledBack((done) => query(ALL, done)),
  'values and a callback': (query) => calledBack((done) => query(USER, [1], done)),
  'an error for a callback': (query) => calledBack((done) => query(USER, ['one'], done)),
  'values that override the config': (query) => query({ text: USER, values: [1] }, [2]),
  'a frozen config': (query) => query(Object.freeze({ text: USER, values: Object.freeze([1]) })),
  'a config that inherits its fields': (query) => query(Object.create({ text: USER, values: [1] })),
  'a config that is reused': async (query) => {
    const config = { text: USER, values: [1] };
    const first = query(config);
    config.values[0] = 2;
    return [await first, await query(config), config.values];
  },
  'an object that is changed after the call': (query) => {
    const filter = { id: 1 };
    const result = query(`SELECT name FROM users WHERE id = ($1::json ->> 'id')::int`, [filter]);
    filter.id = 2;
    return result;
  },
  'a named statement': async (query) => [
    await query({ name: 'user', text: USER, values: [1] }),
    await query({ name: 'user', values: [2] }),
    await outcomeOf(() => query({ name: 'user', text: ALL })),
  ],
  rowMode: (query) => query({ text: ALL, rowMode: 'array' }),
  'custom types': (query) => query({ text: ALL, types: { getTypeParser: (oid: number) => () => oid } }),
  'values of many types': (query) => {
    let conversions = 0;
    const values = [
      new Date(0),
      Buffer.from('a'),
      [[1, null]],
      { a: 1 },
      { toPostgres: () => ++conversions },
    ];
    return query(
      'SELECT $1::timestamptz, $2::bytea, $3::int[], $4::json, name FROM users WHERE id = $5',
      values,
    );
  },
  'a Query with a callback': (query, { Query }) => calledBack((done) => void query(new Query(ALL), done)),
  'several statements': (query) => query(`${ALL}; SHOW client_min_messages; SHOW search_path`),
  'an empty text': (query) => query(''),
  'a write': (query) => query('UPDATE users SET name = name WHERE id = 1 RETURNING *'),
  notices: (query) => query('SELECT noisy()'),
  'a syntax error': (query) => query('SELECT /* The position counts this. */ FROM WHERE'),
  'too few values': (query) => query(USER, []),
  'values that are no array': (query) => query(USER, 'one'),
  'a backend that exits': (query) => query('SELECT pg_terminate_backend(pg_backend_pid())'),
  query_timeout: (query) => query({ text: SLEEP, query_timeout: 5 }),
};

const clientForms: Record<string, (query: Send, setting: Setting, client: pg.PoolClient) => unknown> = {
  ...queryForms,
  'no query': (query) => query(undefined),
  'a callback in the config': (query) => calledBack((callback) => query({ text: ALL, callback })),
  'a callback that is no function': (query) => query(USER, [1], 'done'),
  'a Query with events': async (query, { Query }) => {
    const rows: unknown[] = [];
    const given = new Query(ALL).on('row', (row) => rows.push(row));
    return [query(given) === given, await once(given, 'end'), rows];
  },
  'two queries at once': (query) => Promise.all([1, 2].map((id) => query(USER, [id]))),
  'a listener for drain': async (query, _, client) => {
    const events: unknown[] = [];
    for (const text of ['UPDATE users SET name = name', ALL]) query(text, () => events.push(text));
    await once(client, 'drain');
    return events.length;
  },
  'a query right behind a SET': (query) => Promise.all([query('SET search_path = other'), query(USER, [1])]),
  'a query from a callback': (query) => calledBack((done) => query('RESET ALL', () => query(ALL, done))),
  'a transaction': (query) =>
    inTurn(query, 'BEGIN', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE', ALL, 'COMMIT', 'COMMIT'),
  'an aborted transaction': (query) =>
    inTurn(query, 'BEGIN; SAVEPOINT s', 'nonsense', ALL, 'ROLLBACK TO s', ALL, 'COMMIT'),
  'query_timeout on a stalled network': (query, { proxy }) => {
    proxy.hang();
    return outcomeOf(() => query({ text: ALL, query_timeout: 5 })).finally(() => proxy.resume());
  },
  'a connection that is closed at once': (query, _, client) =>
    Promise.all([outcomeOf(() => query(ALL)), (client as unknown as pg.Client).end()]),
};

export const forms: Record<string, Form> = {
  'pool.connect with a callback': ({ pool }) =>
    calledBack((done) =>
      pool.connect((_, client, release) =>
        client?.query(ALL, (error, result) => {
          release();
          done(error, result, release === client.release);
        }),
      ),
    ),
  'pool.connect with a second release': async ({ pool }) => {
    const client = await pool.connect();
    client.release();
    client.release();
  },
  'pool.query with more callers than connections': ({ pool }) =>
    Promise.all([1, 2, 3].map((id) => pool.query(USER, [id]))),
};

/** After these forms, an application would not return its connection to the pool. */
const BREAKS_CONNECTION = /exits|timeout|closed/;

for (const [name, form] of Object.entries(queryForms))
  forms[`pool.query with ${name}`] = (setting) =>
    outcomeOf(() => form(setting.pool.query.bind(setting.pool) as Send, setting));
for (const [name, form] of Object.entries(clientForms))
  forms[`client.query with ${name}`] = async (setting) => {
    const client = await setting.pool.connect();
    const outcome = await outcomeOf(() => form(client.query.bind(client) as Send, setting, client));
    client.release(BREAKS_CONNECTION.test(name));
    return outcome;
  };

/** Says how a call has ended, in a form that can be compared. */
export async function outcomeOf(call: () => unknown): Promise<unknown> {
  try {
    return await Promise.resolve(call()).then(comparable, (error) => ({ rejects: comparable(error) }));
  } catch (error) {
    return { throws: comparable(error) };
  }
}

function comparable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(comparable);
  if (value instanceof Error) return { ...value, name: value.name, message: value.message };
  const { command, rowCount, rows, fields } = Object(value);
  return rows === undefined ? value : { command, rowCount, rows, fields };
}

/** Resolves to the result of the call, followed by the arguments of its callback. */
async function calledBack(call: (done: (...results: unknown[]) => void) => unknown): Promise<unknown[]> {
  let returned: unknown;
  const results = await new Promise<unknown[]>((resolve) => {
    returned = call((...given) => resolve(given));
  });
  return [typeof returned, ...results];
}

async function inTurn(query: Send, ...texts: string[]): Promise<unknown[]> {
  const outcomes: unknown[] = [];
  for (const text of texts) outcomes.push(await outcomeOf(() => query(text)));
  return outcomes;
}
