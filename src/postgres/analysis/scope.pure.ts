/**
 * Traces expressions to the columns of tables, through joins, subqueries, views and CTEs. Each query has a scope with the entries
 * of its FROM clause. A CTE gets a new scope for each reference, because each reference has its own filters.
 */
import { ENTRY, withoutCasts } from './built-ins.pure.js';
import { isTable } from './survey.pure.js';
import type { TreeNode } from './tree.pure.js';
import { Budget, tooComplex } from './unclear.pure.js';

const MAX_USES = 200;
const MAX_SCOPES = 500;
/** With one of these, an output row can depend on input rows that have other values in the filtered column. */
const BARRIERS = ['limitCount', 'limitOffset', 'hasWindowFuncs', 'hasDistinctOn', 'groupingSets'];

export interface Entry {
  readonly node: TreeNode;
  /** For a table, this is its index in `Expansion.uses`. */
  readonly use?: number;
  readonly subquery?: Scope;
}

/** Says that every value of an expression is NULL, or occurs in one of these columns. */
export interface Origin {
  /** Only a set operation such as UNION has several, and it has no `entry`. */
  readonly columns: readonly { readonly use: number; readonly column: number }[];
  /** The entry that delivers the value. It is undefined if a filter on the expression must not be applied to the table. */
  readonly entry: Entry | undefined;
  /** If `entry` is a subquery, these are the entries that deliver the value inside of it, at each level. */
  readonly inner?: readonly Entry[];
}

/** Collects all scopes of a statement, and each use of a table. */
export class Expansion {
  readonly budget = new Budget();
  readonly scopes: Scope[] = [];
  readonly uses: TreeNode[] = [];

  addUse(table: TreeNode): number {
    if (this.uses.length === MAX_USES) throw tooComplex();
    return this.uses.push(table) - 1;
  }

  /** A table that no scope has reached has no conditions, and is therefore needed as a whole. */
  addUnreached(tables: readonly TreeNode[]): void {
    for (const table of tables) if (!this.uses.includes(table)) this.addUse(table);
  }
}

export class Scope {
  readonly query: TreeNode;
  readonly entries: readonly Entry[];
  readonly #outer: Scope | undefined;
  readonly #expansion: Expansion;
  readonly #sublinks = new Map<TreeNode, Scope>();

  constructor(query: TreeNode, outer: Scope | undefined, expansion: Expansion) {
    if (expansion.scopes.push(this) > MAX_SCOPES) throw tooComplex();
    this.query = query;
    this.#outer = outer;
    this.#expansion = expansion;
    this.entries = query.children('rtable').map((node) => this.#entryOf(node));
    query.walk((node) => {
      expansion.budget.spend();
      if (node.kind === 'SUBLINK')
        this.#sublinks.set(node, new Scope(node.child('subselect'), this, expansion));
      return node.kind !== 'QUERY';
    });
  }

  /** Returns the scope of a subquery that is part of an expression. */
  inside(sublink: TreeNode): Scope {
    return this.#sublinks.get(sublink) as Scope;
  }

  originOf(expression: TreeNode): Origin | undefined {
    this.#expansion.budget.spend();
    const node = withoutCasts(expression);
    if (node.kind !== 'VAR' || node.number('varattno') <= 0) return undefined;
    const owner = this.#above(node.number('varlevelsup'));
    return owner.#originIn(owner.entries[node.number('varno') - 1], node.number('varattno'));
  }

  originOfOutput(number: number): Origin | undefined {
    if (this.query.isSet('setOperations')) return this.originOfBranches(number);
    const origin = this.originOf(this.query.item('targetList', number).child('expr'));
    if (origin?.entry === undefined) return origin;
    // A lateral subquery can output a column of an outer query, whose rows it does not filter.
    return this.entries.includes(origin.entry) && this.letsFiltersIn()
      ? origin
      : { ...origin, entry: undefined };
  }

  /** The branches of a set operation are its subqueries. */
  originOfBranches(number: number): Origin | undefined {
    const origins = this.entries.flatMap(({ subquery }) =>
      subquery ? [subquery.originOfOutput(number)] : [],
    );
    if (!origins.every((origin) => origin !== undefined)) return undefined;
    return { columns: origins.flatMap(({ columns }) => columns), entry: undefined };
  }

  /** Plain grouping is no barrier, because all rows of a group agree in each column that is output as it is. */
  letsFiltersIn(): boolean {
    return !BARRIERS.some((field) => this.query.isSet(field));
  }

  #originIn(entry: Entry, column: number): Origin | undefined {
    const { node, use, subquery } = entry;
    if (use !== undefined) return { columns: [{ use, column }], entry };
    if (node.number('rtekind') === ENTRY.join) return this.originOf(node.item('joinaliasvars', column));
    if (node.number('rtekind') === ENTRY.group) return this.originOf(node.item('groupexprs', column));
    const origin = subquery?.originOfOutput(column);
    if (origin?.entry === undefined) return origin;
    return { ...origin, entry, inner: [origin.entry, ...(origin.inner ?? [])] };
  }

  #entryOf(node: TreeNode): Entry {
    const kind = node.number('rtekind');
    if (isTable(node)) return { node, use: this.#expansion.addUse(node) };
    if (kind === ENTRY.subquery)
      return { node, subquery: new Scope(node.child('subquery'), this, this.#expansion) };
    if (kind !== ENTRY.cte || node.isSet('self_reference')) return { node };
    const owner = this.#above(node.number('ctelevelsup'));
    const ctes = owner.query
      .children('cteList')
      .filter((cte) => cte.word('ctename') === node.word('ctename'));
    if (ctes.length !== 1) throw new Error('the name of a CTE is not clear');
    return { node, subquery: new Scope(ctes[0].child('ctequery'), owner, this.#expansion) };
  }

  #above(levels: number): Scope {
    return levels === 0 ? this : (this.#outer as Scope).#above(levels - 1);
  }
}
