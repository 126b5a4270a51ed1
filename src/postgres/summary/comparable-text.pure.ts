/** Gives a statement one spelling, whether it comes from the application, from the log of an ORM, or from `pg_stat_statements`. */
import { mayEndElsewhere } from '../analysis/query-text.pure.js';
import { isString, type Token, tokenize } from '../analysis/tokens.pure.js';
import type { ListedStatement } from './summary.pure.js';

const UUID = /[\da-f]{8}(?:[-_]?[\da-f]{4}){3}[-_]?[\da-f]{12}/g;
const CONSTANT = /^(?:true|false|null)$/i;

/**
 * Returns the tokens in lower case, without quotes, and separated by single spaces. Each value or list of values becomes `?`.
 * If it is unclear where a string ends, the rest is left out, because it may be a part of that string.
 */
export function comparableText(text: string): string {
  const words: string[] = [];
  for (const token of tokenize(text)) {
    words.push(wordOf(token));
    if (mayEndElsewhere(token)) break;
  }
  return words
    .join(' ')
    .replace(UUID, '?')
    .replace(/- \?/g, '?')
    .replace(/\?(?: , \?)+/g, '?')
    .replace(/(?: ;)+$/, '');
}

/**
 * Returns the statements that somebody means by a text: those that equal it, or else those that contain it, or else the longest one
 * that it contains, as a line of a log does. The text may have gaps, which are written as `…`.
 *
 * @param idOf Turns a comparable text into the ID of its statement.
 */
export function statementsMatching<T extends Pick<ListedStatement, 'id' | 'text'>>(
  given: string,
  statements: readonly T[],
  idOf: (text: string) => string,
): T[] {
  const id = idOf(comparableText(given));
  const equal = statements.filter((statement) => statement.id === id);
  if (equal.length > 0) return equal;
  // A piece may begin inside a quoted name.
  const spellings = [given, given.replaceAll('"', '')]
    .map((text) => text.split('…').map((piece) => joined(comparableText(piece))))
    .filter((pieces) => /\p{L}/u.test(pieces.join('')));
  const containing = statements.filter(({ text }) =>
    spellings.some((pieces) => hasAll(joined(text), pieces)),
  );
  if (containing.length > 0) return containing;
  const contained = statements.filter(({ text }) =>
    spellings.some((pieces) => hasAll(pieces.join(''), joined(text).split('…'))),
  );
  const longest = contained.reduce((length, { text }) => Math.max(length, text.length), 0);
  return contained.filter(({ text }) => text.length === longest);
}

function joined(text: string): string {
  return text.replaceAll(' ', '');
}

function hasAll(text: string, pieces: readonly string[]): boolean {
  return pieces.every((piece) => text.includes(piece));
}

function wordOf(token: Token): string {
  const { kind, text } = token;
  if (isString(token) || kind === 'number' || kind === 'parameter' || CONSTANT.test(text)) return '?';
  // Without spaces around it, a `?` becomes a part of the operator before it.
  return kind === 'symbol' ? [...text].join(' ') : text.replaceAll('"', '').toLowerCase();
}
