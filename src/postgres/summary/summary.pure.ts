/**
 * What each process tells the tools about itself. These keys are part of the stored format `pg1`, so fields can only be added.
 *
 *   NAME:pg1-processes           the IDs of the processes that may have a summary
 *   NAME:pg1-summary:PROCESS     a ProcessSummary
 *   NAME:pg1-statements:PROCESS  all statements of that process, which only `nuthatch explain` reads
 *
 * Each is a JSON object, whatever the serializer is. None has a parameter or a literal.
 * Anybody who may write to the cache can forge them, so the parsers repair every field. Whoever shows a string must escape it.
 */

export const MAX_PROCESSES = 1_000;
const MAX_STATEMENTS = 8_192;
export const MAX_TEXT_LENGTH = 4_000;
/** The limit of every other list. */
export const MAX_ITEMS = 32;

/** A process that runs writes its summary this often, even if nothing has happened. */
export const RENEW_MS = 15_000;

const PROCESS_ID = /^[\w-]{1,64}$/;

/** What has become of the reads of caching pools, as in `CachedQueryStats`. */
export type Uses = Readonly<Record<'served' | 'missed' | 'passed', number>>;

export interface Counts extends Uses {
  /** The other statements of those pools, such as writes and `BEGIN`. */
  readonly others: number;
  /** The statements that the library has sent for itself. */
  readonly own: number;
  readonly unconfirmedWrites: number;
}

export interface ProcessSummary {
  readonly id: string;
  /** The `prefix` option of its cache. */
  readonly prefix: string;
  readonly host: string;
  readonly pid: number;
  /** The name of the main file. */
  readonly program: string;
  /** When the summary was written, by the wall clock of its process. */
  readonly atMs: number;
  readonly uptimeMs: number;
  readonly role: 'reader' | 'spare' | 'waiting';
  readonly current: boolean;
  readonly lagMs: number;
  readonly channel: 'open' | 'down' | 'absent';
  readonly problems: readonly string[];
  /** True if a pool has the option `cache`. */
  readonly cachesQueries: boolean;
  /** True if the process reads followed loaders. The counts have what those cost, but not what they save. */
  readonly hasLoaders: boolean;
  readonly total: Counts;
  /** `recent` and all fields after it cover this time, which is five to ten minutes unless the process is younger. */
  readonly recentMs: number;
  readonly recent: Counts;
  /** The passed reads by their causes. Like the next three lists, this one begins with the highest count. */
  readonly passedBy: readonly NamedCount[];
  /** The misses by the tables whose changes have caused them. */
  readonly reloads: readonly NamedCount[];
  /** The reads that have reached the database most often. */
  readonly statements: readonly StatementSummary[];
  /** The statements that hold up all reads. Their counts are totals. */
  readonly blocking: readonly BlockingSummary[];
}

export interface NamedCount {
  readonly name: string;
  readonly count: number;
}

export interface BlockingSummary {
  readonly query: string;
  readonly count: number;
  readonly reason: string;
}

export interface StatementSummary extends Uses {
  /** A digest of its comparable text (see comparable-text.pure.ts), which is equal in all processes. */
  readonly id: string;
  /** The shortened text. */
  readonly query: string;
  /** See `CachedStatement`. It is empty if there is none. */
  readonly reason: string;
  /** It is empty unless the statement may be cached. */
  readonly dependsOn: readonly TableUse[];
  /** The declared functions that it calls. */
  readonly functions: readonly FunctionUse[];
}

export interface TableUse {
  readonly table: string;
  /** The columns whose values select the rows. Without any, every change of the table counts. */
  readonly columns: readonly string[];
  /** Why a result depends on more rows than it has read. It is empty if it does not. */
  readonly reason: string;
}

export interface FunctionUse {
  readonly name: string;
  /** What the option `functions` says. */
  readonly reads: readonly TableUse[];
}

/** An entry of `pg1-statements`. Its counts are totals. */
export interface ListedStatement extends StatementSummary {
  /** The comparable text. If that is too long, its middle is left out. */
  readonly text: string;
}

export interface StatementList {
  readonly statements: readonly ListedStatement[];
  /** The number of statements for which there was no room, or no time yet. Those that were served least are left out first. */
  readonly omitted: number;
}

