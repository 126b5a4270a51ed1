/**
 * Chooses the condition by which each use of a table is narrowed to some of its rows.
 *
 * Uses are narrowed one at a time, starting with the fewest estimated rows, and take values only from those before them. Each
 * step leaves the result of the query as it is, so all of them together do. Two tables can never narrow each other.
 */
import type { Catalog, KeyType, Table } from '../catalog/catalog.pure.js';
import { describeComparedColumn } from '../catalog/table-advice.pure.js';
import { KEY_TYPE_BY_OID } from './built-ins.pure.js';
import type { Condition, Equality, Given, Source } from './conditions.pure.js';
import type { Column, Facts, Relation } from './facts.pure.js';
import { Budget } from './unclear.pure.js';

/** The rows of a table that match any of the filters. */
export interface Selection {
  readonly table: Table;
  /** The quoted name of the table or partition that the query reads. */
  readonly sql: string;
  readonly filters: readonly Filter[];
}

export interface Filter {
  readonly column: string;
  readonly type: KeyType;
  readonly inputs: readonly Input[];
}

/** The values that a column has in an earlier selection. The probe finds them. */
export interface Probed {
  readonly kind: 'probed';
  readonly selection: number;
  readonly column: string;
  readonly type: KeyType;
}

export type Input = Given | Probed;

export interface WholeTable {
  readonly table: string;
  /** Complete sentences that include the remedy, if there is one. */
  readonly reason: string;
}

interface Choice {
  readonly filters: readonly Filter[];
  readonly rows: number;
}

interface Use {
  readonly relation: Relation;
  /** It is undefined if the table is not followed. */
  readonly table: Table | undefined;
  readonly conditions: readonly Condition[];
  /** Its index in `selections`, once it has been narrowed. */
  selection?: number;
}

/** A constant counts as several values, because it tends to be a common one, such as a status. */
const ASSUMED_VALUES = { parameter: 1, constant: 3, list: 5 };
const ASSUMED_ROWS_PER_VALUE = 20;
/** This prefers a column that is unique to one that only appears so in the statistics. */
const MIN_ROWS_UNLESS_UNIQUE = 1.1;

export class Narrowing {
  readonly selections: Selection[] = [];
  /** The estimated size of each selection. */
  readonly #rows: number[] = [];
  readonly #uses: readonly Use[];
  readonly #looseCollations: readonly number[];
  readonly #budget = new Budget();

