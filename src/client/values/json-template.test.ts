import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { ShapeTable } from './json-shapes.js';
import { checkCopies } from './json-template.testkit.js';

// This instance of the module has its own table of shapes, which the other tests of the process cannot have filled.
const { templateOf }: typeof import('./json-template.js') = await import(
  `${new URL('./json-template.js?own', import.meta.url)}`
);

const named = (count: number, name: (i: number) => string): string =>
  JSON.stringify(Object.fromEntries(Array.from({ length: count }, (_, i) => [name(i), i % 2 ? i : [i]])));
const deep = (levels: number): string => `${'['.repeat(levels)}${']'.repeat(levels)}`;

/** Replaces the `Function` constructor for the rest of a test. */
function interceptSources(t: TestContext, onSource: (source: string) => void): void {
  // The first template finds out whether code can be generated.
  templateOf([], 1_000);
  const original = Function;
  globalThis.Function = new Proxy(original, {
    construct(target, parts: string[]): object {
      onSource(parts.join());
      return new target(...parts);
    },
  });
  t.onTestFinished(() => {
    globalThis.Function = original;
  });
}

test('generated source depends only on the number of properties', (t) => {
  const sources: string[] = [];
  interceptSources(t, (source) => sources.push(source.replace(/Shape \d+/, '')));
  const texts = [
    '{"secretName":"secretValue","secretNumber":987654}',
    '{"\\"]; throw 1; //":["`; throw 2; //"],"*/ \\n throw 3":null}',
    '{"__proto__":[],"secret\\u2028":true}',
  ];
  for (const text of texts) assert.ok(checkCopies(text, templateOf));
  assert.deepEqual(sources, [sources[0], sources[0], sources[0]]);
  assert.doesNotMatch(sources[0], /secret|987654|throw|proto/);
});

test('a shape that is rarely cloned gets no generated code', (t) => {
  const template = templateOf({ rarelyCloned: 1 }, 1_000);
  const sources: string[] = [];
  interceptSources(t, (source) => sources.push(source));
  for (let i = 0; i < 100; i++) template?.copy();
  assert.deepEqual(sources, []);
});

test('clones are still built if generating code is forbidden later', (t) => {
  let attempts = 0;
  interceptSources(t, () => {
    attempts++;
    throw new EvalError('Code generation from strings disallowed for this context');
  });
  assert.ok(checkCopies('{"forbiddenLater":[1]}', templateOf));
  assert.equal(attempts, 1);
});

test('wide objects, long arrays and deep values are cloned exactly', () => {
  const wide = [127, 128, 1_100].map((count) => named(count, (i) => `k${i}`));
  const long = [(i: number) => i, (i: number) => i / 3, (i: number) => ({ i })].map((item) =>
    JSON.stringify(Array.from({ length: 2_000 }, (_, i) => item(i))),
  );
  for (const text of [...wide, ...long, deep(65)]) assert.ok(checkCopies(text, templateOf));
});

test('values that are better parsed again have no template', () => {
  for (const text of [`{"rows":${named(2, String)}}`, '{"a":1,"404":2}', deep(66), deep(100_000)])
    assert.equal(templateOf(JSON.parse(text), Number.POSITIVE_INFINITY), undefined);
});

test('a value has a template exactly if that fits into maxBytes', () => {
  for (const text of [
    '[]',
    '{"a":["some text",{"b":0.5}]}',
    '[0.1,0.2,0.3,0.4]',
    named(200, (i) => `k${i}`),
  ]) {
    const value = JSON.parse(text);
    const bytes = templateOf(value, Number.POSITIVE_INFINITY)?.bytes ?? 0;
    assert.equal(templateOf(value, bytes)?.bytes, bytes);
    assert.equal(templateOf(value, bytes - 1), undefined);
  }
});

test('the table tells shapes apart by their names and their order, and keeps them when it is full', () => {
  const shapes = [[], [''], ['a'], ['a', 'b'], ['b', 'a'], ['a', ''], ['ab']];
  const table = new ShapeTable(37);
  const builders = shapes.map((names) => table.builderOf(names));
  assert.equal(new Set([...builders, undefined]).size, shapes.length + 1);
  assert.equal(table.builderOf(['b']), undefined);
  for (const [i, names] of shapes.entries()) assert.equal(table.builderOf([...names]), builders[i]);
});
