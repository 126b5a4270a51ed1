/**
 * Turns the JSON form of a Buffer, `{ type: 'Buffer', data: [1, 2] }`, back into a Buffer. The stored form is the one that
 * `JSON.stringify` writes, so every release of the library can read it.
 *
 * The input is never modified, because the near cache shares its values. The objects and arrays that contain a Buffer are
 * copied, and all others are reused. The cost is one traversal of the value, or one lookup for a near-cache hit.
 */
import { isPlain } from '../client/adapter-api.js';

/** The frozen values that are known to contain no Buffers. The near cache returns the same value for many reads. */
const withoutBuffers = new WeakSet<object>();

export function restoreBuffers<T>(value: T): T {
  if (typeof value !== 'object' || value === null || withoutBuffers.has(value)) return value;
  let restored: unknown = value;
  try {
    restored = restoreIn(value);
  } catch (error) {
    // The stack overflows if the value is circular. Such a value comes from a serializer other than JSON.
    if (!(error instanceof RangeError)) throw error;
  }
  if (restored === value && Object.isFrozen(value)) withoutBuffers.add(value);
  return restored as T;
}

function restoreIn(object: object): unknown {
  if (Array.isArray(object)) return restoreItems(object);
  const members = object as Record<string, unknown>;
  if (!isPlain(object)) return object;
  if (members.type === 'Buffer' && isBytes(members.data) && Object.keys(members).length === 2)
    return Buffer.from(members.data);
  let copy: Record<string, unknown> | undefined;
  for (const name in members) {
    const member = members[name];
    if (typeof member !== 'object' || member === null) continue;
    const restored = restoreIn(member);
    if (restored === member) continue;
    copy ??= { ...members };
    copy[name] = restored;
  }
  return copy ?? object;
}

function restoreItems(items: readonly unknown[]): readonly unknown[] {
  let copy: unknown[] | undefined;
  for (let i = 0; i < items.length; i++) {
    const item = items[i];
    if (typeof item !== 'object' || item === null) continue;
    const restored = restoreIn(item);
    if (restored === item) continue;
    copy ??= [...items];
    copy[i] = restored;
  }
  return copy ?? items;
}

function isBytes(data: unknown): data is number[] {
  return Array.isArray(data) && data.every((byte) => typeof byte === 'number' && byte === (byte & 255));
}
