/**
 * Clones results of `JSON.parse`, several times as fast as parsing the string again. V8 copies each object or array in a
 * single step, and the clone shares its strings with the original. For many clones of one value, json-template.ts is faster.
 */
import { arrayBytes, HeapMeter, primitiveBytes } from './heap-bytes.pure.js';

const MAX_PROPERTIES = 64;
const MAX_DEPTH = 64;

const startsAsNumber = /^\d/;
const meter = new HeapMeter();

/** An object or an array. */
type Container = Record<string | number, unknown>;

/** @throws {RangeError} If the value is nested too deeply for the call stack. */
export function cloneJson(value: object): object {
  if (Array.isArray(value)) {
    const items: unknown[] = value.slice();
    for (let i = 0; i < items.length; i++) {
      const item = items[i];
      if (typeof item === 'object' && item !== null) items[i] = cloneJson(item);
    }
    return items;
  }
  const clone: Container = { ...value };
  for (const name in value) {
    const inner = (value as Container)[name];
    // A program may have added enumerable properties to Object.prototype.
    if (typeof inner === 'object' && inner !== null && Object.hasOwn(value, name))
      clone[name] = cloneJson(inner);
  }
  return clone;
}

/**
 * Returns the size of a value on the heap, or Infinity if it is better to parse the value again than to clone it. V8 is
 * slow to clone objects that have many properties or numeric property names.
 */
export function cloneableBytes(value: unknown, depth = 0): number {
  if (typeof value !== 'object' || value === null) return primitiveBytes(value);
  const isArray = Array.isArray(value);
  const names = isArray ? [] : Object.keys(value);
  const isSlow = names.length > MAX_PROPERTIES || names.some((name) => startsAsNumber.test(name));
  if (isSlow || depth > MAX_DEPTH) return Number.POSITIVE_INFINITY;
  let bytes = isArray ? arrayBytes(value.length) : meter.objectBytes(value, names);
  for (const inner of isArray ? value : Object.values(value)) bytes += cloneableBytes(inner, depth + 1);
  return bytes;
}
