// @runs in the background
/** Compares estimates with the real size on the heap. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Freezer } from './freezer.pure.js';
import { stringBytes } from './heap-bytes.pure.js';
import { usedBytes } from './used-bytes.testkit.js';

const object = (names: string[]) => `{${names.map((name, at) => `"${name}":${at}`).join()}}`;
const list = (length: number, item: (n: number) => string) =>
  `[${Array.from({ length }, (_, n) => item(n)).join()}]`;
const names = (length: number) => Array.from({ length }, (_, n) => `name${n}`);

/** Each kind of value has a function for its n-th example as JSON, and a limit for estimated size / real size. */
const kinds: [name: string, json: (n: number) => string, atMost: number, sampleBytes?: number][] = [
  ['objects without properties', () => '{}', 1.2],
  ['small objects', (n) => `{"id":${n},"ok":true,"next":null}`, 1.2],
  ['objects of 20 properties', () => object(names(20)), 1.2],
  ['objects of 1,000 properties', () => object(names(1000)), 2],
  // The sample is smaller, because V8 stores the shapes more compactly once there are more than 1,536 of them.
  ['objects as tables by id', (n) => object(names(20).map((name) => `${name}:${n}`)), 1.3, 4_000_000],
  ['objects as tables by number', (n) => object(names(20).map((_, at) => String(n * 1000 + at * 37))), 2.2],
  ['numbers', () => list(100, String), 1.2],
  ['fractions', (n) => list(100, (at) => `${at}.${n}5`), 1.2],
  ['empty arrays', () => '[]', 1.3],
  ['Latin text', (n) => JSON.stringify(`${'x'.repeat(90)}${n}`), 1.2],
  ['Chinese text', (n) => JSON.stringify(`${'中'.repeat(90)}${n}`), 1.2],
  ['objects in an array', (n) => list(10, (at) => `{"id":${n + at},"name":"the name of ${n}"}`), 1.2],
  [
    'a typical application record',
    (n) =>
      `{"id":${n},"name":"Name ${n}","tags":["a","b"],"home":{"street":"Long street ${n}","zip":"1"},"x":${n}.25}`,
    1.5,
  ],
];
/** The lower limit for estimated size / real size. */
const atLeast = 0.9;

/** Each measurement allocates this much, because the size of the heap varies by about 250 KB for other reasons. */
const measuredBytes = 8_000_000;

interface Measured {
  readonly counted: number;
  readonly taken: number;
}

/** Parses all `texts`, and returns the estimated and the real size of the values. */
function measure(texts: readonly string[], freezer: Freezer): Measured {
  const values: unknown[] = new Array(texts.length).fill(null);
  const before = usedBytes();
  let counted = 0;
  for (const [n, text] of texts.entries()) {
    values[n] = JSON.parse(text);
    counted += freezer.freezeDeep(values[n]).bytes;
  }
  const taken = usedBytes() - before;
  assert.equal(values.length, texts.length);
  return { counted, taken };
}

/** Creates flat strings. Otherwise the parser would flatten them, and that memory would be attributed to the values. */
function textsOf(json: (n: number) => string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => Buffer.from(json(n)).toString());
}

for (const [name, json, atMost, sampleBytes = measuredBytes] of kinds) {
  test(`the estimate is close to the real size: ${name}`, () => {
    // This warm-up creates the shapes and the compiled code that later values share.
    const freezer = new Freezer();
    const { counted: bytes } = measure(textsOf(json, 300), freezer);
    const count = Math.ceil((sampleBytes * 300) / bytes);
    const { counted, taken } = measure(
      textsOf((n) => json(1000 + n), count),
      freezer,
    );
    const ratio = counted / taken;
    assert.ok(ratio >= atLeast && ratio <= atMost, `${counted} bytes counted, ${taken} taken: ${ratio}`);
  });
}

test('the size of a view includes its whole underlying buffer', () => {
  const pool = Buffer.alloc(8192);
  assert.ok(new Freezer().freezeDeep(pool.subarray(0, 10)).bytes >= 8192);
  assert.ok(new Freezer().freezeDeep(new ArrayBuffer(100)).bytes >= 100);
});

test('a string takes one byte per character if it is Latin-1, and otherwise two', () => {
  assert.equal(stringBytes(''), 16);
  assert.equal(stringBytes('abcdefgh'), 24);
  assert.equal(stringBytes('abcdefghi'), 32);
  assert.equal(stringBytes('é'.repeat(8)), 24);
  assert.equal(stringBytes('中'.repeat(8)), 32);
});
