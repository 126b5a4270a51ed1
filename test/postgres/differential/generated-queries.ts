/**
 * Generates queries that nest joins of all kinds, subqueries, limits, windows, groups and set operations. Every source of rows has
 * the integer columns a, b and c. The set of rows in a result never depends on the plan.
 */
import type { Seeded } from '../../harness/seeded.js';

/** The first three columns of each are integers. */
const RELATIONS = 'teams users posts comments memberships events events1 notes profiles ranks activity'.split(
  ' ',
);

export class QueryGenerator {
  readonly #random: Seeded;
  #names = 0;

  constructor(random: Seeded) {
    this.#random = random;
  }

  query(): string {
    this.#names = 0;
    const { from, aliases } = this.#from(2, [], 1 + this.#random.below(3));
    const start = this.#random.chance(0.7) ? `${this.#column(aliases)} = ${this.#key()}` : 'true';
    const filter = start === 'true' || this.#random.chance(0.3) ? this.#filter(2, aliases, aliases) : 'true';
    return `SELECT * FROM ${from} WHERE ${start} AND ${filter}`;
  }

  /** @param outer The aliases of enclosing queries. */
  #from(depth: number, outer: string[], count: number): { from: string; aliases: string[] } {
    if (count === 1) {
      const alias = `t${this.#names++}`;
      const isNested = depth > 0 && this.#random.chance(0.3);
      const source = isNested
        ? `LATERAL (${this.#subquery(depth - 1, outer)})`
        : this.#random.pick(RELATIONS);
      return { from: `${source} ${alias} (a, b, c)`, aliases: [alias] };
    }
    const type = this.#random.pick(['INNER', 'INNER', 'LEFT', 'LEFT', 'RIGHT', 'FULL']);
    // PostgreSQL cannot plan every full join that has lateral references, or whose equality it can fold into a constant.
    const [innerDepth, visible] = type === 'FULL' ? [0, []] : [depth, outer];
    const left = this.#from(innerDepth, visible, 1 + this.#random.below(count - 1));
    const right = this.#from(
      innerDepth,
      type === 'RIGHT' ? visible : [...visible, ...left.aliases],
      count - left.aliases.length,
    );
    const aliases = [...left.aliases, ...right.aliases];
    const filter = this.#random.chance(0.3) ? this.#filter(innerDepth, aliases, aliases) : 'true';
    const on = `${this.#column(left.aliases)} = ${this.#column(right.aliases)} AND ${filter}`;
    return { from: `(${left.from} ${type} JOIN ${right.from} ON ${on})`, aliases };
  }

  #subquery(depth: number, outer: string[]): string {
    const { from, aliases } = this.#from(depth, outer, this.#random.pick([1, 1, 2]));
    const all = [...aliases, ...outer];
    const [a, b, c] = [this.#column(aliases), this.#column(aliases), `${this.#random.pick(aliases)}.c`];
    const rest = `FROM ${from} WHERE ${this.#random.chance(0.5) ? this.#filter(depth, aliases, all) : 'true'}`;
    const plain = `SELECT ${a} AS a, ${b} AS b, ${c} AS c ${rest}`;
    return this.#oneOf(
      () => plain,
      () => `SELECT DISTINCT ${this.#column(all)}, ${b}::bigint, ${c} ${rest}`,
      () => `SELECT coalesce(${a}, 1), ${b}, ${c} ${rest}`,
      () =>
        `SELECT ${a}, ${b}, (SELECT max(c) FROM (${this.#subquery(0, all)}) s (a, b, c) WHERE s.a = ${a}) ${rest}`,
      () => `${plain} ORDER BY 3, 2, 1 ${this.#random.pick(['LIMIT 3', 'OFFSET 2'])}`,
      () => `SELECT DISTINCT ON (2) ${a}, ${b}, ${c} ${rest} ORDER BY 2, 3, 1`,
      () => `SELECT ${a}, ${b}, rank() OVER (ORDER BY ${c}) ${rest}`,
      () =>
        `SELECT ${a}, count(*), max(${c}) ${rest} GROUP BY ${this.#random.pick(['', '', 'ROLLUP'])} (${a})`,
      () =>
        `${plain} ${this.#random.pick(['UNION', 'UNION ALL', 'EXCEPT', 'INTERSECT'])} (${this.#subquery(0, outer)})`,
      () => `WITH w AS (${plain}) SELECT x.a, y.b, y.c FROM w x JOIN w y ON y.a = x.b`,
      () =>
        `SELECT a, x.b, y.c FROM (${plain}) x ${this.#random.pick(['', 'LEFT', 'RIGHT'])} JOIN posts y (a, b, c) USING (a)`,
    );
  }

  #filter(depth: number, own: string[], all: string[]): string {
    const column = this.#column(own);
    if (depth === 0 || this.#random.chance(0.4))
      return this.#oneOf(
        () => `${column} = ${this.#key()}`,
        () => `${this.#column(all)} IN (${this.#key()}, ${this.#key()}, ${this.#key()})`,
        () => `${column} = ${this.#column(all)}`,
        () => `${column} ${this.#random.pick(['IS NULL', 'IS NOT NULL', '> 2', '<> 1'])}`,
      );
    const part = (): string => this.#filter(depth - 1, own, all);
    const rows = (): string => `FROM (${this.#subquery(depth - 1, all)}) s (a, b, c)`;
    const not = this.#random.pick(['', '', 'NOT']);
    return this.#oneOf(
      () => `${not} (${part()} OR ${part()})`,
      () => `${not} (${part()} AND ${part()})`,
      () => `${column} ${not} IN (SELECT s.a ${rows()})`,
      () => `${column} = (SELECT s.a ${rows()} ORDER BY 1 LIMIT 1)`,
      () =>
        `${not} EXISTS (SELECT ${this.#random.pick(['', '', 'count(*)'])} ${rows()} WHERE s.a = ${column})`,
    );
  }

  #column(aliases: string[]): string {
    return `${this.#random.pick(aliases)}.${this.#random.pick(['a', 'b'])}`;
  }

  #key(): number {
    return 1 + this.#random.below(4);
  }

  #oneOf(...forms: (() => string)[]): string {
    return this.#random.pick(forms)();
  }
}
