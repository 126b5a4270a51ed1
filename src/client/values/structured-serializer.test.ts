import assert from 'node:assert/strict';
import { runInNewContext, runInThisContext } from 'node:vm';
import fc from 'fast-check';
import { test, vi } from 'vitest';
import { jsonSerializer } from '../../engines/values/serializer.js';
import { structuredSerializer } from './structured-serializer.js';
import { writeStructured } from './structured-writer.js';

function roundTrip(value: unknown): unknown {
  return structuredSerializer.decode(structuredSerializer.encode(value));
}

test('preserves values that JSON would change, at any depth', () => {
  const date = new Date('1815-12-10T10:00:00.001Z');
  const parts: unknown[] = [
    ...[date, Number.NaN, Infinity, -Infinity, -0, undefined, 12n, -(2n ** 70n)],
    ...[
      new Map<unknown, unknown>([
        ['a', date],
        [{ id: 1 }, new Set([1n])],
      ]),
      new Map(),
      new Set(['~', undefined]),
    ],
    ...[
      /a"\/b/giu,
      Buffer.from('ü\0'),
      Buffer.alloc(0),
      new Uint8Array([0, 255]),
      new Float64Array([0.5, NaN]),
    ],
    ...[new Uint16Array([1, 2, 3]).subarray(1), new BigInt64Array([-1n]), new Uint8Array([1, 2]).buffer],
    new DataView(new Uint8Array([9, 8]).buffer, 1),
  ];
  for (const part of parts) {
    for (const value of [
      part,
      [part],
      { part },
      { deep: [{ part, beside: 'text' }] },
      new Map([[part, part]]),
    ]) {
      assert.deepEqual(roundTrip(value), value);
    }
  }
  assert.equal(String(roundTrip(new Date(Number.NaN))), 'Invalid Date');
  assert.deepEqual(roundTrip(new Array(2)), [undefined, undefined]);
  assert.deepEqual(Object.keys(roundTrip({ a: undefined, b: 1 }) as object), ['a', 'b']);
  assert.ok(Buffer.isBuffer(roundTrip(Buffer.from('b'))));
});

test('restores arbitrary values, and stays compatible with plain JSON', () => {
  const key = fc.oneof(fc.string(), fc.constantFrom('__proto__', 'toString', '~', 'constructor'));
  const value = fc.anything({
    key,
    withBigInt: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    withNullPrototype: true,
    withSparseArray: false,
    values: [
      fc.anything(),
      fc.date({ noInvalidDate: true }),
      fc.constantFrom('~', '~Date', '~~', '~undefined'),
      fc.double(),
    ],
  });
  fc.assert(
    fc.property(value, (given) => {
      const text = structuredSerializer.encode(given);
      const once = structuredSerializer.decode(text);
      assert.deepEqual(once, given);
      if (!String(text).startsWith('~')) assert.deepEqual(jsonSerializer.decode(text), given);
    }),
    { numRuns: 2_000 },
  );
  fc.assert(
    fc.property(fc.jsonValue(), (given) => {
      const text = jsonSerializer.encode(given);
      assert.deepEqual(structuredSerializer.decode(text), jsonSerializer.decode(text));
    }),
  );
});

test('clones plain data while it writes, with the same result as parsing the text', () => {
  const objectsIn = (value: unknown): object[] =>
    typeof value === 'object' && value !== null ? [value, ...Object.values(value).flatMap(objectsIn)] : [];
  const check = (given: unknown) => {
    const { text, clone } = writeStructured(given);
    if (text.startsWith('~')) return assert.equal(clone, undefined);
    assert.deepEqual(clone, JSON.parse(text));
    const originals = new Set(objectsIn(given));
    assert.ok(!objectsIn(clone).some((object) => originals.has(object)));
    assert.equal(new Set(objectsIn(clone)).size, objectsIn(clone).length);
  };
  fc.assert(fc.property(fc.anything({ withDate: true, withSparseArray: true }), check));
  const row = { id: 1, [Symbol('helper')]: () => {} };
  check([
    row,
    row,
    ['~Date', 1],
    { toJSON: () => row },
    JSON.parse('{"a":1,"__proto__":{"b":2},"toString":3}'),
  ]);
});

test('preserves the built-in type, the cause and the extra properties of an error', () => {
  const cause = Object.assign(new RangeError('too far'), { code: 'E_FAR', at: new Date(3) });
  class OwnError extends Error {
    override readonly name = 'OwnError';
  }
  for (const error of [
    new TypeError('wrong', { cause }),
    new AggregateError([cause, 1], 'all failed'),
    new OwnError('own', { cause: 'why' }),
    Object.assign(new Error(), { name: 'ByHand' }),
  ]) {
    const read = roundTrip({ error }) as { error: Error };
    assert.equal(read.error.constructor, error.constructor);
    assert.equal(String(read.error), String(error));
    assert.equal(read.error.stack, error.stack);
    assert.deepEqual(read.error.cause, error.cause);
    assert.deepEqual(Object.keys(read.error), Object.keys(error));
    assert.deepEqual(Reflect.get(read.error, 'errors'), Reflect.get(error, 'errors'));
  }
});

