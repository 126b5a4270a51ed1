/**
 * Writes the probe: one query that finds the keys of all joined tables, such as `SELECT team_id FROM users WHERE id = $1`. It ignores
 * the other filters of the application's query, so it also finds the keys of rows that do not match yet.
 *
 * It needs no snapshot in common with that query. It reads only selections, and the value gets the tags of each. If one of their
 * rows changes in between, its tag is deleted after the load has begun, and the value is refused or invalidated.
 */
import type { KeyType } from '../catalog/catalog.pure.js';
import { EQUALS } from './facts.pure.js';
import type { Filter, Probed, Selection } from './narrowing.pure.js';

/** A step reads one row more than this, to show that it has been cut off. */
export const MAX_PROBED_ROWS = 200;

export interface Probe {
  readonly text: string;
  /** Each parameter is an array with the given values of one of these filters. */
  readonly filters: readonly Filter[];
  /** The result is a JSON array, with a list of strings for each of these columns. */
  readonly outputs: readonly Probed[];
}

const SQL_TYPES: Readonly<Record<KeyType, string>> = {
  integer: 'pg_catalog.int8',
  text: 'pg_catalog.text',
  uuid: 'pg_catalog.uuid',
};

export function planProbe(selections: readonly Selection[]): Probe | undefined {
  const outputs: Probed[] = [];
  for (const input of selections.flatMap(({ filters }) => filters).flatMap(probedInputsOf))
    if (positionOf(input, outputs) === -1) outputs.push(input);
  if (outputs.length === 0) return undefined;
  const parameters: Filter[] = [];
  const steps = selections.flatMap(({ sql, filters }, at) => {
    const columns = outputs.filter(({ selection }) => selection === at).map(outputOf);
    if (columns.length === 0) return [];
    const where = filters.flatMap((filter) => comparisonsOf(filter, parameters)).join(' OR ') || 'false';
    return `step${at} AS (SELECT ${columns.join(', ')} FROM ${sql} WHERE ${where} LIMIT ${MAX_PROBED_ROWS + 1})`;
  });
  const lists = outputs.map((output) => `pg_catalog.to_json(${arrayOf(output)}::pg_catalog.text[])`);
  const text = `WITH ${steps.join(', ')} SELECT pg_catalog.to_json(ARRAY[${lists.join(', ')}])::pg_catalog.text`;
  return { text, filters: parameters, outputs };
}

export function positionOf({ selection, column }: Probed, outputs: readonly Probed[]): number {
  return outputs.findIndex((output) => output.selection === selection && output.column === column);
}

/** If the filter has given values, it is appended to `parameters`. */
function comparisonsOf(filter: Filter, parameters: Filter[]): string[] {
  const arrays = probedInputsOf(filter).map(arrayOf);
  if (arrays.length < filter.inputs.length)
    arrays.push(`$${parameters.push(filter)}::${SQL_TYPES[filter.type]}[]`);
  return [...new Set(arrays)].map((array) => `${quoted(filter.column)} ${EQUALS} ANY (${array})`);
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
