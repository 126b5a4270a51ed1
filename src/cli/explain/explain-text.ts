/** What `nuthatch explain` has found, as `--json` prints it, and the text for people. */
import { processName } from '../../admin/text/follower-findings.js';
import { escaped } from '../../admin/text/safe-text.js';
import { readableBytes } from '../../base/index.js';
import type { TaggedRows } from '../../postgres/reads/explain-tags.pure.js';
import type { ProcessSummary, StatementSummary, Uses } from '../../postgres/summary/summary.pure.js';
import { labeled, statementFields, timeText, usesText } from '../postgres/status-words.js';

export interface Report {
  readonly key: string;
  /** A key can have a plain value, and one for each follower and `maxAge`. */
  readonly entries: readonly Entry[];
  /** The statements of cached queries that match `key`. They are looked for only if it has no entry. */
  readonly statements?: readonly FoundStatement[];
  readonly notes: readonly string[];
}

/** A statement on which some processes agree. */
export interface FoundStatement extends Omit<StatementSummary, keyof Uses> {
  readonly follower: string;
  readonly processes: readonly (Pick<ProcessSummary, 'host' | 'pid' | 'program'> & Uses)[];
}

export interface Entry {
  readonly name: string;
  readonly server: string;
  readonly slot?: number;
  readonly shard?: number;
  readonly state: 'fresh' | 'stale';
  /** It is missing if the value never expires. */
  readonly freshForMs?: number;
  readonly staleForMs?: number;
  /** See `Explanation.ageMs`. */
  readonly ageMs?: number;
  readonly bytes?: number;
  /** True if the loader has returned `ctx.notFound()`. */
  readonly isNotFound?: true;
  readonly value?: string;
  readonly tags: readonly string[] | 'unknown';
  /** See `Explanation.builtFrom`. */
  readonly builtFrom?: readonly string[] | 'many';
  readonly follower?: string;
  readonly maxAgeMs?: number;
  /** True if the value was read with `maxAge`, or is built from one that was. */
  readonly isAged?: true;
  /** True if the value is not followed, and is therefore cached for a second at most. */
  readonly isBrief?: true;
  readonly dependsOn?: readonly Dependency[];
}

export interface Dependency {
  readonly oid: number;
  readonly table: string | undefined;
  readonly rows: TaggedRows;
  /** True if every update and delete in the table counts too. */
  readonly hasAllUpdates: boolean;
}

export function reportText({ entries, statements = [], notes }: Report): string {
  const paragraphs = [...entries.map(linesOf), ...statements.map(statementLines), notes].filter(
    (lines) => lines.length > 0,
  );
  return paragraphs.map((lines) => lines.map((line) => `${escaped(line)}\n`).join('')).join('\n');
}

function statementLines(statement: FoundStatement): string[] {
  return labeled({
    Statement: [statement.query],
    Follower: [statement.follower],
    Processes: statement.processes.map((process) => `${processName(process)}: ${usesText(process)}`),
    ...statementFields(statement),
  });
}

function linesOf(entry: Entry): string[] {
  const { name, server, slot, shard, follower, ageMs, bytes, value } = entry;
  return labeled({
    Key: [name],
    Follower: follower === undefined ? [] : [follower],
    Server: [slot === undefined ? server : `${server} (shard ${shard}, slot ${slot})`],
    State: [stateText(entry)],
    Age: [ageMs === undefined ? 'unknown' : `at most ${timeText(Math.ceil(ageMs / 100) * 100)}`],
    Size: [bytes === undefined ? 'none, because the loader has returned notFound()' : readableBytes(bytes)],
    Tags: tagLines(entry),
    'Built from': keyLines(entry),
    'Depends on': dependencyLines(entry),
    Value: value === undefined ? [] : [value],
  });
}

function stateText({ freshForMs, staleForMs }: Entry): string {
  if (staleForMs !== undefined)
    return `stale for ${timeText(staleForMs)}, and served only within a grace period`;
  return freshForMs === undefined ? 'fresh, and never expires' : `fresh for another ${timeText(freshForMs)}`;
}

/** The quotes show a space at either end of a tag. */
function tagLines({ tags, state }: Entry): readonly string[] {
  if (tags !== 'unknown') return tags.length === 0 ? ['none'] : tags.map((tag) => `'${tag}'`);
  return [
    `unknown, because ${state === 'stale' ? 'servers list only those of fresh values' : 'this node is too old to list them'}`,
  ];
}

function keyLines({ builtFrom = [] }: Entry): readonly string[] {
  if (builtFrom === 'many')
    return ['too many keys to list, so it depends on all that begin with the same words'];
  return builtFrom.map((key) => `'${key}'`);
}

function dependencyLines({ dependsOn = [], isBrief, isAged, maxAgeMs }: Entry): string[] {
  if (maxAgeMs !== undefined) return [`no rows, because it was read with a maxAge of ${timeText(maxAgeMs)}`];
  return [
    dependsOn.flatMap(tableLines).sort(),
    isAged ? 'a value that was read with maxAge, with which it expires' : [],
    isBrief ? 'something that is not followed, so it is cached for a second at most' : [],
  ].flat();
}

function tableLines({ oid, table = `table ${oid}`, rows, hasAllUpdates }: Dependency): string[] {
  if (rows === true) return [`${table}: every change`];
  const conditions = rows.flatMap(Object.entries<string[]>).map(([column, values]) => {
    const sorted = values.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }));
    const list = sorted.map((value) => (/^-?\d+$/.test(value) ? value : `'${value}'`)).join(', ');
    return values.length === 1 ? `rows with ${column} = ${list}` : `rows with ${column} in (${list})`;
  });
  if (hasAllUpdates) conditions.push('every update and delete');
  return (conditions.length === 0 ? ['no rows'] : conditions).map((condition) => `${table}: ${condition}`);
}
