import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import fc from 'fast-check';
import { test } from 'vitest';
import { checkCopies } from './json-template.testkit.js';

const NAMES = ['a', 'b', '', '__proto__', 'constructor', 'toString', 'toJSON', 'length', 'trap', 'fixed'];
const ODD_NAMES = ['-1', '1.5', '2fa', '"]=0;//', '\\', '\u2028', '\ud800', 'n'.repeat(65)];
const NUMBERS = ['-0', '0', '1.0', '1e999', '-1e999', '2147483648', '5e-324'];

const name = fc.oneof(
  { arbitrary: fc.constantFrom(...NAMES), weight: 30 },
  { arbitrary: fc.constantFrom(...ODD_NAMES), weight: 10 },
  { arbitrary: fc.string(), weight: 5 },
  { arbitrary: fc.constantFrom('0', '7', '01', '4294967295'), weight: 1 },
);
const number = fc.oneof(
  fc.constantFrom(...NUMBERS),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
);
const string = fc.string({ unit: 'binary' }).map((text) => JSON.stringify(text));
const listOf = (item: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.array(item, { maxLength: 8 }).map((items) => `[${items.join()}]`);

/** The JSON text of an object or an array. Generating text allows for `-0`, `__proto__` and repeated names. */
const { json } = fc.letrec<{ json: string; value: string }>((tie) => ({
  value: fc.oneof({ maxDepth: 3 }, fc.constantFrom('null', 'true', 'false'), number, string, tie('json')),
  json: fc.oneof(
    listOf(number),
    listOf(tie('value')),
    fc
      .array(fc.tuple(name, tie('value')), { maxLength: 5 })
      .map((entries) => `{${entries.map(([key, value]) => `${JSON.stringify(key)}:${value}`).join()}}`),
  ),
}));

test('a clone equals the result of JSON.parse, and shares no object with anything else', () => {
  let checked = 0;
  fc.assert(
    fc.property(json, (text) => {
      if (checkCopies(text)) checked++;
    }),
    { numRuns: 500 },
  );
  assert.ok(checked > 400, `only ${checked} values had a template`);
});

const ALTER_PROTOTYPE = `
  Object.defineProperty(Object.prototype, 'trap', { set() { throw new Error('The setter was called.'); } });
  Object.defineProperty(Object.prototype, 'fixed', { value: {}, enumerable: true });
  Object.prototype.get = {};`;

const PROCESSES: readonly [title: string, flags: string[], setUp: string][] = [
  ['that forbids generating code', ['--disallow-code-generation-from-strings'], ''],
  ['with frozen intrinsics', ['--frozen-intrinsics', '--no-warnings'], ''],
  ['without __proto__', ['--disable-proto=throw'], ''],
  ['with an altered Object.prototype', [], ALTER_PROTOTYPE],
  [
    'that forbids generating code and has an altered Object.prototype',
    ['--disallow-code-generation-from-strings'],
    ALTER_PROTOTYPE,
  ],
];

for (const [title, flags, setUp] of PROCESSES) {
  test(`clones are the same in a process ${title}, and nothing is printed`, async () => {
    const script = `
      import { readFileSync } from 'node:fs';
      import { checkCopies } from '${new URL('./json-template.testkit.js', import.meta.url)}';
      const { stdout } = process;
      const texts = JSON.parse(readFileSync(0, 'utf8'));
      ${setUp}
      stdout.write(String(texts.filter((text) => checkCopies(text)).length));`;
    // The long name keeps the second object from having a shape.
    const everyName = [NAMES, [...NAMES, ...ODD_NAMES]].map((names) =>
      JSON.stringify(Object.fromEntries(names.map((key) => [key, [key]]))),
    );
    const seed = Date.now();
    const run = promisify(execFile)(process.execPath, [...flags, '--input-type=module', '-e', script]);
    run.child.stdin?.end(JSON.stringify([...everyName, ...fc.sample(json, { seed, numRuns: 150 })]));
    const { stdout, stderr } = await run.catch((error) => assert.fail(`Seed ${seed}: ${error.stderr}`));
    assert.equal(stderr, '');
    assert.ok(Number(stdout) > 100, `only ${stdout} values had a template`);
  });
}
