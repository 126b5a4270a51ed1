/**
 * Describes mistakes in options and arguments. Each check adds a sentence to a list of problems instead of throwing, so
 * that a single ClientOptionsError can report all mistakes together.
 */
import { ClientOptionsError } from './errors.js';

/**
 * Checks that the option at `path` is an object, and returns false if it is not. For each property that is not listed
 * in `known`, it adds a message to `problems`.
 */
export function checkObject(
  path: string,
  options: unknown,
  known: readonly string[],
  problems: string[],
): boolean {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    // The message does not show the contents of a string or an array, because they may include a password.
    const actual = Array.isArray(options)
      ? 'an array'
      : typeof options === 'string'
        ? 'a string'
        : shown(options);
    problems.push(`${path} must be an object, but is ${actual}. Its options are ${known.join(', ')}.`);
    return false;
  }
  for (const name of Object.keys(options)) {
    if (!known.includes(name))
      problems.push(`${path}.${name} is not an option. The options are ${known.join(', ')}.`);
  }
  return true;
}

/** @throws {ClientOptionsError} If there is at least one problem. */
export function throwProblems(problems: readonly string[]): void {
  if (problems.length > 0) throw new ClientOptionsError(problems);
}

/** Joins the `problems` of a ClientOptionsError into one string. For any other error, it returns the message. */
export function problemsOf(error: unknown): string {
  return error instanceof ClientOptionsError ? error.problems.join(' ') : (error as Error).message;
}

/** A wrong argument can be the whole result of a query, which must not end up in a log. */
const MAX_SHOWN_LENGTH = 200;

/** Formats a value for an error message, so that the reader can tell "50" from 50, and NaN from null. */
export function shown(given: unknown): string {
  if (typeof given === 'number') return String(given);
  if (typeof given === 'bigint') return `${given}n`;
  try {
    const text = JSON.stringify(given) ?? String(given);
    return text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH).toWellFormed()}...` : text;
  } catch {
    return `an ${typeof given} that refers to itself`;
  }
}
