/**
 * Writes the probe: one query that finds the keys which the parameters do not reveal. Any role may run it, under any search path.
 *
 *   the keys of a joined table        SELECT team_id FROM users WHERE id = $1
 *   the members of a look-up column   SELECT id FROM users WHERE team_id = $1
 *
 * It needs no snapshot in common with the application's query. It reads only selections, and the value gets the tags of each. If one
 * of their rows changes in between, its tag is deleted after the load has begun, and the value is refused or invalidated.
 *
 * The members count only if they are read before the query, on the same server. A row that the query has seen was then either a member, or has got its
 * value since. A later probe would miss a row that has left in between, whose old value is not in the log.
 */
import type { KeyType } from '../catalog/catalog.pure.js';
import { type Fix, whyNoKey } from '../catalog/table-advice.pure.js';
import type { OwnQuery, ReadAnalysis } from './analysis.pure.js';
import { EQUALS } from './facts.pure.js';
import { givenKeys, keysOfSelection } from './given-keys.pure.js';
import { type Filter, MAX_PROBED_ROWS, type Probed, type Selection } from './narrowing.pure.js';

export interface Probe extends OwnQuery {
  /** The result is a JSON array, with a list of strings for each of these columns. */
  readonly outputs: readonly Probed[];
  readonly isBeforeQuery: boolean;
}

const SQL_TYPES: Readonly<Record<KeyType, string>> = {
  integer: 'pg_catalog.int8',
  text: 'pg_catalog.text',
  uuid: 'pg_catalog.uuid',
};

/**
 * Returns undefined if no answer could make the value more precise.
 *
 * @param wholeTables The tables that the value needs as a whole anyway. See `wholeTablesOf`.
 */
export function probeOf(
  analysis: ReadAnalysis,
  parameters: readonly unknown[],
  isBeforeQuery: boolean,
  wholeTables: ReadonlySet<string> = wholeTablesOf(analysis, parameters),
): Probe | undefined {
  const { selections } = analysis;
  const outputs: Probed[] = [];
  for (const [at, { table, filters, members, canProbeMembers }] of [...selections.entries()].reverse()) {
    const isNarrowed = !wholeTables.has(table.name);
    if (!isNarrowed && !outputs.some(({ selection }) => selection === at)) continue;
    const ownOutputs = isNarrowed && isBeforeQuery && canProbeMembers ? [members as Probed] : [];
    for (const output of [...ownOutputs, ...filters.flatMap(probedInputsOf)])
      if (positionOf(output, outputs) === -1) outputs.push(output);
  }
  if (outputs.length === 0) return undefined;
  const values: unknown[] = [];
  const steps = selections.flatMap((selection, at) => {
    const columns = outputs.filter((output) => output.selection === at).map(outputOf);
    if (columns.length === 0) return [];
    const where = conditionOf(selection, parameters, values);
    // The additional row shows that the list has been cut off.
    return `step${at} AS (SELECT ${columns.join(', ')} FROM ${selection.sql} WHERE ${where} LIMIT ${MAX_PROBED_ROWS + 1})`;
  });
  const lists = outputs.map((output) => `pg_catalog.to_json(${arrayOf(output)}::pg_catalog.text[])`);
  const text = `WITH ${steps.join(', ')} SELECT pg_catalog.to_json(ARRAY[${lists.join(', ')}])::pg_catalog.text`;
  return { text, values, outputs, isBeforeQuery };
}

/** Returns the names of the tables that this run of a query needs as a whole, whatever a probe would find. */
export function wholeTablesOf(
  { selections, wholeTables }: ReadAnalysis,
  parameters: readonly unknown[],
): Set<string> {
  const failed = new Set<number>();
  for (const [at, selection] of selections.entries()) {
    const hasFailedSource = selection.filters
      .flatMap(probedInputsOf)
      .some((one) => failed.has(one.selection));
    if (hasFailedSource || typeof keysOfSelection(selection, parameters) === 'string') failed.add(at);
  }
  return new Set([
    ...wholeTables.map(({ table }) => table),
    ...[...failed].map((at) => selections[at].table.name),
  ]);
}

/** Returns the changes of the schema after which a query would need no probe. There are none if it needs the keys of a join. */
export function fixesForProbe({ selections }: ReadAnalysis): Fix[] {
  if (selections.some(({ filters }) => filters.some((filter) => probedInputsOf(filter).length > 0)))
    return [];
  return selections.flatMap(({ table, filters, canProbeMembers }) =>
    canProbeMembers ? filters.flatMap(({ column }) => whyNoKey(table, column, true)?.fixes ?? []) : [],
  );
}

export function positionOf({ selection, column }: Probed, outputs: readonly Probed[]): number {
  return outputs.findIndex((output) => output.selection === selection && output.column === column);
}

/** The given keys are appended to `values`. */
function conditionOf(
  { filters, others }: Selection,
  parameters: readonly unknown[],
  values: unknown[],
): string {
  const comparisonsOf = (filter: Filter): string[] => {
    const arrays = probedInputsOf(filter).map(arrayOf);
    const keys = arrays.length < filter.inputs.length ? givenKeys(filter, parameters) : undefined;
    if (keys !== undefined) arrays.push(`$${values.push(keys)}::${SQL_TYPES[filter.type]}[]`);
    return [...new Set(arrays)].map((array) => `${quoted(filter.column)} ${EQUALS} ANY (${array})`);
  };
  const any = filters.flatMap(comparisonsOf).join(' OR ') || 'false';
  return [`(${any})`, ...others.flatMap(comparisonsOf)].join(' AND ');
}

/** The default collation yields to that of the column in the next step, whose index can then be used. */
function outputOf({ column, type }: Probed): string {
  return `${quoted(column)}::${SQL_TYPES[type]}${type === 'text' ? ' COLLATE pg_catalog."default"' : ''}`;
}

function arrayOf({ selection, column }: Probed): string {
  return `ARRAY(SELECT ${quoted(column)} FROM step${selection})`;
}

function probedInputsOf({ inputs }: Filter): Probed[] {
  return inputs.filter((input) => input.kind === 'probed');
}

function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
