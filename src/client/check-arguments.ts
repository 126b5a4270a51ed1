import { asMap, type ByKey } from './batch/by-key.js';
import { shown } from './call-options.js';
import { ClientError } from './errors.js';
import { warnOnce } from './warnings.js';
import { isThenable } from './watched-promise.js';

function wrong(message: string): never {
  throw new ClientError('ARGUMENT', message);
}

export function checkKeys(keys: readonly string[]): void {
  if (!Array.isArray(keys)) wrong(`keys is ${shown(keys)}: give a list of keys`);
}

/** Otherwise a hit would hide that the caller gave a value, or the promise of one, and loads each time. */
export function checkLoader(loader: unknown): void {
  if (typeof loader !== 'function')
    wrong(`the loader is ${shown(loader)}: give a function that loads the value, such as () => db.user(7)`);
}

/** Returns a copy, which the caller may change. */
export function checkEntries(entries: ByKey<unknown>): Map<string, unknown> {
  if (isThenable(entries)) wrong('entries is a promise. Await it before you call setMany.');
  const values = asMap(entries) as Map<string, unknown> | undefined;
  if (values === undefined)
    wrong(`entries is ${shown(entries)}: give a Map, or an object with values by key`);
  return values === entries ? new Map(values) : values;
}

export function checkWrapped(load: unknown, options: { readonly key?: unknown } | undefined): void {
  const usage = "Call it as cache.wrap(findUser, { key: (id) => 'user:' + id }).";
  if (typeof load !== 'function')
    wrong(`wrap expects a function first, but received ${shown(load)}. ${usage}`);
  if (typeof options?.key !== 'function')
    wrong(`The option key of wrap must be a function, but is ${shown(options?.key)}. ${usage}`);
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
  if (!Number.isSafeInteger(by)) wrong(`the increment is ${shown(by)}: give a whole number`);
}

/** An empty prefix is usually a variable that was not set, and would delete everything. */
export function checkPrefix(prefix: string, forAll: string): string {
  if (typeof prefix === 'string' && prefix !== '' && prefix.isWellFormed()) return prefix;
  return wrong(
    `the prefix is ${shown(prefix)}: give a text without lone surrogates; for all keys, ${forAll}`,
  );
}
