import { asMap, type ByKey } from './batch/by-key.js';
import { shown } from './call-options.js';
import { ClientError } from './errors.js';
import { warnOnce } from './warnings.js';
import { isThenable } from './watched-promise.js';

function wrong(message: string): never {
  throw new ClientError('ARGUMENT', message);
}

export function checkKeys(keys: readonly string[]): void {
  if (!Array.isArray(keys)) wrong(`The keys must be an array, but are ${shown(keys)}.`);
}

/** Otherwise a hit would hide that the caller gave a value, or the promise of one, and loads each time. */
export function checkLoader(loader: unknown): void {
  if (typeof loader !== 'function')
    wrong(
      `The loader must be a function, such as () => db.user(7), but is ${isThenable(loader) ? 'a promise' : shown(loader)}.`,
    );
}

/** Returns a copy, which the caller may change. */
export function checkEntries(entries: ByKey<unknown>): Map<string, unknown> {
  if (isThenable(entries)) wrong('setMany received a promise instead of entries. Await the promise first.');
  const values = asMap(entries) as Map<string, unknown> | undefined;
  if (values === undefined)
    wrong(`The entries must be a Map or an object that maps keys to values, but are ${shown(entries)}.`);
  return values === entries ? new Map(values) : values;
}

export function checkWrapped(load: unknown, options: { readonly key?: unknown } | undefined): void {
  const usage = "Call it as cache.wrap(findUser, { key: (id) => 'user:' + id }).";
  if (typeof load !== 'function')
    wrong(`wrap expects a function as its first argument, but received ${shown(load)}. ${usage}`);
  if (typeof options?.key !== 'function')
    wrong(`The key option of wrap must be a function, but is ${shown(options?.key)}. ${usage}`);
}

/**
 * `expire` of Redis sets a lifetime, and ours takes none. `rest` are the arguments after the key. Array methods such as
 * `map` pass two of them, an index and the array.
 */
export function warnOfLifetime(method: string, rest: readonly unknown[]): void {
  const [given] = rest;
  const isDuration = typeof given === 'number' || typeof given === 'string';
  if (rest.length !== 1 || !(isDuration || Object(given).ttl !== undefined)) return;
  const message = `${method} makes values stale at once, and ignores the lifetime ${shown(given)}. To give a value a lifetime, pass ttl to set or getOrLoad.`;
  warnOnce({ code: 'EXPIRE_WITH_TTL', message });
}

export function checkIncrement(by: number): void {
  if (!Number.isSafeInteger(by)) wrong(`The increment must be a safe integer, but is ${shown(by)}.`);
}

/** An empty prefix is usually a variable that was not set, and would delete everything. */
export function checkPrefix(prefix: string, forAll: string): string {
  if (typeof prefix === 'string' && prefix !== '' && prefix.isWellFormed()) return prefix;
  return wrong(
    `The prefix must be a non-empty string without lone surrogates, but is ${shown(prefix)}. For all keys, ${forAll}.`,
  );
}