export interface SummaryKeys {
  readonly processes: string;
  summary(id: string): string;
  statements(id: string): string;
  /** It exists while a process reads the log (see shared-keys.ts). */
  readonly reader: string;
}

/** @param follower The prefix of the cache, that of the followed part, and the option `name`, as in `shop:nuthatch`. */
export function keysOf(follower: string): SummaryKeys {
  return {
    processes: `${follower}:pg1-processes`,
    summary: (id) => `${follower}:pg1-summary:${id}`,
    statements: (id) => `${follower}:pg1-statements:${id}`,
    reader: `${follower}:pg1-reader`,
  };
}

export function parseProcesses(record: unknown): string[] {
  const ids = listOf(fieldsOf(record).ids, textOf, MAX_PROCESSES);
  return [...new Set(ids.filter((id) => PROCESS_ID.test(id)))];
}

/** Returns undefined unless the record is the summary of this process. */
export function parseSummary(record: unknown, id: string): ProcessSummary | undefined {
  const given = fieldsOf(record);
  if (given.id !== id) return undefined;
  return {
    id,
    prefix: textOf(given.prefix),
    host: textOf(given.host),
    pid: countOf(given.pid),
    program: textOf(given.program),
    atMs: countOf(given.atMs),
    uptimeMs: countOf(given.uptimeMs),
    role: given.role === 'reader' || given.role === 'spare' ? given.role : 'waiting',
    current: given.current === true,
    lagMs: countOf(given.lagMs),
    channel: given.channel === 'open' || given.channel === 'down' ? given.channel : 'absent',
    problems: listOf(given.problems, textOf),
    cachesQueries: given.cachesQueries === true,
    hasLoaders: given.hasLoaders === true,
    total: countsFrom((name) => countOf(fieldsOf(given.total)[name])),
    recentMs: countOf(given.recentMs),
    recent: countsFrom((name) => countOf(fieldsOf(given.recent)[name])),
    passedBy: listOf(given.passedBy, namedCountOf),
    reloads: listOf(given.reloads, namedCountOf),
    statements: listOf(given.statements, statementOf),
    blocking: listOf(given.blocking, blockingOf),
  };
}

export function parseStatements(record: unknown): StatementList {
  const listed = (item: unknown): ListedStatement => ({
    ...statementOf(item),
    text: textOf(fieldsOf(item).text),
  });
  const { statements, omitted } = fieldsOf(record);
  return { statements: listOf(statements, listed, MAX_STATEMENTS), omitted: countOf(omitted) };
}

export function countsFrom(count: (name: keyof Counts) => number): Counts {
  return {
    served: count('served'),
    missed: count('missed'),
    passed: count('passed'),
    others: count('others'),
    own: count('own'),
    unconfirmedWrites: count('unconfirmedWrites'),
  };
}

function statementOf(item: unknown): StatementSummary {
  const { id, query, served, missed, passed, reason, dependsOn, functions } = fieldsOf(item);
  return {
    id: textOf(id),
    query: textOf(query),
    served: countOf(served),
    missed: countOf(missed),
    passed: countOf(passed),
    reason: textOf(reason),
    dependsOn: listOf(dependsOn, tableUseOf),
    functions: listOf(functions, functionUseOf),
  };
}

function tableUseOf(item: unknown): TableUse {
  const { table, columns, reason } = fieldsOf(item);
  return { table: textOf(table), columns: listOf(columns, textOf), reason: textOf(reason) };
}

function functionUseOf(item: unknown): FunctionUse {
  const { name, reads } = fieldsOf(item);
  return { name: textOf(name), reads: listOf(reads, tableUseOf) };
}

function namedCountOf(item: unknown): NamedCount {
  const { name, count } = fieldsOf(item);
  return { name: textOf(name), count: countOf(count) };
}

function blockingOf(item: unknown): BlockingSummary {
  const { query, count, reason } = fieldsOf(item);
  return { query: textOf(query), count: countOf(count), reason: textOf(reason) };
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

function listOf<T>(value: unknown, parse: (item: unknown) => T, max = MAX_ITEMS): T[] {
  return Array.isArray(value) ? value.slice(0, max).map(parse) : [];
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value.slice(0, MAX_TEXT_LENGTH).toWellFormed() : '';
}

function countOf(value: unknown): number {
  return Number.isSafeInteger(value) ? Math.max(0, value as number) : 0;
}