  /** @param relations The relation of each use. */
  constructor(
    relations: readonly Relation[],
    conditions: readonly Condition[],
    facts: Facts,
    catalog: Catalog,
  ) {
    this.#looseCollations = facts.looseCollations;
    this.#uses = relations.map((relation, at) => ({
      relation,
      table: catalog.tables.get(relation.table),
      conditions: conditions.filter(({ use }) => use === at),
    }));
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      const { use, filters, rows } = next;
      use.selection = this.selections.length;
      this.selections.push({ table: use.table as Table, sql: use.relation.sql, filters });
      this.#rows.push(rows);
    }
  }

  /** Returns the followed tables that have a use which could not be narrowed. */
  wholeTables(): WholeTable[] {
    return this.#remaining().map((use) => ({ table: use.relation.table, reason: this.#whyWhole(use) }));
  }

  #remaining(): Use[] {
    return this.#uses.filter((use) => use.table !== undefined && use.selection === undefined);
  }

  #next(): (Choice & { use: Use }) | undefined {
    return smallest(
      this.#remaining().map((use) => {
        const choice = this.#best(use.conditions);
        return choice && { ...choice, use };
      }),
    );
  }

  #best(conditions: readonly Condition[]): Choice | undefined {
    return smallest(
      conditions.map((one) =>
        one.kind === 'equality'
          ? this.#ofEquality(one)
          : union(one.branches.map((branch) => this.#best(branch))),
      ),
    );
  }

  #ofEquality(equality: Equality): Choice | undefined {
    this.#budget.spend();
    const { relation, table } = this.#uses[equality.use];
    const column = relation.columns[equality.column];
    const type = this.keyTypeOf(table as Table, column);
    if (type === undefined || !this.isExact(equality)) return undefined;
    const inputs = equality.sources.flatMap((source) => this.#inputsOf(source));
    if (!inputs.every((input) => input !== undefined)) return undefined;
    const counts = inputs.map((input) =>
      input.kind === 'probed' ? this.#rows[input.selection] : ASSUMED_VALUES[input.kind],
    );
    return {
      filters: [{ column: column.name, type, inputs }],
      rows: sum(counts) * rowsPerValue(relation, column),
    };
  }

  /** The two types differ while the catalog has not yet caught up with an altered column. */
  keyTypeOf({ keys }: Table, column: Column): KeyType | undefined {
    const type = keys.get(column.name);
    return type === KEY_TYPE_BY_OID.get(column.type) ? type : undefined;
  }

  isExact({ collation }: Equality): boolean {
    return !this.#looseCollations.includes(collation);
  }

  #inputsOf(source: Source): readonly Input[] | undefined {
    this.#budget.spend();
    if (source.kind !== 'column') return [source];
    const { relation, selection } = this.#uses[source.use];
    if (selection === undefined) return undefined;
    const { filters } = this.selections[selection];
    const { name } = relation.columns[source.column];
    // If the other table has been narrowed by this very column, its values are known without a probe.
    if (filters.length === 1 && filters[0].column === name) {
      this.#budget.spend(filters[0].inputs.length);
      return filters[0].inputs;
    }
    const type = KEY_TYPE_BY_OID.get(relation.columns[source.column].type);
    if (type === undefined || !this.mayProbe(relation, [name, ...filters.map(({ column }) => column)]))
      return undefined;
    return [{ kind: 'probed', selection, column: name, type }];
  }

  /** The probe runs in another session, from which a policy could hide rows that the query has seen. */
  mayProbe({ hasRowSecurity, columns }: Relation, names: readonly string[]): boolean {
    return (
      !hasRowSecurity &&
      Object.values(columns).every(({ name, isReadable }) => isReadable || !names.includes(name))
    );
  }

  /** It first looks for an equality whose values are known, because only there would a change of this table help. */
  #whyWhole({ relation, table, conditions }: Use): string {
    const equalities = conditions.flatMap(equalitiesOf);
    const isUnknown = (source: Source): boolean => this.#inputsOf(source) === undefined;
    for (const equality of equalities.filter(({ sources }) => !sources.some(isUnknown))) {
      const { name } = relation.columns[equality.column];
      if (!this.isExact(equality))
        return `The query compares the column ${name} under a collation in which different strings can be equal.`;
      const reason = describeComparedColumn(table as Table, name);
      if (reason !== undefined) return reason;
    }
    const source = equalities.flatMap(({ sources }) => sources).find(isUnknown);
    if (source?.kind === 'column') return whyNotJoined(this.#uses[source.use]);
    return 'The query does not limit this table by comparing a column of type integer, uuid or text for equality. Such a filter must be in every branch of an OR, and inside any subquery that has a limit, a window or a set operation.';
  }
}

function whyNotJoined({ relation, selection }: Use): string {
  const start = `The query joins this table to ${relation.sql}`;
  if (selection === undefined) return `${start}, which is also needed as a whole.`;
  const obstacle = relation.hasRowSecurity
    ? 'it has row-level security'
    : 'the role may not read them, or their type is not integer, uuid or text';
  return `${start}, whose keys cannot be looked up, because ${obstacle}. Also compare a key of this table with a parameter, or read it in a query of its own.`;
}

function equalitiesOf(condition: Condition): Equality[] {
  return condition.kind === 'equality' ? [condition] : condition.branches.flat().flatMap(equalitiesOf);
}

/** Combines the choices for the branches of an OR into one filter for each column. */
function union(choices: readonly (Choice | undefined)[]): Choice | undefined {
  if (!choices.every((choice) => choice !== undefined)) return undefined;
  const all = choices.flatMap((choice) => choice.filters);
  const filters = [...new Map(all.map(({ column, type }) => [column, type]))].map(([column, type]) => {
    const inputs = all.filter((filter) => filter.column === column).flatMap((filter) => filter.inputs);
    return { column, type, inputs: [...new Set(inputs)] };
  });
  return { filters, rows: sum(choices.map(({ rows }) => rows)) };
}

function rowsPerValue({ rowCount }: Relation, { isUnique, distinct }: Column): number {
  if (isUnique) return 1;
  if (distinct === null || distinct === 0) return ASSUMED_ROWS_PER_VALUE;
  return Math.max(MIN_ROWS_UNLESS_UNIQUE, distinct < 0 ? -1 / distinct : rowCount / distinct);
}

function smallest<T extends Choice>(choices: readonly (T | undefined)[]): T | undefined {
  return choices.filter((choice) => choice !== undefined).sort((a, b) => a.rows - b.rows)[0];
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
