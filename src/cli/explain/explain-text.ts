/** What `nuthatch explain` has found, as `--json` prints it, and the text for people. */
import { escaped } from '../../admin/text/safe-text.js';
import { readableBytes, readableSeconds } from '../../base/index.js';
import type { TaggedRows } from '../../postgres/reads/explain-tags.pure.js';

const LABEL_COLUMNS = 12;
const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

export interface Report {
  readonly key: string;
  /** A key can have a plain value, and one for each follower and `maxAge`. */
  readonly entries: readonly Entry[];
  readonly notes: readonly string[];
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

export function reportText({ entries, notes }: Report): string {
  const paragraphs = [...entries.map(linesOf), notes].filter((lines) => lines.length > 0);
  return paragraphs.map((lines) => lines.map((line) => `${escaped(line)}\n`).join('')).join('\n');
}

function linesOf(entry: Entry): string[] {
  const { name, server, slot, shard, follower, ageMs, bytes, value } = entry;
  const fields: Record<string, readonly string[]> = {
    Key: [name],
    Follower: follower === undefined ? [] : [follower],
    Server: [slot === undefined ? server : `${server} (shard ${shard}, slot ${slot})`],
    State: [stateText(entry)],
    Age: [ageMs === undefined ? 'unknown' : `at most ${timeText(Math.ceil(ageMs / 100) * 100)}`],
    Size: [bytes === undefined ? 'none, because the loader has returned notFound()' : readableBytes(bytes)],
    Tags: tagLines(entry),
    'Depends on': dependencyLines(entry),
    Value: value === undefined ? [] : [value],
  };
  return Object.entries(fields).flatMap(([label, lines]) =>
    lines.map((line, at) => (at === 0 ? label : '').padEnd(LABEL_COLUMNS) + line),
  );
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

function timeText(ms: number): string {
  const unit = UNITS.find(([, unitMs]) => ms >= 2 * unitMs);
  return unit === undefined ? readableSeconds(ms) : `${Math.ceil((10 * ms) / unit[1]) / 10} ${unit[0]}`;
}
