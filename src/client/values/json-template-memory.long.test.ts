// @runs in the background
/** Checks that templates use no more memory than they report, and that the memory of their shapes is bounded. */
import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { test } from 'vitest';
import { ShapeTable } from './json-shapes.js';
import { type JsonTemplate, templateOf } from './json-template.js';
import { usedBytes } from './used-bytes.testkit.js';

const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));
const listOf = (count: number, make: (i: number) => string): string => `[${times(count, make).join()}]`;

function parsedTemplate(text: string): JsonTemplate {
  return templateOf(JSON.parse(text), Number.POSITIVE_INFINITY) ?? assert.fail('There is no template.');
}

const KINDS: Record<string, (id: number) => string> = {
  'one row': (id) => `{"id":${id},"email":"user${id}@example.org","isActive":true}`,
  rows: (id) => listOf(10, (i) => `{"id":${i},"email":"user${id}.${i}@example.org","score":${i}.5}`),
  'integers among fractions': () => listOf(20, (i) => `{"price":${i === 0 ? 0.5 : i}}`),
  'negative zeros': () => listOf(20, () => '{"zero":-0}'),
  'large integers': () => listOf(20, (i) => `{"time":${1e12 + i}}`),
  fractions: (id) => listOf(100, (i) => `${id}.${i}1`),
  'empty objects and arrays': () => listOf(50, (i) => (i % 2 === 0 ? '{}' : '[]')),
  'strings beyond Latin-1': (id) => listOf(10, (i) => `"${i === 0 ? '€' : 'e'}${'x'.repeat(80)}${id}"`),
  'wide objects': (id) => `{${times(130, (i) => `"key ${id}.${i}":${i}`).join()}}`,
};

for (const [kind, textOf] of Object.entries(KINDS)) {
  test(`templates of ${kind} use no more memory than they report`, () => {
    // The size of the heap can be off by a page of 256 KB, which has to stay well below the tolerance.
    const count = Math.ceil(10e6 / parsedTemplate(textOf(0)).bytes);
    const templates = times<JsonTemplate | undefined>(count, () => undefined);
    const before = usedBytes();
    for (let id = 0; id < count; id++) templates[id] = parsedTemplate(textOf(id));
    const taken = usedBytes() - before;
    const bytes = templates.reduce((sum, template) => sum + (template?.bytes ?? 0), 0);
    assert.ok(taken > bytes * 0.8 && taken < bytes * 1.05, `${taken} bytes taken, ${bytes} counted`);
  });
}

test('a template does not keep the JSON text in memory', () => {
  const before = usedBytes();
  const templates = times(20, (id) =>
    parsedTemplate(
      `{"the name of property ${id}":"a string that is long enough to be sliced"${' '.repeat(1024 ** 2)}}`,
    ),
  );
  const taken = usedBytes() - before;
  assert.ok(taken < 3 * 1024 ** 2, `${taken} bytes taken by ${templates.length} small templates`);
});

test('a full table of shapes starts over, but not while too many retired shapes are in use', async () => {
  // The table has room for two shapes with one property.
  const table = new ShapeTable(10, 3);
  let serial = 0;
  const addShapes = (): unknown[] =>
    times(100, () => table.builderOf([`name${serial++}`])).filter((builder) => builder !== undefined);
  const inUse = addShapes();
  assert.equal(inUse.length, 6);
  const collect = async (): Promise<void> => {
    usedBytes();
    await setImmediate();
  };
  await collect();
  assert.equal(addShapes().length, 0);
  inUse.length = 0;
  for (let tries = 0; addShapes().length === 0; tries++) {
    assert.ok(tries < 20, 'The table has not started over.');
    await collect();
  }
});