test('stores an object with toJSON as the result of that method', () => {
  class Money {
    readonly #cents = 5n;
    toJSON(): unknown {
      return { cents: this.#cents, since: new Date(1) };
    }
  }
  class Itself {
    readonly id = 1;
    toJSON(): unknown {
      return this;
    }
  }
  const list = Object.assign([1], { toJSON: () => 'list' });
  assert.deepEqual(roundTrip([new Money(), new Itself(), new URL('http://a.b/'), list]), [
    { cents: 5n, since: new Date(1) },
    { id: 1 },
    'http://a.b/',
    'list',
  ]);
});

test('preserves the values of another realm, and the dates of fake timers', (t) => {
  const source = '[new Map([[1, 2]]), new Set([1]), new Date(7), new Uint8Array(1), /a/g, { a: [] }]';
  assert.deepEqual(roundTrip(runInNewContext(source)), runInThisContext(source));
  t.onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers({ toFake: ['Date'] });
  const faked = new Date(5);
  assert.equal(structuredSerializer.encode(faked), '~["~Date",5]');
  vi.useRealTimers();
  assert.equal(structuredSerializer.encode(faked), '~["~Date",5]');
});

test('preserves the hidden properties of a plain object', () => {
  const row = roundTrip(Object.defineProperty({ id: 7 }, 'seenAt', { value: new Date(7) })) as object;
  assert.deepEqual([Object.keys(row), Reflect.get(row, 'seenAt')], [['id'], new Date(7)]);
});

test('writes plain data exactly as JSON.stringify does', () => {
  const withMethod = { a: 1, [Symbol.for('nodejs.util.inspect.custom')]: () => 'a' };
  for (const value of [['~Date', 7], { paths: ['~/a'] }, '~', withMethod])
    assert.equal(structuredSerializer.encode(value), JSON.stringify(value));
});

test('refuses what it could not restore, with the path and the remedy', () => {
  const circle: Record<string, unknown> = {};
  circle.again = [circle];
  const refused: [unknown, RegExp][] = [
    [
      { user: [{ save: () => 1 }] },
      /^The value at the path user\[0\]\.save is a function, which cannot be stored\. Remove it/,
    ],
    [{ 'a b': Symbol('s') }, /^The value at the path \["a b"\] is a symbol,/],
    [{ row: Promise.resolve(1) }, /path row is a promise, .* Is an await missing\?$/],
    [
      new Map([['k', new WeakMap()]]),
      /path \[0\]\[1\] is an instance of WeakMap with internal state, .* plain data/,
    ],
    [{ row: { [Symbol('KEY')]: 7 } }, /path row is an object with the property Symbol\(KEY\),/],
    [{ rows: Object.assign([1], { total: 9 }) }, /path rows is an array with named properties,/],
    [Object.create({ inherited: 1 }), /whose prototype belongs to no class/],
    [
      {
        token: {
          get isExpired() {
            return false;
          },
        },
      },
      /path token\.isExpired is a getter of the object itself,/,
    ],
    [() => 1, /^The value is a function,/],
    [circle, /^The value is circular or nested too deeply\./],
  ];
  for (const [value, message] of refused)
    assert.throws(() => structuredSerializer.encode(value), { name: 'TypeError', message });
});

test('rejects data from other programs or newer versions, and never pollutes prototypes', () => {
  for (const text of [
    '~',
    '~5',
    '~[1]',
    '~["~Ref",0]',
    '~[',
    '~["~Later",1]',
    'no json',
    '~["~toString"]',
    '~["~BigInt","x"]',
  ]) {
    assert.throws(() => structuredSerializer.decode(text), text);
  }
  assert.deepEqual(
    roundTrip(JSON.parse('{"__proto__":{"polluted":1}}')),
    JSON.parse('{"__proto__":{"polluted":1}}'),
  );
  structuredSerializer.decode(
    '~{"__proto__":{"polluted":["~undefined"]},"e":["~Error","Error",{},{"__proto__":{}}]}',
  );
  assert.equal(Reflect.get({}, 'polluted'), undefined);
});

test('handles collections with more elements than a function call can have arguments', () => {
  const items = Array.from({ length: 200_000 }, (_, i) => i);
  assert.equal((roundTrip(new Set(items)) as Set<number>).size, items.length);
  assert.equal((roundTrip(new Map(items.map((item) => [item, 1]))) as Map<number, 1>).size, items.length);
  assert.deepEqual(roundTrip(['~', ...items]), ['~', ...items]);
});
