/**
 * Builds the result of a hit in memory by copying rows that were parsed earlier. A primitive value is reused and a date is cloned, if the
 * caller has the type parser that has made it, and that still gives the same result for the first row. Every other value is parsed again, so no two callers share an object.
 */
import type { Client, QueryResult } from 'pg';
import type { RawResult } from '../queries/stored-results.pure.js';
import { internalsOf, type ResultInternals } from './pg-internals.js';
import { fieldsOf, type ResultClasses, type RowOptions, replay } from './pg-values.js';

type Parser = (text: string) => unknown;
/** An object, or with `rowMode: 'array'` an array. */
type Row = Record<string | number, unknown>;
type Result = QueryResult<Row> & ResultInternals;

interface Types {
  getTypeParser(oid: number, format: string): Parser;
}

interface Column {
  readonly at: number;
  readonly property: string | number;
  readonly oid: number;
  readonly parser: Parser;
  /** The first row in which the column is not null, or -1. */
  readonly sample: number;
  readonly holds: 'primitives' | 'dates' | 'objects';
}

interface Template {
  readonly classes: ResultClasses;
  readonly isArray: boolean;
  /** The result that `pg` has made. Nobody else has it. */
  readonly first: Result;
  readonly columns: readonly Column[];
}

const templates = new WeakMap<RawResult, Template>();

/** Works like `replay`, but is faster for a result that it has seen before. */
export function replayKept(
  client: Client,
  options: RowOptions,
  raw: RawResult,
  classes: ResultClasses | undefined,
): unknown[] {
  const types = (options.types || internalsOf(client)._types) as Types;
  const isArray = options.rowMode === 'array';
  try {
    let template = templates.get(raw);
    if (template?.isArray !== isArray || template.classes.Result !== classes?.Result) {
      const [error, first] = replay(client, options, raw, classes);
      if (error || classes === undefined) return [error];
      template = templateOf(first as Result, raw, types, isArray, classes);
      templates.set(raw, template);
    }
    const { first } = template;
    const made = new template.classes.Result(options.rowMode, types) as Result;
    made.command = first.command;
    made.rowCount = first.rowCount;
    made._parsers = first._parsers;
    if ('_prebuiltEmptyResultObject' in made)
      made._prebuiltEmptyResultObject = first._prebuiltEmptyResultObject;
    made.fields = fieldsOf(raw.fields, template.classes);
    made.rows = copyRows(template, raw, types);
    return [null, made];
  } catch (error) {
    return [error];
  }
}

function templateOf(
  first: Result,
  raw: RawResult,
  types: Types,
  isArray: boolean,
  classes: ResultClasses,
): Template {
  const { rows } = first;
  // Of several columns with one name, the last one counts.
  const columns = new Map<string | number, Column>();
  for (const [at, [name, , , oid]] of raw.fields.entries()) {
    const property = isArray ? at : name;
    const objects = rows.map((row) => row[property]).filter((value) => Object(value) === value);
    const holds = objects.length === 0 ? 'primitives' : objects.every(isPlainDate) ? 'dates' : 'objects';
    columns.set(property, {
      at,
      property,
      oid,
      parser: types.getTypeParser(oid, 'text'),
      sample: raw.rows.findIndex((row) => row[at] !== null),
      holds,
    });
  }
  for (const { holds, property } of columns.values())
    if (holds === 'objects') for (const row of rows) row[property] = null;
  return { classes, isArray, first, columns: [...columns.values()] };
}

function copyRows(
  { isArray, columns, first: { rows: parsed } }: Template,
  raw: RawResult,
  types: Types,
): Row[] {
  const rows = parsed.map(isArray ? copyArray : copyObject);
  for (const { at, property, oid, parser: known, sample, holds } of columns) {
    if (sample === -1) continue;
    const parser = types.getTypeParser(oid, 'text');
    const probed = parser(raw.rows[sample][at] as string);
    const isSame = parser === known && holds !== 'objects' && isSameValue(probed, parsed[sample][property]);
    if (isSame && holds === 'primitives') continue;
    rows[sample][property] = probed;
    for (let index = sample + 1; index < rows.length; index++) {
      const text = raw.rows[index][at];
      const value = parsed[index][property];
      if (text !== null)
        rows[index][property] = isSame && value instanceof Date ? new Date(value.getTime()) : parser(text);
    }
  }
  return rows;
}

function isSameValue(one: unknown, other: unknown): boolean {
  return one === other || (one instanceof Date && other instanceof Date && one.getTime() === other.getTime());
}

function copyArray(row: Row): Row {
  return (row as unknown as unknown[]).slice() as unknown as Row;
}

function copyObject(row: Row): Row {
  return { ...row };
}

function isPlainDate(value: unknown): boolean {
  return Object.getPrototypeOf(value) === Date.prototype && Reflect.ownKeys(value as Date).length === 0;
}
