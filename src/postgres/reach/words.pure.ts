/** Reads the keywords and names in a list of tokens. */
import type { Token } from '../analysis/tokens.pure.js';

/** PostgreSQL truncates longer names. */
const MAX_NAME_BYTES = 63;
const MAX_BYTES_PER_UNIT = 3;

/** Without quotes or a schema, these keywords of PostgreSQL cannot be the name of a function. */
const NO_FUNCTIONS: ReadonlySet<string> = new Set(
  `all and any array as between case cast char character check coalesce decimal default distinct else except exists float foreign from greatest
  group grouping having in intersect interval lateral least limit not nullif numeric offset on only or returning row select some then time
  timestamp union unique using values varchar variadic when where with`.split(/\s+/),
);

export class Words {
  readonly tokens: readonly Token[];

  constructor(tokens: readonly Token[]) {
    this.tokens = tokens;
  }

  /** Returns a symbol, or a possible keyword in lower case. The result is empty for all else, which includes a word after a dot. */
  at(index: number): string {
    const token: Token | undefined = this.tokens[index];
    if (token?.kind === 'symbol') return token.text;
    return token?.kind === 'word' && this.tokens[index - 1]?.text !== '.' ? token.text.toLowerCase() : '';
  }

  /** Returns a name without its quotes, or else in lower case, as PostgreSQL reads it. */
  nameAt(index: number): string | undefined {
    const token: Token | undefined = this.tokens[index];
    if (token?.kind === 'name') return token.text.slice(1, -1).replaceAll('""', '"');
    return token?.kind === 'word' ? token.text.replace(/[A-Z]+/g, (upper) => upper.toLowerCase()) : undefined;
  }

  /** Returns the parts of a name such as `public.users`, and the index of the next token. */
  pathAt(start: number): { path: string[]; end: number } {
    const path: string[] = [];
    for (let at = start; ; at += 2) {
      const name = this.nameAt(at);
      if (name === undefined) return { path, end: at };
      path.push(name);
      if (this.at(at + 1) !== '.') return { path, end: at + 1 };
    }
  }

  /** Returns the index after those of the optional words that follow in this order. */
  skip(start: number, ...optional: string[]): number {
    return optional.reduce((at, word) => (this.at(at) === word ? at + 1 : at), start);
  }

  /**
   * Returns true if the name at this index may be a function with arguments. The parentheses after an alias, a type, a common table
   * expression or the table of an INSERT enclose something else.
   */
  isCall(index: number): boolean {
    if (this.at(index + 1) !== '(' || this.nameAt(index) === undefined || NO_FUNCTIONS.has(this.at(index)))
      return false;
    let start = index;
    while (this.at(start - 1) === '.') start -= 2;
    const previous = `${this.at(start - 2)} ${this.at(start - 1)}`;
    return !/^(?:insert into|: :|with recursive|\S* (?:as|with))$/.test(previous);
  }

  has(pattern: RegExp): boolean {
    return this.tokens.some((_, at) => pattern.test(this.at(at)));
  }
}

/** Returns the same result for all names that can mean the same object, in any encoding and locale. */
export function keyOf(name: string): string {
  if (name.length * MAX_BYTES_PER_UNIT <= MAX_NAME_BYTES) return name.toLowerCase();
  let [key, bytes] = ['', 0];
  for (const character of name) {
    bytes += character.length === 2 ? 4 : character < '\x80' ? 1 : character < '\u0800' ? 2 : 3;
    if (bytes > MAX_NAME_BYTES) break;
    key += character;
  }
  return key.toLowerCase();
}
