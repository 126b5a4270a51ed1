/**
 * Chooses the condition by which each use of a table is narrowed to some of its rows.
 *
 * Uses are narrowed one at a time, starting with the fewest estimated rows, and take values only from those before them. Each
 * step leaves the result of the query as it is, so all of them together do. Two tables can never narrow each other.
 */
import { type Catalog, type KeyType, type Table, typeOfColumn } from '../catalog/catalog.pure.js';
import { whyUnusable } from '../catalog/table-advice.pure.js';
import { KEY_TYPE_BY_OID } from './built-ins.pure.js';
import type { Condition, Equality, Given, Source } from './conditions.pure.js';
import type { Column, Facts, Relation } from './facts.pure.js';
import { Budget } from './unclear.pure.js';

/** A probe reads the keys of a selection only if that has at most this many rows. */
export const MAX_PROBED_ROWS = 200;

/** The rows of a table that match any of `filters`, and all of `others`. */
export interface Selection {
  readonly table: Table;
  /** The quoted name of the table or partition that the query reads. */
  readonly sql: string;
  readonly filters: readonly Filter[];
  /** The further equalities with known values. They let the probe use the same index as the query, and find fewer rows. */
  readonly others: readonly Filter[];
  /** The primary keys of the rows. It is undefined unless a filter has a look-up column, and the role can read them. */
  readonly members: Probed | undefined;
  /** False if there are no `members`, or a probe would scan a large table for them. The result of the query may still have them. */
  readonly canProbeMembers: boolean;
  /** The estimated number of rows that match `filters`. */
  readonly rows: number;
  /** False if those are a large part of the table, so that no change of the schema would save many reloads. */
  readonly isSelective: boolean;
  /** The uses from which the filters take their values. */
  readonly sources: readonly number[];
}

export interface Filter {
  readonly column: string;
  readonly type: KeyType;
  readonly inputs: readonly Input[];
}

/** The values that a column has in a selection. The probe finds them. */
export interface Probed {
  readonly kind: 'probed';
  readonly selection: number;
  readonly column: string;
  readonly type: KeyType;
}

export type Input = Given | Probed;

export interface Use {
  readonly relation: Relation;
  /** It is undefined if the table is not followed. */
  readonly table: Table | undefined;
  readonly conditions: readonly Condition[];
  /** Its index in `selections`, once it has been narrowed. */
  selection?: number;
}

export interface NarrowingOptions {
  /** The relation of each use. */
  readonly relations: readonly Relation[];
  readonly conditions: readonly Condition[];
  readonly facts: Facts;
  readonly catalog: Catalog;
  /** If this is true, every column counts as usable that a change of the schema could make so. The result is only for advice. */
  readonly isIdeal?: boolean;
}

interface Choice extends Pick<Selection, 'filters' | 'rows' | 'sources'> {
  /** The choice with the lowest cost wins. */
  readonly cost: number;
}

/** A constant counts as several values, because it tends to be a common one, such as a status. */
const ASSUMED_VALUES = { parameter: 1, constant: 3, list: 5 };
const ASSUMED_ROWS_PER_VALUE = 20;
/** This prefers a column that is unique to one that only appears so in the statistics. */
const MIN_ROWS_UNLESS_UNIQUE = 1.1;
/** A look-up column needs a probe, and a tag for each row. It is chosen over a key only if it selects clearly fewer rows. */
const LOOKUP_COST = { fixed: 10, perRow: 2 };
/** Without its members, a look-up depends on every update of its table, so any key is better. */
const COST_WITHOUT_MEMBERS = 1e12;
const MAX_SELECTIVE_SHARE = 1 / 4;
/** The query waits for its probe, and may itself be fast because of an index that the probe cannot use. */
const MAX_SCANNED_ROWS = 20_000;

export class Narrowing {
  readonly options: NarrowingOptions;
  readonly uses: readonly Use[];
  readonly selections: Selection[] = [];
  readonly #budget = new Budget();

  constructor(options: NarrowingOptions) {
    this.options = options;
    this.uses = options.relations.map((relation, at) => ({
      relation,
      table: options.catalog.tables.get(relation.table),
      conditions: options.conditions.filter(({ use }) => use === at),
    }));
    for (let next = this.#next(); next !== undefined; next = this.#next()) this.#select(next.use, next);
  }

  /** The two types differ while the catalog has not yet caught up with an altered column. */
  keyTypeOf(table: Table, column: Column): KeyType | undefined {
    const type = KEY_TYPE_BY_OID.get(column.type);
    if (!this.options.isIdeal) return type === typeOfColumn(table, column.name) ? type : undefined;
    const known = table.facts.columns.find(({ name }) => name === column.name);
    return known !== undefined && whyUnusable(table.facts, known) === undefined ? type : undefined;
  }

  isExact({ collation }: Equality): boolean {
    return !this.options.facts.looseCollations.includes(collation);
  }

  /** The probe can run in another session, from which a policy could hide rows that the query has seen. */
  mayProbe({ hasRowSecurity, columns }: Relation, names: readonly string[]): boolean {
    return (
      !hasRowSecurity &&
      Object.values(columns).every(({ name, isReadable }) => isReadable || !names.includes(name))
    );
  }

  /** Returns undefined if the values of the source are not known, and cannot be probed. */
  inputsOf(source: Source): readonly Input[] | undefined {
    this.#budget.spend();
    if (source.kind !== 'column') return [source];
    const { relation, selection } = this.uses[source.use];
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
    if (this.#needsLongScan(this.uses[source.use], filters)) return undefined;
    return [{ kind: 'probed', selection, column: name, type }];
  }

  #next(): (Choice & { use: Use }) | undefined {
    const remaining = this.uses.filter((use) => use.table !== undefined && use.selection === undefined);
    return cheapest(
      remaining.map((use) => {
        const choice = this.#best(use.conditions);
        return choice && { ...choice, use };
      }),
    );
  }

  #select(use: Use, { filters, rows, sources }: Choice): void {
    const { relation } = use;
    const table = use.table as Table;
    const selection = this.selections.length;
    const hasLookup = filters.some(({ column }) => !table.keys.has(column));
    const identity = hasLookup ? this.#identityOf(use, filters) : undefined;
    this.selections.push({
      table,
      sql: relation.sql,
      filters,
      others: this.#othersOf(use, filters),
      members: identity && { kind: 'probed', selection, ...identity },
      canProbeMembers: identity !== undefined && !this.#needsLongScan(use, filters),
      rows,
      isSelective: relation.rowCount <= MAX_PROBED_ROWS || rows <= MAX_SELECTIVE_SHARE * relation.rowCount,
      sources,
    });
    use.selection = selection;
  }

