import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { JsonCloner } from './json-cloner.pure.js';

test('a copy equals the value, and shares no object with it or another copy', () => {
  const name = fc.oneof(fc.constantFrom('a', 'b', '__proto__', 'constructor', 'toString'), fc.string());
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { depthSize: 'small', withCrossShrink: true },
      fc.oneof(fc.string(), fc.double({ noNaN: true, noDefaultInfinity: true }), fc.constant(null)),
      fc.array(tie('tree')),
      fc.array(fc.tuple(name, tie('tree'))).map((entries) => new Map(entries)),
    ),
  }));
  let copied = 0;
  fc.assert(
    fc.property(tree, (made) => {
      const text = textOf(made);
      const value = JSON.parse(text);
      if (typeof value !== 'object' || value === null) return;
      const copier = JsonCloner.of(value);
      if (copier === undefined) return;
      copied++;
      const [first, second] = [copier.copy(), copier.copy()];
      const all = [value, first, second].flatMap(objectsIn);
      assert.equal(new Set(all).size, all.length);
      for (const object of objectsIn(first)) empty(object);
      for (const object of objectsIn(value)) empty(object);
      assert.deepEqual(second, JSON.parse(text));
      assert.equal(JSON.stringify(second), JSON.stringify(JSON.parse(text)), 'in the same order');
      assert.ok(objectsIn(second).every((object) => !Object.isFrozen(object)));
    }),
    { numRuns: 1_000 },
  );
  assert.ok(copied > 200, `${copied} values were copied`);
});

test('values that are faster to parse are left to that', () => {
  const named = (count: number, name: (i: number) => string): object =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [name(i), i]));
  const deep = (levels: number): object => JSON.parse(`${'['.repeat(levels)}${']'.repeat(levels)}`);
  for (const value of [named(65, (i) => `k${i}`), { rows: named(2, String) }, deep(66), deep(100_000)])
    assert.equal(JsonCloner.of(value), undefined);
  for (const value of [named(64, (i) => `k${i}`), { rows: Array.from({ length: 1_000 }, String) }, deep(65)])
    assert.deepEqual(JsonCloner.of(value)?.copy(), value);
});

/** JSON text, in which a name may come twice. */
function textOf(made: unknown): string {
  if (Array.isArray(made)) return `[${made.map(textOf).join()}]`;
  if (!(made instanceof Map)) return JSON.stringify(made);
  return `{${[...made].map(([name, value]) => `${JSON.stringify(name)}:${textOf(value)}`).join()}}`;
}

function objectsIn(value: unknown): object[] {
  if (typeof value !== 'object' || value === null) return [];
  return [value, ...Object.values(value).flatMap(objectsIn)];
}

function empty(object: object): void {
  if (Array.isArray(object)) object.length = 0;
  else for (const name of Object.keys(object)) delete (object as Record<string, unknown>)[name];
}
