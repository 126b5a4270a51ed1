/**
 * The name of a key is what the server knows: the prefix of the cache, followed by the key.
 *
 * Names that contain `\0tag:` are reserved for tags (tag-names.ts). In a user's key, a `~` is therefore inserted
 * after each `\0tag` that is followed by `:` or `~`. Different keys keep different names, and a key that begins with a
 * prefix has a name that begins with the name of that prefix.
 */
import { shown } from './call-options.js';
import { ClientError } from './errors.js';

export const RESERVED = '\0tag';
const ESCAPED = `${RESERVED}~`;
const TO_ESCAPE = /\0tag(?=[:~])/g;

/** Throws a ClientError ARGUMENT if the key is not a well-formed string. */
export function nameOf(prefix: string, key: string): string {
  return escapeName(unescapedNameOf(prefix, key));
}

/** Enough for a lookup in the near cache, which holds no key whose name is escaped. */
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

/** The key in events and messages. Keys of a part keep the prefix of that part. */
export function keyOf({ prefix }: { readonly prefix: string }, name: string): string {
  const unescaped = isEscaped(name) ? name.replaceAll(ESCAPED, RESERVED) : name;
  return prefix === '' ? unescaped : unescaped.slice(prefix.length);
}

/** UTF-8 has no lone surrogates, so different keys with them would get the same name. */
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
