/** PostgreSQL reads the clock when it converts a string such as 'today' to a time. The tree shows no function for that. */
import { isString, tokenize } from './tokens.pure.js';

/** The name under which every form of the clock is reported. */
export const CLOCK = 'now';

const CLOCK_WORD = /(?<![a-z])(?:now|today|tomorrow|yesterday)(?![a-z])/i;

const CLOCK_IN_SOURCE =
  /\b(?:now|age|timeofday|(?:transaction|statement|clock)_timestamp)\s*\(|\b(?:current_|local)(?:date|time|timestamp)\b|'(?:now|today|tomorrow|yesterday)'/i;

/** Searches the source code of functions, views and policies. */
export function sourceReadsClock(source: string): boolean {
  return CLOCK_IN_SOURCE.test(source);
}

/** Checks a value as it is passed to `pg`. An object that converts itself could become any string. */
export function mayNameClock(value: unknown): boolean {
  // Within an array or a range, quotes and backslashes can interrupt a word.
  if (typeof value === 'string') return CLOCK_WORD.test(value.replace(/["\\]/g, ''));
  if (Array.isArray(value)) return value.some(mayNameClock);
  if (typeof value !== 'object' || value === null) return false;
  // The driver sends a buffer as it is, and other objects as JSON, whose quotes PostgreSQL skips in a time.
  if ('toPostgres' in value || ArrayBuffer.isView(value)) return true;
  try {
    return mayNameClock(JSON.stringify(value));
  } catch {
    return true;
  }
}

/** The tree has only the time that a literal resulted in. Escapes and continued strings could spell any word. */
export function hasClockLiteral(query: string): boolean {
  return tokenize(query)
    .filter(isString)
    .some(({ kind, text }) => mayNameClock(text) || (kind !== 'string' && /^u&|[\\\n\r]/i.test(text)));
}
