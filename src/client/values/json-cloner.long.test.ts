import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { cloneableBytes, cloneJson } from './json-cloner.pure.js';

test('a clone equals the value, and shares no object with it or with another clone', () => {
  const name = fc.oneof(fc.constantFrom('a', 'b', '__proto__', 'constructor', 'toString'), fc.string());
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { depthSize: 'small', withCrossShrink: true },
      fc.oneof(fc.string(), fc.double({ noNaN: true, noDefaultInfinity: true }), fc.constant(null)),
      fc.array(tie('tree')),
      fc.array(fc.tuple(name, tie('tree'))).map((entries) => new Map(entries)),
    ),
  }));
  let cloned = 0;
  fc.assert(
    fc.property(tree, (generated) => {
      const text = jsonOf(generated);
      const value = JSON.parse(text);
      if (typeof value !== 'object' || value === null) return;
      cloned++;
      const [first, second] = [cloneJson(value), cloneJson(value)];
      const all = [value, first, second].flatMap(objectsIn);
      assert.equal(new Set(all).size, all.length);
      for (const object of objectsIn(first)) empty(object);
      for (const object of objectsIn(value)) empty(object);
      assert.deepEqual(second, JSON.parse(text));
      assert.equal(
        JSON.stringify(second),
        JSON.stringify(JSON.parse(text)),
        'the properties are in the same order',
      );
      assert.ok(objectsIn(second).every((object) => !Object.isFrozen(object)));
    }),
    { numRuns: 1_000 },
  );
  assert.ok(cloned > 200, `only ${cloned} values were cloned`);
});

test('values that are faster to parse again have no size as clones', () => {
  const named = (count: number, name: (i: number) => string): object =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [name(i), i]));
  const deep = (levels: number): object => JSON.parse(`${'['.repeat(levels)}${']'.repeat(levels)}`);
  for (const value of [named(65, (i) => `k${i}`), { rows: named(2, String) }, deep(66), deep(100_000)])
    assert.equal(cloneableBytes(value), Number.POSITIVE_INFINITY);
  for (const value of [named(64, (i) => `k${i}`), { rows: Array.from({ length: 1_000 }, String) }, deep(65)])
    assert.ok(cloneableBytes(value) > 1_000 && cloneableBytes(value) < 100_000);
});

test('a clone does not get the properties of Object.prototype', (t) => {
  Object.assign(Object.prototype, { added: {} });
  t.onTestFinished(() => {
    Reflect.deleteProperty(Object.prototype, 'added');
  });
  assert.deepEqual(Object.keys(cloneJson({ own: 1 })), ['own']);
});

/** Serializes a generated tree as JSON. Each Map becomes an object, so that names such as `__proto__` are possible. */
function jsonOf(generated: unknown): string {
  if (Array.isArray(generated)) return `[${generated.map(jsonOf).join()}]`;
  if (!(generated instanceof Map)) return JSON.stringify(generated);
  return `{${[...generated].map(([name, value]) => `${JSON.stringify(name)}:${jsonOf(value)}`).join()}}`;
}

function objectsIn(value: unknown): object[] {
  if (typeof value !== 'object' || value === null) return [];
  return [value, ...Object.values(value).flatMap(objectsIn)];
}

function empty(object: object): void {
  if (Array.isArray(object)) object.length = 0;
  else for (const name of Object.keys(object)) delete (object as Record<string, unknown>)[name];
}
