/**
 * Converts between the application's keys and their names on the server. A name is the cache's prefix followed by the
 * key.
 *
 * Names that contain `\0tag:` are reserved for tags (see tag-names.pure.ts). Keys are escaped so that they cannot collide
 * with tags: `\0tag:` becomes `\0tag~:`, and `\0tag~` becomes `\0tag~~`. Different keys always get different names.
 * Escaping also preserves prefixes: if key A starts with key B, the name of A starts with the name of B.
 */

import { ClientError, RESERVED, shown } from '../../engines/index.js';

const ESCAPED = `${RESERVED}~`;
const TO_ESCAPE = /\0tag(?=[:~])/g;

const ENDS_IN_WORD = /[\p{L}\p{M}\p{N}]$/u;

/** A key as the application passes it. A number or a bigint stands for its decimal digits. */
export type Key = string | number | bigint;

/**
 * Returns the name of a key on the server.
 *
 * @throws {ClientError} With the code ARGUMENT, if the key is not a well-formed string, a safe integer or a bigint.
 */
export function nameOf(prefix: string, given: Key): string {
  const key = keyAsString(given);
  return checkedNameOf(uncheckedNameOf(prefix, key), key);
}

/**
 * The first half of `nameOf`. It is enough for a near-cache lookup, because the near cache stores neither escaped names
 * nor names with lone surrogates.
 */
export function uncheckedNameOf(prefix: string, key: string): string {
  return prefix === '' ? key : prefix + key;
}

/** The second half of `nameOf`. */
export function checkedNameOf(name: string, key: string): string {
  checkKey(key);
  return escapeName(name);
}

/**
 * Converts a number to its digits. Only safe integers are accepted: NaN usually comes from a failed conversion, and
 * would give all such calls the same key. So would a large ID that has been rounded.
 */
export function keyAsString(key: Key): string {
  if (typeof key === 'string') return key;
  if (isInteger(key)) return String(key);
  throw invalidKey(key, 'key');
}

/** Like `keyAsString`, but returns an invalid key unchanged, so that a batch fails only for that key. */
export function batchKeyOf(key: unknown): string {
  return isInteger(key) ? String(key) : (key as string);
}

function isInteger(key: unknown): boolean {
  return Number.isSafeInteger(key) || typeof key === 'bigint';
}

/**
 * Describes the problem with a prefix that can run into its keys, or returns undefined. The prefix 'tenant:1' with the key 17, for
 * example, would give the same name as 'tenant:11' with the key 7.
 */
export function missingSeparatorIn(prefix: string): string | undefined {
  if (!ENDS_IN_WORD.test(prefix)) return undefined;
  return `The prefix ${shown(prefix)} ends with a letter or a digit, so it would share keys with longer prefixes such as ${shown(`${prefix}1`)}. End it with a separator, as in ${shown(`${prefix}:`)}.`;
}

export function escapeName(name: string): string {
  return name.includes(RESERVED) ? name.replace(TO_ESCAPE, ESCAPED) : name;
}

export function isEscaped(name: string): boolean {
  return name.includes(ESCAPED);
}

/**
 * Converts a name back to the key that events and messages show. The cache's `prefix` option is removed, but a prefix
 * that `cache.part()` added is kept.
 */
export function keyOf({ prefix }: { readonly prefix: string }, name: string): string {
  const unescaped = isEscaped(name) ? name.replaceAll(ESCAPED, RESERVED) : name;
  return prefix === '' ? unescaped : unescaped.slice(prefix.length);
}

/**
 * Rejects anything but a well-formed string. UTF-8 cannot encode lone surrogates, so two keys that contain them could
 * get the same name.
 */
export function checkKey(key: string, noun = 'key'): void {
  if (typeof key === 'string' && key.isWellFormed()) return;
  throw invalidKey(key, noun);
}

function invalidKey(key: unknown, noun: string): ClientError {
  return new ClientError('ARGUMENT', invalidKeyMessage(key, noun));
}

function invalidKeyMessage(key: unknown, noun: string): string {
  if (typeof key === 'string')
    return `The ${noun} ${shown(key)} contains a lone surrogate, which UTF-8 cannot encode. Use toWellFormed().`;
  const expected = `The ${noun} must be a string${noun === 'key' ? ' or a safe integer' : ''}`;
  if (typeof key === 'number' && noun === 'key')
    return `${expected}, but is ${key}. Check how the key is computed, or pass it as a string.`;
  if (typeof key === 'number' || typeof key === 'bigint')
    return `${expected}, but is the ${typeof key} ${key}. Use String(id).`;
  return `${expected}, but is ${key === undefined || key === null ? key : `of type ${typeof key}`}.`;
}

/** Returns the names of the keys. A batch reports the invalid ones, so they are left out here. */
export function validNames(prefix: string, keys: readonly string[]): string[] {
  return keys.flatMap((key) => {
    try {
      return nameOf(prefix, key);
    } catch {
      return [];
    }
  });
}
