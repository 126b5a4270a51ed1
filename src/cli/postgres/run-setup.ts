/** Runs `nuthatch postgres setup` and `remove`. Nothing but SQL goes to standard output. */
import { escaped, shownValue } from '../../admin/text/safe-text.js';
import { DEFAULT_NAMES, inspectForRemoval, inspectForSetup } from '../../postgres/setup/inspect-database.js';
import { ExitCode } from '../exit-codes.js';
import { fail } from '../terminal/print-result.js';

export interface SetupFlags {
  readonly name?: string;
  readonly role?: string;
  readonly exclude?: readonly string[];
  readonly include?: readonly string[];
  readonly check?: boolean;
}

const exitCodes = {
  'wrong options': ExitCode.USAGE,
  'wrong server': ExitCode.ERROR_REPLY,
  unreachable: ExitCode.UNAVAILABLE,
} as const;

/** With one of these, psql needs no argument. */
const ADDRESS_VARIABLES = ['PGHOST', 'PGHOSTADDR', 'PGPORT', 'PGDATABASE', 'PGSERVICE'];

export function runSetup(given: string | undefined, flags: SetupFlags): Promise<ExitCode> {
  return run(inspectForSetup, given, flags);
}

export function runRemove(given: string | undefined, flags: SetupFlags): Promise<ExitCode> {
  return run(inspectForRemoval, given, flags);
}

async function run(
  inspect: typeof inspectForSetup,
  given: string | undefined,
  flags: SetupFlags,
): Promise<ExitCode> {
  const { name, role, exclude = [], include = [], check = false } = { ...DEFAULT_NAMES, ...flags };
  const url = given ?? process.env['DATABASE_URL'] ?? '';
  const problems: string[] = [];
  // Such a URL would be stored as a name, and the command would check the database in DATABASE_URL.
  if ([...exclude, ...include].some((word) => /:\/\/|\b(host|dbname|user|password)\s*=/.test(word)))
    problems.push('Put the URL before --exclude and --include.');
  else if (url.trim() === '' && !ADDRESS_VARIABLES.some((variable) => process.env[variable]))
    problems.push(
      'The URL of the database is missing. Pass one such as postgres://user:password@host:5432/database, or set DATABASE_URL.',
    );
  if (!/^[\w-]{1,40}$/.test(name))
    problems.push(`--name must have 1 to 40 letters, digits, _ and -, but is '${shownValue(name)}'.`);
  if (!/^\w[\w.@-]{0,62}$/.test(role))
    problems.push(`--role must have 1 to 63 letters, digits, _, ., @ and -, but is '${shownValue(role)}'.`);
  else if (/^(pg_|public$|none$)/.test(role))
    problems.push(`--role is '${role}', which PostgreSQL reserves. Choose another name.`);
  if (problems.length > 0) return fail(problems.join('\n'), ExitCode.USAGE);

  const keepAlive = setInterval(() => {}, 60_000);
  const result = await inspect(url, { name, role, exclude, include }).finally(() => clearInterval(keepAlive));
  if ('problems' in result) return fail(result.problems.map(escaped).join('\n'), exitCodes[result.kind]);
  if (!check && !process.stdout.isTTY) process.stderr.write(result.remarks);
  process.stdout.write(result.script);
  return check && result.kind === 'incomplete'
    ? fail('The set-up of the database is incomplete. The output says what is missing.', ExitCode.ERROR_REPLY)
    : ExitCode.OK;
}
