/**
 * Explains why a query depends on more rows than it reads, and finds the changes of the schema that would help.
 *
 * For that, it narrows the query a second time, as if every column had an index and its old value in the log. That shows all
 * missing changes at once, also for the tables that are only joined to an imprecise one. Each use then takes its values from
 * earlier ones, so following them always ends at a cause.
 */
import type { Table } from '../catalog/catalog.pure.js';
import { type ColumnObstacle, type Fix, quoted, whyNoKey } from '../catalog/table-advice.pure.js';
import type { Condition, Equality } from './conditions.pure.js';
import { MAX_PROBED_ROWS, Narrowing, type Selection, type Use } from './narrowing.pure.js';

export interface Loss {
  readonly table: string;
  /** Complete sentences that include the remedy, if there is one. */
  readonly reason: string;
  readonly fixes: readonly Fix[];
}

/** A selection is reported if it has at least this many rows, and a change of the schema would divide them by this factor. */
const COARSE = { rows: 50, factor: 10 };
const BY_EQUALITY =
  'by comparing a column of type integer, uuid or text for equality. Such a filter must be in every branch of an OR, and inside any subquery that has a limit, a window or a set operation.';

export class Losses {
  readonly #actual: Narrowing;
  #ideal: Narrowing | undefined;

  constructor(actual: Narrowing) {
    this.#actual = actual;
  }

  wholeTables(): Loss[] {
    return this.#actual.uses.flatMap((use, at) => {
      if (use.table === undefined || use.selection !== undefined) return [];
      return this.#fixable(at, '') ?? { table: use.table.name, reason: this.#whyWhole(at), fixes: [] };
    });
  }

  coarseTables(): Loss[] {
    return this.#actual.uses.flatMap(({ relation }, at) => {
      const actual = selectionOf(this.#actual, at);
      if (actual === undefined || actual.rows < COARSE.rows) return [];
      const columns = actual.filters.map(({ column }) => quoted(column)).join(' or ');
      const rows = Math.round(relation.rowCount > 0 ? Math.min(actual.rows, relation.rowCount) : actual.rows);
      const start = `The result depends on all rows with the same ${columns}, which are about ${rows}. `;
      // The estimate for the keys from another table is too rough to report.
      const isMost =
        actual.sources.length === 0 && relation.rowCount > 0 && actual.rows > relation.rowCount / 2;
      const unfixable = isMost
        ? { table: relation.table, reason: `${start}That is most of the table.`, fixes: [] }
        : [];
      return (this.#isImprovable(at) ? this.#fixable(at, start) : undefined) ?? unfixable;
    });
  }

  get #best(): Narrowing {
    this.#ideal ??= new Narrowing({ ...this.#actual.options, isIdeal: true });
    return this.#ideal;
  }

  #isImprovable(at: number): boolean {
    const rows = selectionOf(this.#actual, at)?.rows ?? Number.POSITIVE_INFINITY;
    return rows >= COARSE.rows && COARSE.factor * (selectionOf(this.#best, at)?.rows ?? rows) < rows;
  }

  /** Returns undefined if no column of this use, or of those that it is joined to, is the cause. */
  #fixable(at: number, start: string): Loss | undefined {
    const causes = [...reachable(at, (use) => this.#improvableSourcesOf(use))].flatMap((use) => {
      const best = selectionOf(this.#best, use);
      const needsOldValue = !best?.canProbeMembers || best.rows > MAX_PROBED_ROWS;
      return (best?.filters ?? []).flatMap(({ column }) => {
        const obstacle = whyNoKey(best?.table as Table, column, needsOldValue);
        return obstacle === undefined
          ? []
          : { use, column, obstacle: ifSelective(best as Selection, obstacle) };
      });
    });
    if (causes.length === 0) return undefined;
    const [{ use, column, obstacle }] = causes;
    return {
      table: this.#actual.uses[at].relation.table,
      reason: start + this.#joinTo(at, use) + describeColumn(column, obstacle),
      fixes: causes.flatMap((cause) => cause.obstacle.fixes),
    };
  }

  #improvableSourcesOf(at: number): number[] {
    return (selectionOf(this.#best, at)?.sources ?? []).filter((source) => this.#isImprovable(source));
  }

  /** Looks for the nearest cause among this use and those that it is joined to, as long as they are not narrowed either. */
  #whyWhole(at: number): string {
    const { uses } = this.#best;
    const unnarrowedSourcesOf = (use: number): number[] =>
      sourcesOf(uses[use]).filter((source) => uses[source].selection === undefined);
    const joined = reachable(at, unnarrowedSourcesOf);
    for (const use of joined) {
      const reason = this.#ownCauseOf(uses[use]);
      if (reason !== undefined) return this.#joinTo(at, use) + reason;
    }
    return joined.size > 1
      ? `The query limits neither this table nor those that it is joined to ${BY_EQUALITY}`
      : `The query does not limit this table ${BY_EQUALITY}`;
  }

  #ownCauseOf({ relation, table, conditions }: Use): string | undefined {
    const best = this.#best;
    if (table === undefined) return 'That table is not followed.';
    const equalities = conditions.flatMap(equalitiesOf);
    for (const equality of equalities.filter(({ sources }) => sources.every((one) => best.inputsOf(one)))) {
      const { name } = relation.columns[equality.column];
      if (!best.isExact(equality))
        return `The query compares the column ${quoted(name)} under a collation in which different strings can be equal.`;
      const obstacle = whyNoKey(table, name, false);
      if (obstacle?.fixes.length === 0) return describeColumn(name, obstacle);
    }
    for (const source of equalities.flatMap(({ sources }) => sources)) {
      const other = source.kind === 'column' ? best.uses[source.use] : undefined;
      if (other?.selection === undefined || best.inputsOf(source) !== undefined) continue;
      const obstacle = other.relation.hasRowSecurity
        ? 'it has row-level security'
        : 'the role may not read them, their type is not integer, uuid or text, or no index begins with the column that selects them';
      return `The query joins ${relation.sql} to ${other.relation.sql}, whose keys cannot be looked up, because ${obstacle}. If you can edit the query, also compare a key of ${relation.sql} with a parameter, or read it in a query of its own.`;
    }
    return undefined;
  }

  #joinTo(at: number, cause: number): string {
    return cause === at ? '' : `The query joins this table to ${this.#actual.uses[cause].relation.sql}. `;
  }
}

