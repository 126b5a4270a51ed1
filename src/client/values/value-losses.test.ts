import assert from 'node:assert/strict';
import { runInNewContext } from 'node:vm';
import { test } from 'vitest';
import { jsonSerializer } from '../../engines/values/serializer.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import type { CacheEvents } from '../observe/events.js';
import { structuredSerializer } from './structured-serializer.js';

type LossEvent = CacheEvents['lossyValue'];

function lossesOf(cache: Cache): LossEvent[] {
  const reported: LossEvent[] = [];
  cache.on('lossyValue', (event) => reported.push(event));
  return reported;
}

class Money {
  readonly cents = 5;
  format(): string {
    return `${this.cents}`;
  }
}
class Row {
  readonly id = 1;
  readonly at: unknown;
  constructor(at: unknown) {
    this.at = at;
  }
}

class Page extends Array {}

test('each kind of value that JSON changes is reported with key and path, and stored anyway', async () => {
  const world = new CacheWorld();
  const losses: [value: unknown, path: string, kind: string, becomes: string][] = [
    [{ user: { born: new Date(7) } }, 'user.born', 'Date', 'a string'],
    [[{ tags: new Set(['a']) }], '[0].tags', 'Set', '{}'],
    [{ 'per day': new Map() }, '["per day"]', 'Map', '{}'],
    [{ ratio: Number.NaN }, 'ratio', 'NaN', 'null'],
    [{ most: Number.POSITIVE_INFINITY }, 'most', 'Infinity', 'null'],
    [[1, undefined], '[1]', 'undefined', 'null'],
    [{ save: () => 1 }, 'save', 'function', 'nothing'],
    [{ late: Promise.resolve(1) }, 'late', 'Promise', '{}'],
    [{ bytes: Buffer.from('a') }, 'bytes', 'Buffer', 'an object of numbers'],
    [{ found: /a/ }, 'found', 'RegExp', '{}'],
    [{ why: new TypeError('x') }, 'why', 'TypeError', 'an object without its message'],
    [{ price: new Money() }, 'price', 'Money', 'an object without its methods'],
    [{ link: new URL('http://a.b/') }, 'link', 'URL', 'what its toJSON returns'],
    [{ row: new Row('plain') }, 'row', 'Row', 'a plain object'],
    [{ rows: Page.of(1) }, 'rows', 'Page', 'a plain array'],
    [new Date(7), '', 'Date', 'a string'],
  ];
  for (const [value, path, kind, becomes] of losses) {
    const cache = world.cache({ prefix: 'p:', serializer: jsonSerializer });
    const reported = lossesOf(cache);
    const stored = JSON.parse(JSON.stringify(value));
    assert.deepEqual(
      await read(
        world,
        cache.getOrLoad(kind + path, () => value),
        0,
      ),
      stored,
    );
    assert.deepEqual(reported, [{ key: kind + path, path, kind, becomes }]);
  }
});

test('does not report values that JSON preserves, or objects with their own toJSON', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ serializer: jsonSerializer });
  const reported = lossesOf(cache);
  const kept = [
    { a: 1, b: 'text', c: [true, null, { d: 1.5 }], e: undefined },
    Object.assign(Object.create(null), { a: 1 }),
    { toJSON: () => 'as it likes' },
    Object.create({}),
    Object('boxed'),
    runInNewContext('[{ a: [] }]'),
  ];
  for (const value of [...kept, 0, '', null]) await read(world, cache.set('k', value), 0);
  await read(
    world,
    cache.getOrLoad('absent', (context) => context.notFound()),
    0,
  );
  assert.deepEqual(reported, []);
});

test('the error for a bigint in JSON recommends the default serializer', async () => {
  const world = new CacheWorld();
  const message =
    /^The json serializer cannot encode the value of 'k': .*BigInt\. The default serializer stores bigints\.$/;
  await assert.rejects(read(world, world.cache({ serializer: jsonSerializer }).set('k', { id: 1n }), 0), {
    code: 'VALUE',
    message,
  });
});

test('reports each kind of loss once, even if it comes after an already reported loss in the same value', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ serializer: jsonSerializer });
  const reported = lossesOf(cache);
  const row = { at: new Date(7), ratio: Number.NaN, price: new Money() };
  for (let i = 0; i < 6; i++) await read(world, cache.set(`k${i}`, [row, row]), 0);
  assert.deepEqual(
    reported.map(({ key, kind, path }) => [key, kind, path]),
    [
      ['k0', 'Date', '[0].at'],
      ['k1', 'NaN', '[0].ratio'],
      ['k2', 'Money', '[0].price'],
    ],
  );
});

test('reports nothing for a date with structuredSerializer or with a custom serializer', async () => {
  const world = new CacheWorld();
  for (const serializer of [structuredSerializer, { ...jsonSerializer }]) {
    const cache = world.cache({ serializer });
    const reported = lossesOf(cache);
    await read(world, cache.set('k', { at: new Date(7) }), 0);
    assert.deepEqual(reported, []);
  }
});
