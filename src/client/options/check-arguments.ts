/** Checks the arguments of the methods of `Cache`. Each check throws a `ClientError` with the code ARGUMENT. */

import { ClientError, isThenable, shown } from '../../engines/index.js';
import { asMap, type ByKey } from '../batch/by-key.js';
import { batchKeyOf, type Key, missingSeparatorIn } from '../keys/key-names.js';

function throwInvalid(message: string): never {
  throw new ClientError('ARGUMENT', message);
}

/** Returns the keys as strings. The batch checks each of them when it uses it. */
export function checkKeys(keys: readonly Key[]): readonly string[] {
  if (!Array.isArray(keys)) throwInvalid(`The keys must be an array. Received ${shown(keys)}.`);
  return keys.map(batchKeyOf);
}

/**
 * Rejects a value or a promise that was passed in place of a loader. Without this check, cache hits would hide the
 * mistake, and the application would still query its database on every call.
 */
export function checkLoader<L>(loader: L): L {
  if (typeof loader === 'function') return loader;
  return throwInvalid(
    `The loader must be a function, such as () => db.user(7), but is ${isThenable(loader) ? 'a promise' : shown(loader)}.`,
  );
}

/** A promise would be a transaction that has already begun, outside the context that protects it. */
export function checkTransaction(work: unknown): void {
  if (typeof work === 'function') return;
  throwInvalid(
    `transaction expects a function, such as () => db.transaction(...), but received ${isThenable(work) ? 'a promise' : shown(work)}.`,
  );
}

/** Returns the entries as a new Map, which the caller may modify. */
export function checkEntries(entries: ByKey<unknown, Key>): Map<string, unknown> {
  if (isThenable(entries))
    throwInvalid('setMany received a promise instead of entries. Await the promise first.');
  const values = asMap(entries);
  if (values === undefined)
    throwInvalid(
      `The entries must be a Map or an object that maps keys to values. Received ${shown(entries)}.`,
    );
  return values;
}

export function checkWrapped(load: unknown, options: { readonly key?: unknown } | undefined): void {
  const usage = "Call it as cache.wrap(findUser, { key: (id) => 'user:' + id }).";
  if (typeof load !== 'function')
    throwInvalid(`wrap expects a function as its first argument, but received ${shown(load)}. ${usage}`);
  if (typeof options?.key !== 'function')
    throwInvalid(`The key option of wrap must be a function, but is ${shown(options?.key)}. ${usage}`);
}

/**
 * Rejects a call that passes a TTL. Redis's EXPIRE command takes a TTL, but `cache.expire` does not. `rest`
 * holds the arguments after the key. The call is accepted if `rest` has two elements, because `keys.map(...)` passes an
 * index and an array.
 */
export function checkHasNoTtl(method: string, rest: readonly unknown[]): void {
  const [given] = rest;
  const isDuration = typeof given === 'number' || typeof given === 'string';
  if (rest.length !== 1 || !(isDuration || Object(given).ttl !== undefined)) return;
  throwInvalid(
    `${method} marks values as stale immediately, and takes no lifetime, but received ${shown(given)}. To give a value a lifetime, pass ttl to set or getOrLoad.`,
  );
}

/** The string 'false' from an environment variable would otherwise leave the cache switched on. */
export function checkEnabled(enabled: boolean): boolean {
  return typeof enabled === 'boolean'
    ? enabled
    : throwInvalid(`enabled must be a boolean, but is ${shown(enabled)}.`);
}

export function checkIncrement(by: number): void {
  if (!Number.isSafeInteger(by)) throwInvalid(`The increment must be a safe integer, but is ${shown(by)}.`);
}

/**
 * Rejects an empty prefix, which usually comes from an unset variable and would match every key. `forAll` completes the
 * sentence "For all keys, ..." in the error message.
 */
export function checkPrefix(prefix: string, forAll: string): string {
  if (typeof prefix === 'string' && prefix !== '' && prefix.isWellFormed()) return prefix;
  return throwInvalid(
    `The prefix must be a non-empty string without lone surrogates, but is ${shown(prefix)}. For all keys, ${forAll}.`,
  );
}

export function checkPartPrefix(prefix: string): string {
  const problem = missingSeparatorIn(checkPrefix(prefix, 'use the cache itself'));
  return problem === undefined ? prefix : throwInvalid(problem);
}

/** Rejects a `clear` that would delete the whole database of a server. */
export function checkClear(prefix: string, reachesServer: boolean): string {
  if (prefix !== '' || !reachesServer) return prefix;
  return throwInvalid(
    "clear() needs a prefix, because it would otherwise delete the keys of all other programs in the server's database. Pass a prefix such as 'shop:' to createCache, or use deleteByPrefix or the clear() of a part.",
  );
}
