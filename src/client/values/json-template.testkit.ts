/** Compares the clones of templates with `JSON.parse`. It also runs in processes with other flags, so it loads no library. */
import assert from 'node:assert/strict';
import { templateOf } from './json-template.js';

/** After this many clones, every shape in a template has its generated function. */
const WARM_COPIES = 210;

/** Checks clones from before and after code is generated. Returns false if the value has no template. */
export function checkCopies(text: string, create = templateOf): boolean {
  const value = JSON.parse(text);
  const template = create(value, Number.POSITIVE_INFINITY);
  if (template === undefined) return false;
  const first = template.copy();
  for (let i = 0; i < WARM_COPIES; i++) template.copy();
  // If a clone shared an object with the value, the template or another clone, emptying that would break the next one.
  empty(value);
  for (const copy of [first, template.copy(), template.copy()]) {
    assertSame(copy, JSON.parse(text));
    empty(copy);
  }
  return true;
}

function assertSame(actual: unknown, expected: unknown): void {
  if (typeof expected !== 'object' || expected === null) {
    assert.equal(actual, expected);
    return;
  }
  assert.equal(Object.getPrototypeOf(actual), Object.getPrototypeOf(expected));
  assert.equal(Array.isArray(actual), Array.isArray(expected));
  assert.ok(Object.isExtensible(actual));
  assert.deepEqual(Reflect.ownKeys(actual as object), Reflect.ownKeys(expected));
  for (const name of Reflect.ownKeys(expected)) {
    const { value, ...flags } = Object.getOwnPropertyDescriptor(actual, name) ?? {};
    const { value: expectedValue, ...expectedFlags } = Object.getOwnPropertyDescriptor(expected, name) ?? {};
    assert.deepEqual(flags, expectedFlags);
    assertSame(value, expectedValue);
  }
}

function empty(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [name, inner] of Object.entries(value)) {
    empty(inner);
    Reflect.deleteProperty(value, name);
  }
}
