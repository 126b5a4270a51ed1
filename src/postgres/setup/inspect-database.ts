/**
 * The work of `nuthatch postgres setup`. It reads the facts about a database in a read-only transaction, and plans what is missing.
 *
 *   database-url.ts -> setup-queries.ts -> facts.pure.ts -> plan.pure.ts -> *-sections.pure.ts -> sql-text.pure.ts
 */
import { STATUS } from '../database/server-queries.js';
import type { ServerStatus } from '../database/server-rules.pure.js';
import { PgConnection } from '../pg/pg-connection.js';
import { explainFailure, fieldsOfError } from '../pg/pg-failures.js';
import { DatabaseUrl } from './database-url.js';
import type { SetupFacts } from './facts.pure.js';
import { planSetup, refusalsOf, type SetupOptions, type SetupPlan } from './plan.pure.js';
import { CONFIGURED, SERVER, TABLES } from './setup-queries.js';

/** A catalog with very many tables takes longer to read than the usual deadline allows. */
const DEADLINE_MS = 60_000;

/** The user is often a superuser, who must not run a function that somebody has put on the search path. */
const BEGIN = 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL search_path = pg_catalog';

export type SetupResult = SetupPlan | { readonly kind: 'unreachable'; readonly problems: readonly string[] };

/** The connection does not keep the process alive, so the caller must. */
export async function inspectDatabase(givenUrl: string, options: SetupOptions): Promise<SetupResult> {
  const attempts = DatabaseUrl.parse(givenUrl)?.attempts;
  if (attempts === undefined) {
    const problem =
      'The URL must look like postgres://user:password@host:5432/database. Encode characters such as # and / in the password, as %23 and %2F.';
    return { kind: 'wrong options', problems: [problem] };
  }
  let failure: unknown;
  for (const url of attempts) {
    const facts = await readFacts(url, options).catch((error: unknown) => {
      failure = error;
    });
    if (Array.isArray(facts)) return { kind: 'wrong server', problems: facts };
    if (facts !== undefined) return planSetup(facts, options, url.destination(facts.status.database));
    if (!isTlsFailure(failure)) break;
  }
  // The command has no options for the connection, and its user has no use for the stack of modules if pg is missing.
  const message = explainFailure(failure, 'PostgreSQL')
    .message.replace('url and connection options', 'URL')
    .replace(/ Cannot find module .*/s, '');
  const hint = message.includes('no encryption') ? ' If the server requires TLS, add ?sslmode=require.' : '';
  return { kind: 'unreachable', problems: [message + hint] };
}

/** Returns the facts, or the reasons why this server cannot be followed. */
async function readFacts(url: DatabaseUrl, { name, role }: SetupOptions): Promise<SetupFacts | string[]> {
  const connection = new PgConnection(url.connectionString, {});
  const ask = async <T>(text: string, ...values: string[]): Promise<T> =>
    JSON.parse((await connection.query(text, values, DEADLINE_MS)) ?? 'null');
  try {
    await connection.query(BEGIN);
    const status = await ask<ServerStatus>(STATUS, name);
    const refusals = refusalsOf(status);
    if (refusals.length > 0) return refusals;
    // Compiling the query of the tables would take far longer than running it.
    await connection.query('SET LOCAL jit = off');
    const server = await ask<SetupFacts & { readonly mayReadFiles: boolean }>(SERVER, name, role);
    const configured = server.mayReadFiles ? await ask<SetupFacts['configured']>(CONFIGURED) : null;
    const tables = await ask<SetupFacts['tables']>(TABLES, name);
    await connection.query('ROLLBACK');
    return { ...server, status, configured, tables };
  } finally {
    connection.close();
  }
}

function isTlsFailure(error: unknown): boolean {
  const { code, reason } = fieldsOfError(error);
  return /CERT|SIGNATURE/.test(code) || /support SSL/.test(reason);
}
