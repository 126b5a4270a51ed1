import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { jsonSerializer } from './serializer.js';
import { structuredSerializer } from './structured-serializer.js';

function passed(value: unknown): unknown {
  return structuredSerializer.decode(structuredSerializer.encode(value));
}

test('values that JSON changes are kept, at any depth', () => {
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
      assert.deepEqual(passed(value), value);
    }
  }
  assert.equal(String(passed(new Date(Number.NaN))), 'Invalid Date');
  assert.deepEqual(passed(new Array(2)), [undefined, undefined]);
  assert.deepEqual(Object.keys(passed({ a: undefined, b: 1 }) as object), ['a', 'b']);
  assert.ok(Buffer.isBuffer(passed(Buffer.from('b'))));
});

test('any value is restored, and values that JSON keeps are stored as plain JSON', () => {
  const key = fc.oneof(fc.string(), fc.constantFrom('__proto__', 'toString', '~', 'constructor'));
  const value = fc.anything({
    key,
    withBigInt: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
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

test('errors keep built-in types, their cause and added properties', () => {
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
    const read = passed({ error }) as { error: Error };
    assert.ok(read.error instanceof Error);
    assert.equal(String(read.error), String(error));
    assert.equal(read.error.stack, error.stack);
    assert.deepEqual(read.error.cause, error.cause);
    assert.deepEqual(Object.keys(read.error), Object.keys(error));
    assert.equal(read.error instanceof TypeError, error instanceof TypeError);
    assert.deepEqual(Reflect.get(read.error, 'errors'), Reflect.get(error, 'errors'));
  }
});

test('an instance is stored as its properties, or as what its toJSON returns', () => {
  class Point {
    readonly at = new Date(5);
    get far(): boolean {
      return true;
    }
  }
  class Money {
    readonly cents = 5n;
    toJSON(): unknown {
      return { cents: this.cents, since: new Date(1) };
    }
  }
  class Itself {
    readonly id = 1;
    toJSON(): unknown {
      return this;
    }
  }
  assert.deepEqual(
    passed([new Point(), new Money(), new Itself(), new URL('http://a.b/'), Object('boxed')]),
    [{ at: new Date(5) }, { cents: 5n, since: new Date(1) }, { id: 1 }, 'http://a.b/', 'boxed'],
  );
});

test('values that cannot be copied are refused, and the error says where they are', () => {
  const circle: Record<string, unknown> = {};
  circle.again = [circle];
  const refused: [unknown, RegExp][] = [
    [
      { user: [{ save: () => 1 }] },
      /^TypeError: The value at user\[0\]\.save is a function, which cannot be stored\.$/,
    ],
    [{ 'a b': Symbol('s') }, /^TypeError: The value at \["a b"\] is a symbol, which cannot be stored\.$/],
    [
      { row: Promise.resolve(1) },
      /^TypeError: The value at row is a promise \(is an await missing\?\), which cannot be stored\.$/,
    ],
    [
      new Map([['k', new WeakMap()]]),
      /^TypeError: The value at \[0\]\[1\] is a weak collection, which cannot be stored\.$/,
    ],
    [() => 1, /^TypeError: The value is a function, which cannot be stored\.$/],
    [circle, /^TypeError: The value is circular or nested too deeply\.$/],
  ];
  for (const [value, message] of refused) {
    assert.throws(
      () => structuredSerializer.encode(value),
      (error) => message.test(String(error)),
    );
  }
});

test('text of other programs and of later versions is refused', () => {
  for (const text of ['~', '~[', '~["~Later",1]', 'no json', '~["~toString"]', '~["~BigInt","x"]']) {
    assert.throws(() => structuredSerializer.decode(text), text);
  }
  assert.deepEqual(
    passed(JSON.parse('{"__proto__":{"polluted":1}}')),
    JSON.parse('{"__proto__":{"polluted":1}}'),
  );
  structuredSerializer.decode(
    '~{"__proto__":{"polluted":["~undefined"]},"e":["~Error","Error",{},{"__proto__":{}}]}',
  );
  assert.equal(Reflect.get({}, 'polluted'), undefined);
});

test('a collection may have more items than a function can have arguments', () => {
  const items = Array.from({ length: 200_000 }, (_, i) => i);
  assert.equal((passed(new Set(items)) as Set<number>).size, items.length);
  assert.equal((passed(new Map(items.map((item) => [item, 1]))) as Map<number, 1>).size, items.length);
  assert.deepEqual(passed(['~', ...items]), ['~', ...items]);
});
