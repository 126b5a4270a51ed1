/**
 * Converts the ID of a definition to its key. Different IDs get different keys, except that 7, 7n and '7' are the same ID.
 *
 *   7            7
 *   'ada'        ada
 *   [3, 'a:b']   ["3","a:b"]
 *   '["3"]'      "[\"3\"]"       A string is quoted if it could be taken for a tuple, or for a quoted string.
 *   'orders:7'   "orders:7"      So is one with the separator, which could lead to a key of the definition 'user:orders:'.
 */
import { batchKeyOf } from '../keys/key-names.js';

/**
 * Identifies one value of a definition. It is a string, a safe integer, a bigint, or a tuple of those. In its key, an ID
 * is quoted if it contains the last character of the prefix, so get keys from `keyOf` instead of building them.
 *
 * @example
 * const members = cache.define('member:', { load: ([team, user]: [number, string]) => db.findMember(team, user) });
 * await members.get([3, 'ada']);
 */
export type Id = string | number | bigint | readonly (string | number | bigint)[];

/**
 * An invalid ID, or the invalid element of a tuple, is returned unchanged. The cache then rejects it like any invalid key.
 *
 * @param separator The last character of the definition's prefix.
 */
export function keyOfId(id: unknown, separator: string): string {
  // No separator is a digit, so a near-cache hit need not pay for the search.
  if (typeof id === 'number' && id >= 0) return batchKeyOf(id);
  if (!Array.isArray(id)) {
    const key = batchKeyOf(id);
    const isAmbiguous =
      typeof key === 'string' && (key[0] === '[' || key[0] === '"' || key.includes(separator));
    return isAmbiguous ? JSON.stringify(key) : key;
  }
  const elements = Array.from(id, batchKeyOf);
  const invalidAt = elements.findIndex((element) => typeof element !== 'string');
  return invalidAt < 0 ? JSON.stringify(elements) : elements[invalidAt];
}

/** A loader runs later, and must get the tuple from which the key was made, even if the caller has changed it since. */
export function snapshotOfId<I extends Id>(id: I): I {
  return Array.isArray(id) ? (id.slice() as Id as I) : id;
}
