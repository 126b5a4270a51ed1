/**
 * Converts between the application's keys and their names on the server. A name is the cache's prefix followed by the
 * key.
 *
 * Names that contain `\0tag:` are reserved for tags (see tag-names.ts). Keys are escaped so that they cannot collide
 * with tags: `\0tag:` becomes `\0tag~:`, and `\0tag~` becomes `\0tag~~`. Different keys always get different names.
 * Escaping also preserves prefixes: if key A starts with key B, the name of A starts with the name of B.
 */
import { shown } from './call-options.js';
import { ClientError } from './errors.js';

export const RESERVED = '\0tag';
const ESCAPED = `${RESERVED}~`;
const TO_ESCAPE = /\0tag(?=[:~])/g;

/**
 * Returns the name of a key on the server.
 *
 * @throws {ClientError} With the code ARGUMENT, if the key is not a well-formed string.
 */
export function nameOf(prefix: string, key: string): string {
  return escapeName(unescapedNameOf(prefix, key));
}

/**
 * Like `nameOf`, but skips the escaping. Near-cache lookups can use this function, because the near cache never stores
 * escaped names.
 */
export function unescapedNameOf(prefix: string, key: string): string {
  checkKey(key);
  return prefix === '' ? key : prefix + key;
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
  throw new ClientError('ARGUMENT', invalidKeyMessage(key, noun));
}

function invalidKeyMessage(key: unknown, noun: string): string {
  if (typeof key === 'string')
    return `The ${noun} ${shown(key)} contains a lone surrogate, which UTF-8 cannot encode. Use toWellFormed().`;
  if (typeof key === 'number' || typeof key === 'bigint')
    return `The ${noun} must be a string, but is the number ${key}. Use String(id).`;
  const actual = key === undefined || key === null ? String(key) : `of type ${typeof key}`;
  return `The ${noun} must be a string, but is ${actual}.`;
}