/** Drops the remedy of a selection that would remain a large part of its table. */
export function ifSelective({ isSelective }: Selection, obstacle: ColumnObstacle): ColumnObstacle {
  return isSelective ? obstacle : { reason: 'a large part of the table has the same value there', fixes: [] };
}

export function describeColumn(column: string, { reason, remedy }: ColumnObstacle): string {
  const cause = `The query compares the column ${quoted(column)}, but ${reason}.`;
  return remedy === undefined ? cause : `${cause} To depend only on the matching rows, ${remedy}`;
}

function selectionOf({ uses, selections }: Narrowing, at: number): Selection | undefined {
  const { selection } = uses[at];
  return selection === undefined ? undefined : selections[selection];
}

/** Returns `start` and the uses that can be reached from it, the nearest ones first. */
function reachable(start: number, next: (use: number) => readonly number[]): Set<number> {
  const found = new Set([start]);
  for (const use of found) for (const other of next(use)) found.add(other);
  return found;
}

function sourcesOf({ conditions }: Use): number[] {
  const sources = conditions.flatMap(equalitiesOf).flatMap((equality) => equality.sources);
  return sources.flatMap((source) => (source.kind === 'column' ? source.use : []));
}

function equalitiesOf(condition: Condition): Equality[] {
  return condition.kind === 'equality' ? [condition] : condition.branches.flat().flatMap(equalitiesOf);
}
