/** Validates the cache that an adapter receives, and the options that it adds to those of the cache. */
import { inspect } from 'node:util';
import { nearestName } from '../base/index.js';
import { Cache, ClientError, ClientOptionsError } from '../client/index.js';

/** Says what an option must be, in words that follow "must be", and tests a value. */
export type OptionRule = readonly [expected: string, isValid: (value: unknown) => boolean];

export const aBoolean: OptionRule = ['a boolean', (value) => typeof value === 'boolean'];

/**
 * Reports all unknown and invalid options in one error. An option that is undefined counts as left out.
 *
 * @param caller The function that received the options, such as 'createKeyvStore'.
 * @throws {ClientOptionsError} If `options` is not an object, or has an option that does not follow `rules`.
 */
export function checkOptions(
  caller: string,
  options: unknown,
  rules: Readonly<Record<string, OptionRule>>,
): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw new ClientOptionsError([`${caller} expects an options object, but received ${shown(options)}.`]);
  const names = Object.keys(rules);
  const problems = Object.entries(options).flatMap(([name, value]) => {
    if (names.includes(name)) {
      const [expected, isValid] = rules[name];
      return value === undefined || isValid(value)
        ? []
        : `${name} must be ${expected}, but is ${shown(value)}.`;
    }
    const nearest = nearestName(name, names);
    const hint = nearest === undefined ? `The options are ${names.join(', ')}.` : `Did you mean ${nearest}?`;
    return `${name} is not an option of ${caller}. ${hint}`;
  });
  if (problems.length > 0) throw new ClientOptionsError(problems);
}

/**
 * @param caller The function that received `cache`, such as 'createKeyvStore'.
 * @throws {ClientError} `ARGUMENT` if `cache` is not a cache.
 */
export function checkCache(caller: string, cache: unknown): void {
  if (cache instanceof Cache) return;
  // A string is probably a URL, which may contain a password.
  const given = typeof cache === 'string' ? 'a string' : shown(cache);
  throw new ClientError(
    'ARGUMENT',
    `${caller} expects a cache, but received ${given}. Call it as ${caller}(createCache(url)).`,
  );
}

/** Formats a value for an error message. It omits the contents of objects, which may include passwords. */
export function shown(value: unknown): string {
  return inspect(value, { depth: -1, maxStringLength: 60 });
}
