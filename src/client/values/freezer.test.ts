import assert from 'node:assert/strict';
import { deserialize, serialize } from 'node:v8';
import { test } from 'vitest';
import { Freezer } from './freezer.pure.js';

function freezeDeep(value: unknown) {
  return new Freezer().freezeDeep(value);
}

function assertRefuses(...changes: (() => unknown)[]): void {
  for (const change of changes) assert.throws(change, TypeError, String(change));
}

test('deeply freezes a result of JSON.parse', () => {
  const value = JSON.parse('{"a":[1,{"b":[null,"x",{}]}],"c":{"d":true},"e":[]}');
  assert.equal(freezeDeep(value).isImmutable, true);
  assertRefuses(
    () => value.a[1].b.push(1),
    () => value.e.push(1),
    () => {
      value.c.d = false;
    },
    () => {
      value.a[1].b[2].x = 1;
    },
    () => delete value.c,
  );
  assert.deepEqual(value, JSON.parse('{"a":[1,{"b":[null,"x",{}]}],"c":{"d":true},"e":[]}'));
});

test('primitives and functions are immutable', () => {
  for (const value of [undefined, null, 0, 1.5, 'text', true, 7n, Symbol('s'), () => 1]) {
    assert.equal(freezeDeep(value).isImmutable, true);
  }
});

test('cycles are handled, and shared parts are frozen and counted once', () => {
  const shared = { text: 'x'.repeat(10_000) };
  const cyclic: Record<string, unknown> = { shared, again: [shared, shared], map: new Map() };
  cyclic['self'] = cyclic;
  (cyclic['map'] as Map<unknown, unknown>).set(cyclic, shared);
  const frozen = freezeDeep(cyclic);
  assert.equal(frozen.isImmutable, true);
  assert.ok(Object.isFrozen(shared));
  assert.ok(frozen.bytes > 10_000 && frozen.bytes < 20_000, `${frozen.bytes} bytes`);
});

test('a value with a hundred thousand levels does not overflow the stack', () => {
  let nested: unknown[] = [];
  const innermost = nested;
  for (let depth = 0; depth < 100_000; depth++) nested = [nested];
  assert.equal(freezeDeep(nested).isImmutable, true);
  assert.ok(Object.isFrozen(innermost));
});

test('mutable parts of frozen objects are frozen too', () => {
  const inner = { changes: true };
  assert.equal(freezeDeep(Object.freeze({ inner })).isImmutable, true);
  assert.ok(Object.isFrozen(inner));
});

test('freezes the values of non-enumerable and symbol properties, and does not call getters', () => {
  const [hidden, ofSymbol, named] = [{ n: 1 }, { n: 1 }, { n: 1 }];
  const value = Object.assign([1], { [Symbol('s')]: ofSymbol, named });
  Object.defineProperty(value, 'hidden', { value: hidden });
  Object.defineProperty(value, 'trap', { get: () => assert.fail('a getter was called'), enumerable: true });
  assert.equal(freezeDeep(value).isImmutable, true);
  for (const inner of [hidden, ofSymbol, named]) assert.ok(Object.isFrozen(inner));
});

test('an instance keeps its class, and the class is not frozen', () => {
  class Point {
    at = { x: 1 };
    move = (): void => {};
    get x(): number {
      return this.at.x;
    }
  }
  const point = new Point();
  assert.equal(freezeDeep(point).isImmutable, true);
  assert.ok(point instanceof Point && point.x === 1);
  assert.ok(Object.isFrozen(point.at));
  assert.ok(!Object.isFrozen(Point) && !Object.isFrozen(Point.prototype) && !Object.isFrozen(point.move));
});

test('a frozen Map or Set throws on changes and can still be read', () => {
  const [key, value, item] = [{ k: 1 }, { v: 1 }, { i: 1 }];
  const map = new Map([[key, value]]);
  const set = new Set([item]);
  assert.equal(freezeDeep({ map, set }).isImmutable, true);
  assertRefuses(
    () => map.set(key, value),
    () => map.delete(key),
    () => map.clear(),
    () => set.add(item),
    () => set.delete(item),
    () => set.clear(),
  );
  assert.throws(() => map.clear(), /shared by all its readers\. Clone it first/);
  for (const inner of [key, value, item]) assert.ok(Object.isFrozen(inner));
  assert.ok(map.get(key) === value && set.has(item));
  assert.deepEqual(map, new Map([[{ k: 1 }, { v: 1 }]]));
  assert.deepEqual(set, new Set([{ i: 1 }]));
  const copy = structuredClone(map);
  copy.clear();
  assert.equal(copy.size, 0);
});

test('every setter of a frozen Date throws', () => {
  const date = new Date(1_700_000_000_000);
  const setters = Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith('set'));
  assert.equal(freezeDeep(date).isImmutable, true);
  for (const name of setters) {
    assert.throws(() => (date as unknown as Record<string, (n: number) => void>)[name]?.(1), TypeError, name);
  }
  assert.deepEqual(date, new Date(1_700_000_000_000));
  assert.equal(JSON.stringify({ date }), '{"date":"2023-11-14T22:13:20.000Z"}');
});

test('values that contain binary data are reported as mutable', () => {
  const shared = new SharedArrayBuffer(8);
  for (const bytes of [
    Buffer.from('abc'),
    new Float64Array(2),
    new DataView(shared),
    new ArrayBuffer(8),
    shared,
  ]) {
    assert.equal(freezeDeep(bytes).isImmutable, false);
    assert.equal(freezeDeep({ deep: [{ bytes }] }).isImmutable, false);
  }
  const value = { bytes: Buffer.from('abc'), rest: { n: 1 } };
  freezeDeep(value);
  assert.ok(Object.isFrozen(value) && Object.isFrozen(value.rest), 'the other parts are frozen');
});

test('a RegExp that remembers its position stays mutable', () => {
  const [global, plain] = [/a/g, /a/];
  assert.equal(freezeDeep(global).isImmutable, false);
  assert.equal(freezeDeep(plain).isImmutable, true);
  assert.ok(global.test('ba') && plain.test('ba'));
});

test('a Map or Date that the application froze counts as mutable, but a Set that the Freezer froze does not', () => {
  const map = new Map([['k', 1]]);
  assert.equal(freezeDeep(Object.freeze(map)).isImmutable, false);
  assert.equal(freezeDeep(Object.preventExtensions(new Date(0))).isImmutable, false);
  const ours = new Set([1]);
  freezeDeep(ours);
  assert.equal(freezeDeep({ ours }).isImmutable, true);
});

test('freezes values that node:v8 has deserialized', () => {
  const holes = [1, 2, 3];
  delete holes[1];
  const value = deserialize(
    serialize({ map: new Map([[1, { a: [1n, new Date(0)] }]]), error: new Error('e'), holes }),
  );
  assert.equal(freezeDeep(value).isImmutable, true);
  assertRefuses(
    () => value.map.get(1).a.push(1),
    () => value.map.get(1).a[1].setTime(1),
    () => {
      value.error.message = '';
    },
    () => {
      value.holes[1] = 2;
    },
  );
});
