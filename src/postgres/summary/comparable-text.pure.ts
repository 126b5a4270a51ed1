/** Gives a statement one spelling, whether it comes from the application, from the log of an ORM, or from `pg_stat_statements`. */
import { mayEndElsewhere } from '../analysis/query-text.pure.js';
import { isString, type Token, tokenize } from '../analysis/tokens.pure.js';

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

function wordOf(token: Token): string {
  const { kind, text } = token;
  if (isString(token) || kind === 'number' || kind === 'parameter' || CONSTANT.test(text)) return '?';
  // Without spaces around it, a `?` becomes a part of the operator before it.
  return kind === 'symbol' ? [...text].join(' ') : text.replaceAll('"', '').toLowerCase();
}
