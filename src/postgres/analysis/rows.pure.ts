/**
 * Applies an analysis to one run of its query, which happens on each miss. If the keys of a selection are not known for certain,
 * its table is needed as a whole, and so is every table that takes its keys from it.
 */
import type { Table } from '../catalog/catalog.pure.js';
import type { Dependency } from '../catalog/dependencies.pure.js';
import { spell, valueTags } from '../catalog/tags.pure.js';
import type { ReadAnalysis, Statement } from './analysis.pure.js';
import type { Given } from './conditions.pure.js';
import type { Filter, Probed, Selection, WholeTable } from './narrowing.pure.js';
import { MAX_PROBED_ROWS, positionOf } from './probe.pure.js';

export interface Rows {
  readonly dependencies: Dependency[];
  /** Each followed table that is needed as a whole, once. */
  readonly wholeTables: WholeTable[];
}

type Keys = { readonly values: readonly string[] } | { readonly reason: string };

const MAX_TAGS = 32;
const ODD_PARAMETER =
  'The query compares a key with a parameter whose value is not certain. Pass a string, a safe integer or a bigint, and a list as a flat array of these.';
const NO_PROBE =
  'The query joins this table, and the additional query that looks up its keys has failed, was too slow, or got no connection. If this lasts, check the log of PostgreSQL, the indexes of the joined columns, and the max option of the pool.';
const TOO_MANY_ROWS = `The query joins this table to more than ${MAX_PROBED_ROWS} rows, counted before its limits and other filters. Cache smaller parts separately.`;
const TOO_MANY_TAGS = `The query needs more keys of this table than fit into the ${MAX_TAGS} tags of a value. Cache smaller parts separately.`;

/** Returns the query that finds the keys of joined tables, if one is needed. Any role may run it, under any search path. */
export function probeOf({ probe }: ReadAnalysis, parameters: readonly unknown[]): Statement | undefined {
  // A step whose values are not certain finds nothing, and `rowsOf` ignores it.
  return (
    probe && { text: probe.text, values: probe.filters.map((filter) => givenKeys(filter, parameters) ?? []) }
  );
}

/** @param probed The result of the probe, or undefined if none has run or it has failed. */
export function rowsOf(
  analysis: ReadAnalysis,
  parameters: readonly unknown[],
  probed: string | undefined,
): Rows {
  return new Run(analysis, parameters, probed).rows;
}

/** Returns the constants and parameters by which the query finds its rows. */
export function lookedUpKeys({ selections }: ReadAnalysis, parameters: readonly unknown[]): string[] {
  return selections.flatMap(({ filters }) =>
    filters.flatMap((filter) => givenKeys(filter, parameters) ?? []),
  );
}

export class Run {
  readonly rows: Rows = { dependencies: [], wholeTables: [] };
  readonly #analysis: ReadAnalysis;
  readonly #parameters: readonly unknown[];
  readonly #probed: readonly (string | null)[][];
  /** For each selection so far, this says why its keys are not known. */
  readonly #failures: (string | undefined)[] = [];
  readonly #found: { table: Table; column: string; values: readonly string[] }[] = [];

  constructor(analysis: ReadAnalysis, parameters: readonly unknown[], probed: string | undefined) {
    this.#analysis = analysis;
    this.#parameters = parameters;
    this.#probed = probed === undefined ? [] : JSON.parse(probed);
    for (const table of analysis.unfollowed) this.rows.dependencies.push({ table, columns: [] });
    for (const { table, reason } of analysis.wholeTables) this.#addWhole(table, reason);
    for (const selection of analysis.selections) this.#failures.push(this.#select(selection));
    this.#widenBeyondTags();
    for (const { table, column, values } of this.#found)
      if (!this.#isWhole(table.name))
        this.rows.dependencies.push({ table: table.name, columns: [[column, values]] });
  }

  /** Returns the reason if it fails. */
  #select({ table, filters }: Selection): string | undefined {
    for (const filter of filters) {
      const keys = this.#keysOf(filter);
      if ('reason' in keys) {
        this.#addWhole(table.name, keys.reason);
        return keys.reason;
      }
      this.#found.push({ table, column: filter.column, values: keys.values });
    }
    return undefined;
  }

  #keysOf(filter: Filter): Keys {
    const given = givenKeys(filter, this.#parameters);
    if (given === undefined) return { reason: ODD_PARAMETER };
    const values = new Set(given);
    for (const input of filter.inputs) {
      if (input.kind !== 'probed') continue;
      const found = this.#probed[positionOf(input, this.#analysis.probe?.outputs ?? [])];
      const reason = this.earlierFailure(input) ?? (found === undefined ? NO_PROBE : this.overflowOf(found));
      if (reason !== undefined) return { reason };
      for (const value of found) if (value !== null) values.add(value);
    }
    return { values: [...values] };
  }

  earlierFailure({ selection }: Probed): string | undefined {
    return this.#failures[selection];
  }

  overflowOf(found: readonly unknown[]): string | undefined {
    return found.length > MAX_PROBED_ROWS ? TOO_MANY_ROWS : undefined;
  }

  /** This does what `tagsOf` would do later, in order to report it. A value has one tag for each table, and one for all. */
  #widenBeyondTags(): void {
    let left = MAX_TAGS - 1 - this.#analysis.tables.length;
    // A key has two tags at most, so the tags rarely have to be counted.
    if (this.#found.reduce((count, { values }) => count + 2 * values.length, 0) <= left) return;
    const byTable = new Map<string, Set<string>>();
    for (const { table, column, values } of this.#found) {
      const tags = values.slice(0, MAX_TAGS).flatMap((value) => valueTags(table, column, value));
      if (!this.#isWhole(table.name))
        byTable.set(table.name, new Set([...(byTable.get(table.name) ?? []), ...tags]));
    }
    for (const [table, { size }] of [...byTable].sort(([, a], [, b]) => a.size - b.size)) {
      if (size > left) this.#addWhole(table, TOO_MANY_TAGS);
      else left -= size;
    }
  }

  #addWhole(table: string, reason: string): void {
    if (this.#isWhole(table)) return;
    this.rows.wholeTables.push({ table, reason });
    this.rows.dependencies.push({ table, columns: [] });
  }

  #isWhole(name: string): boolean {
    return this.rows.wholeTables.some(({ table }) => table === name);
  }
}

/** Returns the constants and parameters of a filter as PostgreSQL prints them, or undefined if that is not certain. */
function givenKeys({ type, inputs }: Filter, parameters: readonly unknown[]): string[] | undefined {
  const keys: string[] = [];
  for (const input of inputs) {
    const values = input.kind === 'probed' ? [] : valuesOf(input, parameters);
    if (values === undefined) return undefined;
    for (const value of values) {
      // Both are sent as NULL, which is equal to nothing.
      if (value === null || value === undefined) continue;
      const key = spell(type, value);
      if (key === undefined) return undefined;
      keys.push(key);
    }
  }
  return keys;
}

function valuesOf(input: Given, parameters: readonly unknown[]): readonly unknown[] | undefined {
  if (input.kind === 'constant') return [input.value];
  if (input.index >= parameters.length) return undefined;
  const values = input.kind === 'list' ? (parameters[input.index] ?? []) : [parameters[input.index]];
  return Array.isArray(values) ? values : undefined;
}
