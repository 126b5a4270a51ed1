/** Reads the keywords and names in a list of tokens. */
import type { Token } from '../analysis/tokens.pure.js';

/** PostgreSQL truncates longer names. */
const MAX_NAME_BYTES = 63;
const MAX_BYTES_PER_UNIT = 3;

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
