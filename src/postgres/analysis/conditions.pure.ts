/**
 * Derives conditions from the filters of a query. A condition on one use of a table promises that, whatever the tables contain,
 * the result stays the same if that use sees only the rows that meet it. Leaving a condition out is always safe.
 *
 * Hiding rows from the nullable side of an outer join creates NULL-extended rows. That is harmless only because all conditions
 * come from equalities, which reject those rows as well. `IS NULL`, `NOT` and `COALESCE` therefore yield nothing.
 */
import {
  constantOf,
  EQUALITIES,
  JOIN,
  KEY_ARRAY_TYPES,
  KEY_TYPE_BY_OID,
  parameterIndexOf,
  SUBLINK,
  withoutCasts,
} from './built-ins.pure.js';
import type { Entry, Expansion, Origin, Scope } from './scope.pure.js';
import type { TreeNode } from './tree.pure.js';
import type { Budget } from './unclear.pure.js';

/** Values that are known without reading a table. A 'list' is a parameter that is an array. */
export type Given =
  | { readonly kind: 'constant'; readonly value: string | null }
  | { readonly kind: 'parameter' | 'list'; readonly index: number };

export type Source = Given | { readonly kind: 'column'; readonly use: number; readonly column: number };

/** The column is equal to a value from one of the sources. */
export interface Equality {
  readonly kind: 'equality';
  readonly use: number;
  readonly column: number;
  readonly collation: number;
  readonly sources: readonly Source[];
}

/** All conditions of at least one branch hold. */
interface Alternatives {
  readonly kind: 'alternatives';
  readonly use: number;
  readonly branches: readonly (readonly Condition[])[];
}

export type Condition = Equality | Alternatives;

const IS_NOT_NULL = 1;
/** With one of these, a query can return a row although none has passed its WHERE clause. */
const CREATES_ROWS = ['hasAggs', 'havingQual', 'groupingSets', 'setOperations'];

export class Conditions {
  readonly found: Condition[] = [];
  readonly #budget: Budget;
  /** For each subquery, this lists the entries whose NULL-extended rows an outer query rejects, as in Prisma's `_count`. */
  readonly #requiredIn = new Map<Scope, readonly Entry[]>();

  constructor({ scopes, budget }: Expansion) {
    this.#budget = budget;
    // A subquery comes after the query that contains it.
    for (const scope of scopes)
      this.#visitJoin(scope.query.child('jointree'), scope, this.#requiredIn.get(scope) ?? []);
  }

  /** @param required The entries whose NULL-extended rows are rejected further up. */
  #visitJoin(join: TreeNode, scope: Scope, required: readonly Entry[]): void {
    if (join.kind === 'RANGETBLREF') {
      const [{ subquery }] = entriesOf(join, scope);
      if (subquery !== undefined) this.#requiredIn.set(subquery, required);
      return;
    }
    const sides = sidesOf(join).map((side) => entriesOf(side, scope));
    this.#budget.spend(sides.flat().length);
    const filtered = this.filteredEntries(join, sides, required);
    const rejected = join.isSet('quals') ? this.requiredBy(join.child('quals'), scope) : [];
    for (const condition of this.#ofJoin(join, scope, filtered)) this.found.push(condition);
    const below = [...required, ...this.withoutEffect(rejected, filtered)];
    for (const side of sidesOf(join)) this.#visitJoin(side, scope, below);
  }

  /** Returns those of the rejected entries whose NULL-extended rows have no effect, including the ones inside of subqueries. */
  withoutEffect(rejected: readonly Entry[], filtered: readonly Entry[]): Entry[] {
    return filtered
      .filter((entry) => rejected.includes(entry))
      .flatMap((entry) => [entry, ...this.withoutEffect(rejected, entry.subquery?.entries ?? [])]);
  }

  /** An outer join keeps the unmatched rows of a side, unless the NULLs that it adds to them are rejected later. */
  filteredEntries(join: TreeNode, sides: readonly Entry[][], required: readonly Entry[]): Entry[] {
    const type = join.kind === 'FROMEXPR' ? JOIN.inner : join.number('jointype');
    if (type === JOIN.inner) return sides.flat();
    const [left, right] = sides;
    const isRequired = (side: Entry[]): boolean => side.some((entry) => required.includes(entry));
    return [
      ...(type === JOIN.right || isRequired(right) ? left : []),
      ...(type === JOIN.left || isRequired(left) ? right : []),
    ];
  }

  /** Returns entries that cannot be NULL-extended in a row that passes the filter. */
  requiredBy(filter: TreeNode, scope: Scope): Entry[] {
    if (isBoolean(filter, 'and') || isBoolean(filter, 'or')) {
      const parts = filter.children('args').map((part) => this.requiredBy(part, scope));
      const entries = [...new Set(parts.flat())];
      return isBoolean(filter, 'and')
        ? entries
        : entries.filter((entry) => parts.every((part) => part.includes(entry)));
    }
    const isNotNull = filter.kind === 'NULLTEST' && filter.number('nulltesttype') === IS_NOT_NULL;
    const operands = isNotNull
      ? [filter.child('arg')]
      : this.isEquality(filter)
        ? filter.children('args')
        : [];
    return operands.flatMap((operand) => {
      const { entry, inner = [] } = scope.originOf(operand) ?? {};
      return entry === undefined ? [] : [entry, ...inner];
    });
  }

