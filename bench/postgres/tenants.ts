/** What the start and one altered table cost, by the number of tables and of processes. The tables are divided into schemas of ten. */
import type { TestPostgres } from '#test/harness/postgres.js';
import { familyCpuMs } from '../proc.js';
import { type RunningScript, sleep, startScript, stopChild } from '../processes.js';
import { median } from '../statistics.js';
import type { Deployment } from './deployment.js';
import type { PostgresBenchOptions } from './main.js';
import { numberText, type Table, watchCpu } from './rounds.js';
import type { Request } from './tenants-process.js';

const TABLES = [300, 3_000];
const PROCESSES = [3, 30];
const MAX_MS = 60_000;
/** Work in the background can outlast the hits. */
const SETTLE_MS = 2_000;
/** Counts the statements that look at all published tables, and the pages that all statements have touched. */
const WORK = `
SELECT coalesce(sum(calls) FILTER (WHERE query ~ '^WITH RECURSIVE tree|pg_policy.*pg_publication_rel|pg_publication_rel.*pg_policy'), 0)::int AS scans,
  sum(shared_blks_hit + shared_blks_read)::int AS pages FROM pg_stat_statements`;
const COLUMNS = `(id serial PRIMARY KEY, ${[...'abcdefghi'].map((name) => `${name} integer`)})`;

export async function measureTenants(
  [deployment]: readonly Deployment[],
  { rounds }: PostgresBenchOptions,
): Promise<Table> {
  const rows: string[][] = [];
  for (const tables of TABLES)
    for (const processes of PROCESSES) {
      const url = await createDatabase(deployment.postgres, `tenants_${tables}_${processes}`, tables);
      for (const [event, cells] of Object.entries(await measure(deployment, url, processes, rounds)))
        rows.push([event, ...[tables, processes, ...cells].map((cell) => numberText(cell))]);
    }
  const head = ['', 'tables', 'processes', 'scans', 'pages', 'CPU of PostgreSQL, ms', 'of one process, ms'];
  return { head, rows: rows.sort(([a], [b]) => b.localeCompare(a)) };
}

async function measure(
  deployment: Deployment,
  url: string,
  count: number,
  rounds: number,
): Promise<Record<string, number[]>> {
  const { postgres } = deployment;
  const script = new URL('./tenants-process.js', import.meta.url);
  const processes: RunningScript[] = [];
  /** Returns the WORK, and the CPU time of PostgreSQL and of the median process, from a statement until all processes have hits for a column. */
  const untilHits = async (column: string, statement = 'SELECT'): Promise<number[]> => {
    await postgres.sql('SELECT pg_stat_statements_reset()');
    const startMs = familyCpuMs(postgres.server.pid);
    const watches = processes.map(({ child }) => watchCpu(child.pid as number));
    await postgres.sql(statement, url);
    const request: Request = { text: `SELECT ${column} FROM s0.t0 WHERE id = 1`, maxMs: MAX_MS };
    const hits = await Promise.all(processes.map(({ ask }) => ask(request)));
    await sleep(SETTLE_MS);
    if (hits.includes(false))
      throw new Error(
        `Only ${hits.filter(Boolean).length} of ${count} processes had a hit within ${MAX_MS} ms.`,
      );
    const cpuMs = [familyCpuMs(postgres.server.pid) - startMs, median(watches.map((watch) => watch()))];
    const [{ scans, pages }] = await postgres.sql(WORK);
    return [scans, pages, ...cpuMs];
  };
  try {
    while (processes.length < count)
      processes.push(await startScript(script, { ...deployment.connections(undefined), databaseUrl: url }));
    const start = await untilHits('a');
    const changes: number[][] = [];
    for (let round = 0; round < rounds; round++)
      changes.push(await untilHits(`c${round}`, `ALTER TABLE s0.t0 ADD c${round} integer DEFAULT 0`));
    return { start, 'one altered table': start.map((_, at) => median(changes.map((cells) => cells[at]))) };
  } finally {
    await Promise.all(processes.map(({ child }) => stopChild(child, 0)));
  }
}

async function createDatabase(postgres: TestPostgres, name: string, tables: number): Promise<string> {
  const url = new URL(name, postgres.url).href;
  await postgres.sql(`CREATE DATABASE ${name}`);
  await postgres.sql('CREATE PUBLICATION nuthatch', url);
  for (let schema = 0; schema < tables / 10; schema++) {
    const names = Array.from({ length: 10 }, (_, at) => `s${schema}.t${at}`);
    const created = names.map((table) => `CREATE TABLE ${table} ${COLUMNS};`).join('');
    await postgres.sql(
      `CREATE SCHEMA s${schema}; ${created} ALTER PUBLICATION nuthatch ADD TABLE ${names}`,
      url,
    );
  }
  await postgres.sql('VACUUM ANALYZE', url);
  return url;
}
