/** Times the catalog query. Each version of PostgreSQL needs a process, because the harness chooses its programs only once. */
import pg from 'pg';
import { catalogVersionQuery } from '#src/postgres/catalog/catalog-queries.js';
import type { TestPostgres } from '#test/harness/postgres.js';
import { answerAsChild } from '../processes.js';
import { median } from '../statistics.js';

export interface Question {
  /** The directory of PostgreSQL's programs. */
  readonly directory: string;
  readonly rounds: number;
}

export interface Answer {
  readonly version: string;
  /** `jitMs` is missing if the server was built without a JIT compiler. */
  readonly results: readonly Result[];
}

interface Result {
  readonly name: string;
  readonly ms: number;
  readonly jitMs?: number;
}

const COLUMNS = `(id integer PRIMARY KEY, ${times(9, (at) => `c${at} text`).join(', ')})`;
const publications: Readonly<Record<string, readonly string[]>> = {
  '10 tables': tables(10),
  '300 tables': tables(300),
  'a table with 1,000 partitions': [
    `CREATE TABLE t ${COLUMNS} PARTITION BY LIST (id)`,
    ...times(1_000, (at) => `CREATE TABLE t${at} PARTITION OF t FOR VALUES IN (${at})`),
    'CREATE PUBLICATION nuthatch FOR TABLE t',
  ],
};

answerAsChild(import.meta.url, async ({ directory, rounds }: Question): Promise<Answer> => {
  process.env['POSTGRES_PROGRAMS'] = directory;
  const postgres = await (await import('#test/harness/postgres.js')).startPostgres({ wal_level: 'logical' });
  if (postgres === undefined) throw new Error(`${directory} does not contain the programs of PostgreSQL.`);
  try {
    const results: Result[] = [];
    for (const name of Object.keys(publications)) results.push(await measure(postgres, name, rounds));
    const [{ server_version: version }] = await postgres.sql('SHOW server_version');
    return { version: version.split(' ')[0], results };
  } finally {
    await postgres.stop();
  }
});

async function measure(postgres: TestPostgres, name: string, rounds: number): Promise<Result> {
  await postgres.sql(`CREATE DATABASE "${name}"`);
  const client = new pg.Client(new URL(encodeURI(name), postgres.url).href);
  await client.connect();
  const ask = async (text: string) =>
    [await client.query({ text, rowMode: 'array' })].flat().at(-1)?.rows[0]?.[0];
  const time = async (text: string): Promise<number> => {
    const startMs = performance.now();
    await ask(text);
    return performance.now() - startMs;
  };
  for (const statement of [...publications[name], 'ANALYZE']) await ask(statement);
  const query = `SET LOCAL jit = off; SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; ${catalogVersionQuery('nuthatch')}`;
  const hasJit = await ask('SELECT pg_jit_available()');
  const [usual, withJit]: number[][] = [[], []];
  for (let round = 0; round < rounds; round++) {
    usual.push(await time(query));
    if (hasJit) withJit.push(await time(query.replace('jit = off', 'jit = on')));
  }
  await client.end();
  return { name, ms: median(usual), ...(hasJit && { jitMs: median(withJit) }) };
}

function tables(count: number): string[] {
  const names = times(count, (at) => `t${at}`);
  return [
    ...names.map((name) => `CREATE TABLE ${name} ${COLUMNS}`),
    `CREATE PUBLICATION nuthatch FOR TABLE ${names}`,
  ];
}

function times(count: number, text: (at: number) => string): string[] {
  return Array.from({ length: count }, (_, at) => text(at));
}