  isEquality(node: TreeNode): boolean {
    const compares =
      node.kind === 'OPEXPR' || (node.kind === 'SCALARARRAYOPEXPR' && node.word('useOr') === 'true');
    return compares && EQUALITIES.has(node.number('opno'));
  }

  #ofJoin(join: TreeNode, scope: Scope, filtered: readonly Entry[]): Condition[] {
    return join.isSet('quals') ? this.#ofFilter(join.child('quals'), scope, filtered) : [];
  }

  /** @param filtered The entries whose rows have no effect unless they pass the filter. */
  #ofFilter(filter: TreeNode, scope: Scope, filtered: readonly Entry[]): Condition[] {
    this.#budget.spend();
    const parts = (): Condition[][] =>
      filter.children('args').map((part) => this.#ofFilter(part, scope, filtered));
    if (isBoolean(filter, 'and')) return parts().flat();
    if (isBoolean(filter, 'or')) return this.ofAlternatives(parts());
    if (filter.kind === 'SUBLINK') return this.#ofSublink(filter, scope, filtered);
    if (!this.isEquality(filter)) return [];
    const [left, right] = filter.children('args');
    if (filter.kind === 'SCALARARRAYOPEXPR')
      return equate(filter, scope.originOf(left), sourcesOfArray(right, scope), filtered);
    return [
      ...equate(filter, scope.originOf(left), sourcesOf(right, scope), filtered),
      ...equate(filter, scope.originOf(right), sourcesOf(left, scope), filtered),
    ];
  }

  /** `OR` narrows a table only if each of its branches does. */
  ofAlternatives(parts: readonly Condition[][]): Condition[] {
    return [...new Set(parts[0].map(({ use }) => use))].flatMap((use): Condition[] => {
      this.#budget.spend(parts.length);
      const branches = parts.map((part) => part.filter((condition) => condition.use === use));
      return branches.every((branch) => branch.length > 0) ? [{ kind: 'alternatives', use, branches }] : [];
    });
  }

  #ofSublink(sublink: TreeNode, scope: Scope, filtered: readonly Entry[]): Condition[] {
    const [type, inner] = [sublink.number('subLinkType'), scope.inside(sublink)];
    if (type === SUBLINK.exists)
      return this.createsRows(inner.query)
        ? []
        : this.#ofJoin(inner.query.child('jointree'), inner, filtered);
    if (type !== SUBLINK.any) return [];
    const test = sublink.child('testexpr');
    if (!this.isEquality(test) || withoutCasts(test.item('args', 2)).kind !== 'PARAM') return [];
    const [left, output] = [test.item('args', 1), inner.originOfOutput(1)];
    // Other rows of the subquery can only turn false into NULL, which makes no difference under AND and OR.
    this.found.push(...equate(test, output, sourcesOf(left, scope), inner.entries));
    return equate(test, scope.originOf(left), columnSources(output), filtered);
  }

  createsRows(query: TreeNode): boolean {
    return CREATES_ROWS.some((field) => query.isSet(field));
  }
}

function equate(
  comparison: TreeNode,
  origin: Origin | undefined,
  sources: readonly (Source | undefined)[],
  filtered: readonly Entry[],
): Equality[] {
  if (origin?.entry === undefined || !filtered.includes(origin.entry)) return [];
  if (!sources.every((source) => source !== undefined)) return [];
  const [{ use, column }] = origin.columns;
  return [{ kind: 'equality', use, column, collation: comparison.number('inputcollid'), sources }];
}

/** An element is undefined if some values of the expression have no known source. */
function sourcesOf(expression: TreeNode, scope: Scope): (Source | undefined)[] {
  const node = withoutCasts(expression);
  const [index, value] = [parameterIndexOf(node), constantOf(node)];
  if (index !== undefined && KEY_TYPE_BY_OID.has(node.number('paramtype')))
    return [{ kind: 'parameter', index }];
  if (value !== undefined) return [{ kind: 'constant', value }];
  const isScalarSubquery = node.kind === 'SUBLINK' && node.number('subLinkType') === SUBLINK.scalar;
  return columnSources(isScalarSubquery ? scope.inside(node).originOfOutput(1) : scope.originOf(node));
}

function sourcesOfArray(expression: TreeNode, scope: Scope): (Source | undefined)[] {
  const node = withoutCasts(expression);
  const index = parameterIndexOf(node);
  if (index !== undefined && KEY_ARRAY_TYPES.has(node.number('paramtype'))) return [{ kind: 'list', index }];
  if (node.kind !== 'ARRAYEXPR' || node.isSet('multidims')) return [undefined];
  return node.children('elements').flatMap((element) => sourcesOf(element, scope));
}

function columnSources(origin: Origin | undefined): (Source | undefined)[] {
  return origin?.columns.map((column) => ({ kind: 'column', ...column })) ?? [undefined];
}

function isBoolean(node: TreeNode, operator: 'and' | 'or'): boolean {
  return node.kind === 'BOOLEXPR' && node.word('boolop') === operator;
}

function sidesOf(join: TreeNode): TreeNode[] {
  return join.kind === 'FROMEXPR' ? join.children('fromlist') : [join.child('larg'), join.child('rarg')];
}

function entriesOf(join: TreeNode, scope: Scope): Entry[] {
  if (join.kind === 'RANGETBLREF') return [scope.entries[join.number('rtindex') - 1]];
  return sidesOf(join).flatMap((side) => entriesOf(side, scope));
}