  #best(conditions: readonly Condition[]): Choice | undefined {
    return cheapest(
      conditions.map((one) =>
        one.kind === 'equality'
          ? this.#ofEquality(one)
          : union(one.branches.map((branch) => this.#best(branch))),
      ),
    );
  }

  #ofEquality(equality: Equality): Choice | undefined {
    this.#budget.spend();
    const use = this.uses[equality.use];
    const table = use.table as Table;
    const column = use.relation.columns[equality.column];
    const type = this.keyTypeOf(table, column);
    if (type === undefined || !this.isExact(equality)) return undefined;
    const inputs = equality.sources.flatMap((source) => this.inputsOf(source));
    if (!inputs.every((input) => input !== undefined)) return undefined;
    const counts = inputs.map((input) =>
      input.kind === 'probed' ? this.selections[input.selection].rows : ASSUMED_VALUES[input.kind],
    );
    const rows = sum(counts) * rowsPerValue(use.relation, column);
    const filters = [{ column: column.name, type, inputs }];
    const sources = equality.sources.flatMap((source) => (source.kind === 'column' ? source.use : []));
    if (table.keys.has(column.name)) return { filters, rows, sources, cost: rows };
    const hasMembers = this.#identityOf(use, filters) !== undefined && !this.#needsLongScan(use, filters);
    const isPrecise = this.options.isIdeal || (rows <= MAX_PROBED_ROWS && hasMembers);
    const cost = (isPrecise ? LOOKUP_COST.fixed : COST_WITHOUT_MEMBERS) + LOOKUP_COST.perRow * rows;
    return { filters, rows, sources, cost };
  }

  /** One column of the replica identity is enough to notice that a row has changed. This returns the most selective one. */
  #identityOf({ relation, table }: Use, filters: readonly Filter[]): Omit<Filter, 'inputs'> | undefined {
    const [column] = Object.values(relation.columns)
      .filter((one) => table?.keys.has(one.name) && this.keyTypeOf(table, one) !== undefined)
      .sort((a, b) => rowsPerValue(relation, a) - rowsPerValue(relation, b));
    const names = filters.map((filter) => filter.column);
    if (column === undefined || !this.mayProbe(relation, [column.name, ...names])) return undefined;
    return { column: column.name, type: KEY_TYPE_BY_OID.get(column.type) as KeyType };
  }

  /** A look-up column need not begin an index. It may have only a foreign key. */
  #needsLongScan(use: Use, filters: readonly Filter[]): boolean {
    const { relation, table } = use;
    const leadsIndex = ({ column }: Filter): boolean =>
      Object.values(relation.columns).some((one) => one.name === column && one.leadsIndex);
    return (
      relation.rowCount > MAX_SCANNED_ROWS &&
      filters.some((filter) => table?.lookups.has(filter.column) && !leadsIndex(filter)) &&
      !this.#othersOf(use, filters).some(leadsIndex)
    );
  }

  #othersOf({ relation, conditions }: Use, filters: readonly Filter[]): Filter[] {
    return conditions.flatMap((condition): Filter[] => {
      if (condition.kind !== 'equality' || !this.isExact(condition)) return [];
      const { name, type: oid, isReadable } = relation.columns[condition.column];
      const [type, inputs] = [KEY_TYPE_BY_OID.get(oid), condition.sources];
      if (type === undefined || !isReadable || filters.some(({ column }) => column === name)) return [];
      return inputs.every((input) => input.kind !== 'column') ? [{ column: name, type, inputs }] : [];
    });
  }
}

/** Combines the choices for the branches of an OR into one filter for each column. */
function union(choices: readonly (Choice | undefined)[]): Choice | undefined {
  if (!choices.every((choice) => choice !== undefined)) return undefined;
  const all = choices.flatMap((choice) => choice.filters);
  const filters = [...new Map(all.map(({ column, type }) => [column, type]))].map(([column, type]) => {
    const inputs = all.filter((filter) => filter.column === column).flatMap((filter) => filter.inputs);
    return { column, type, inputs: [...new Set(inputs)] };
  });
  return {
    filters,
    rows: sum(choices.map(({ rows }) => rows)),
    sources: [...new Set(choices.flatMap(({ sources }) => sources))],
    cost: sum(choices.map(({ cost }) => cost)),
  };
}

function rowsPerValue({ rowCount }: Relation, { isUnique, distinct }: Column): number {
  if (isUnique) return 1;
  if (distinct === null || distinct === 0) return ASSUMED_ROWS_PER_VALUE;
  return Math.max(MIN_ROWS_UNLESS_UNIQUE, distinct < 0 ? -1 / distinct : rowCount / distinct);
}

function cheapest<T extends Choice>(choices: readonly (T | undefined)[]): T | undefined {
  return choices.filter((choice) => choice !== undefined).sort((a, b) => a.cost - b.cost)[0];
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
