/**
 * The work of `nuthatch postgres setup` and `remove`. Each reads the facts about a database in a read-only transaction, and plans a script.
 *
 *   database-url.ts -> setup-queries.ts -> facts.pure.ts -> plan.pure.ts -> *-sections.pure.ts -> sql-text.pure.ts
 *                   -> removal-queries.ts -> removal.pure.ts ----------------------------------->
 */
import { STATUS } from '../database/server-queries.js';
import type { ServerStatus } from '../database/server-rules.pure.js';
import { IsStandby, type Target, tryInTurn } from '../pg/connection-target.js';
import { PgConnection } from '../pg/pg-connection.js';
import { explainFailure, fieldsOfError } from '../pg/pg-failures.js';
import { destinationOf, ignoredIn, targetOfPasted } from './database-url.js';
import type { Names, SetupFacts } from './facts.pure.js';
import { planSetup, refusalsOf, type SetupOptions, type SetupPlan } from './plan.pure.js';
import { planRemoval, type RemovalFacts } from './removal.pure.js';
import { HAS_PUBLICATION, REMOVAL } from './removal-queries.js';
import { CONFIGURED, OWNERSHIP, SERVER, TABLES } from './setup-queries.js';

export { DEFAULT_NAMES } from './facts.pure.js';

/** A catalog with very many tables takes longer to read than the usual deadline allows. */
const DEADLINE_MS = 60_000;
/** `remove` looks into this many other databases. If there are more, it assumes that they need the role. */
const MAX_OTHER_DATABASES = 50;

/** The user is often a superuser, who must not run a function that somebody has put on the search path. */
const BEGIN = 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL search_path = pg_catalog';

export type SetupResult = SetupPlan | { readonly kind: 'unreachable'; readonly problems: readonly string[] };

type Ask = <T>(text: string, ...values: string[]) => Promise<T>;

/** A transaction on a server that can be followed. */
interface Visit {
  readonly ask: Ask;
  readonly status: ServerStatus;
  readonly target: Target;
  /** The URL of the target that has worked. */
  readonly url: string;
}

/** The connection does not keep the process alive, so the caller must. */
export function inspectForSetup(given: string, options: SetupOptions): Promise<SetupResult> {
  const { name, role } = options;
  return inspect(given, name, async ({ ask, status, target, url }) => {
    const server = await ask<SetupFacts & { readonly mayReadFiles: boolean }>(SERVER, name, role);
    const configured = server.mayReadFiles ? await ask<SetupFacts['configured']>(CONFIGURED) : null;
    const tables = await ask<SetupFacts['tables']>(TABLES, name);
    const ownership = await ask<SetupFacts['ownership']>(OWNERSHIP, name);
    const facts = { ...server, status, configured, tables, ownership };
    return planSetup(facts, options, destinationOf(target, url, status.database));
  });
}

/** See `inspectForSetup`. */
export function inspectForRemoval(given: string, names: Names): Promise<SetupResult> {
  return inspect(given, names.name, async ({ ask, status, url }) => {
    const facts = await ask<RemovalFacts>(REMOVAL, names.name, names.role);
    // A role belongs to the whole server, but a publication is visible only in its own database.
    const otherDatabases: string[] = [];
    for (const [at, database] of facts.otherDatabases.entries())
      if (at >= MAX_OTHER_DATABASES || (await mayHavePublication(url, database)))
        otherDatabases.push(database);
    return planRemoval({ ...facts, status, otherDatabases }, names);
  });
}

async function inspect(
  given: string,
  publication: string,
  plan: (visit: Visit) => Promise<SetupPlan>,
): Promise<SetupResult> {
  const target = targetOfPasted(given);
  if (typeof target === 'string') return { kind: 'wrong options', problems: [target] };
  const visit = (url: string): Promise<SetupPlan> =>
    inTransaction(url, async (ask) => {
      const status = await ask<ServerStatus>(STATUS, publication);
      if (status.isStandby && target.addresses.length > 1) throw new IsStandby();
      const problems = refusalsOf(status);
      if (problems.length > 0) return { kind: 'wrong server', problems };
      // Compiling the query of the tables would take far longer than running it.
      await ask('SET LOCAL jit = off');
      return plan({ ask, status, target, url });
    });
  return tryInTurn(target, visit).catch((error: unknown) =>
    error instanceof IsStandby
      ? { kind: 'wrong server', problems: [error.message] }
      : { kind: 'unreachable', problems: [explain(error), ...ignoredIn(target)] },
  );
}

function mayHavePublication(url: string, database: string): Promise<boolean> {
  const other = new URL(url);
  other.pathname = encodeURI(database);
  return inTransaction(other.href, (ask) => ask<boolean>(HAS_PUBLICATION)).catch(() => true);
}

async function inTransaction<T>(url: string, use: (ask: Ask) => Promise<T>): Promise<T> {
  const connection = new PgConnection(url, {});
  try {
    await connection.query(BEGIN);
    const result = await use(async (text, ...values) =>
      JSON.parse((await connection.query(text, values, DEADLINE_MS)) ?? 'null'),
    );
    await connection.query('ROLLBACK');
    return result;
  } finally {
    connection.close();
  }
}

function explain(failure: unknown): string {
  // The user of the command has no use for the stack of modules if pg is missing.
  const message = explainFailure(failure, 'PostgreSQL').message.replace(/ Cannot find module .*/s, '');
  return /SELF_SIGNED|UNABLE_TO/.test(fieldsOfError(failure).code)
    ? `${message} Pass the file of the server's authority as sslrootcert. Without one, or with sslrootcert=system, only the authorities of Node.js are trusted.`
    : message;
}
