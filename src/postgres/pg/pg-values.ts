/**
 * Converts parameters and results as the application's own copy of `pg` does. Both conversions go through its class `Query`, so they
 * follow its version, its defaults and its type parsers.
 */
import type { Client, FieldDef, QueryResult } from 'pg';
import type { RawField, RawResult } from '../queries/stored-results.pure.js';

/** The part of a query's options that decides what its rows look like. */
export interface RowOptions {
  readonly rowMode?: unknown;
  readonly types?: unknown;
}

export type SentValue = string | Buffer | null;
export type FieldClass = new (...field: RawField) => FieldDef;
type ValueMapper = (value: unknown) => SentValue;

/** The methods by which `pg.Client` passes the server's messages to a query. The types of `pg` omit them. */
interface InnerQuery {
  readonly _result: { _types?: unknown };
  submit(connection: object): void;
  handleRowDescription(message: { fields: FieldDef[] }): void;
  handleDataRow(message: { fields: readonly (string | null)[] }): void;
  handleCommandComplete(message: { text: string }): void;
  handleReadyForQuery(): void;
}
type QueryClass = new (config: object) => InnerQuery;

/** With these options, a query returns its values as PostgreSQL has printed them. */
export const AS_TEXT = { rowMode: 'array', types: { getTypeParser: () => String } };

const mappers = new WeakMap<QueryClass, ValueMapper>();

/** Returns the parameters as they would be sent, or undefined if `pg` would reject one of them. */
export function sentValues(client: Client, values: readonly unknown[]): SentValue[] | undefined {
  try {
    const mapper = mapperOf(queryClassOf(client));
    return Array.from(values, (value) => {
      const sent = mapper(value);
      // The caller may reuse its buffer as soon as the call has returned.
      return typeof sent === 'string' || sent === null ? sent : Buffer.from(sent);
    });
  } catch {
    return undefined;
  }
}

export function copied(value: unknown): unknown {
  return Array.isArray(value) ? [...value] : value;
}

/** Returns a string that differs for any two lists of parameters. */
export function keyOfValues(values: readonly SentValue[]): string {
  return JSON.stringify(values.map((value) => (Buffer.isBuffer(value) ? [value.toString('base64')] : value)));
}

/** @param result The result of a query with the options AS_TEXT. */
export function rawResultOf({ fields, rows }: QueryResult): RawResult {
  const rawFields = fields.map(
    ({ name, tableID, columnID, dataTypeID, dataTypeSize, dataTypeModifier, format }): RawField => [
      name,
      tableID,
      columnID,
      dataTypeID,
      dataTypeSize,
      dataTypeModifier,
      format,
    ],
  );
  return { fields: rawFields, rows };
}

/** Returns the arguments that `pg` would pass to the callback of a query with this result. A type parser can cause an error. */
export function replay(
  client: Client,
  { rowMode, types }: RowOptions,
  { fields, rows }: RawResult,
  Field: FieldClass,
): unknown[] {
  let outcome: unknown[] = [];
  const callback = (...results: unknown[]): void => {
    outcome = results;
  };
  try {
    const query = new (queryClassOf(client))({ rowMode, types, callback });
    query._result._types ||= Reflect.get(client, '_types');
    query.handleRowDescription({ fields: fields.map((field) => new Field(...field)) });
    for (const row of rows) query.handleDataRow({ fields: row });
    query.handleCommandComplete({ text: `SELECT ${rows.length}` });
    query.handleReadyForQuery();
    return outcome;
  } catch (error) {
    return [error];
  }
}

function queryClassOf(client: Client): QueryClass {
  return Reflect.get(client.constructor, 'Query');
}

/** `pg` does not export its conversion, but hands it to the connection together with the values. */
function mapperOf(Query: QueryClass): ValueMapper {
  let mapper = mappers.get(Query);
  if (mapper !== undefined) return mapper;
  const bindingOf = (values: unknown[]): { values: SentValue[]; valueMapper?: ValueMapper } => {
    let binding = { values: [] };
    const ignore = (): void => {};
    const connection = {
      ...{ stream: {}, parsedStatements: {}, submittedNamedStatements: {} },
      ...{ parse: ignore, describe: ignore, execute: ignore, flush: ignore, sync: ignore },
      bind: (given: typeof binding) => (binding = given),
    };
    new Query({ text: 'SELECT $1', values }).submit(connection);
    return binding;
  };
  // Before version 8.5, pg converts the values itself.
  mapper = bindingOf([null]).valueMapper ?? ((value) => bindingOf([value]).values[0]);
  mappers.set(Query, mapper);
  return mapper;
}
