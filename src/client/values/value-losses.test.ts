import assert from 'node:assert/strict';
import { once } from 'node:events';
import { runInNewContext } from 'node:vm';
import { test } from 'vitest';
import { jsonSerializer } from '../../engines/values/serializer.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import type { CacheEvents } from '../observe/events.js';
import { structuredSerializer } from './structured-serializer.js';
import { inspectInFull } from './value-losses.js';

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
    const cache = world.cache({ prefix: 'p:' });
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
  const cache = world.cache();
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

test('the error for a bigint in JSON recommends structuredSerializer', async () => {
  const world = new CacheWorld();
  const message =
    /^The json serializer cannot encode the value of 'k': .*BigInt\. Use `structuredSerializer` to store bigints\.$/;
  await assert.rejects(read(world, world.cache().set('k', { id: 1n }), 0), { code: 'VALUE', message });
});

test('reports each kind of loss once, even if it comes after an already reported loss in the same value', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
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

test('a marked value is inspected completely, however large it is and however many values came before it', async () => {
  const world = new CacheWorld();
  for (const serializer of [jsonSerializer, structuredSerializer]) {
    const cache = world.cache({ serializer });
    const reported = lossesOf(cache);
    for (let i = 0; i < 101; i++) await read(world, cache.set('k', i), 0);
    const value = [Buffer.from('a'), ...Array(2_000).fill(0), new Row(new Money())];
    await read(world, cache.set('k', inspectInFull(value, ['Buffer'])), 0);
    assert.deepEqual(
      reported.map(({ kind, path }) => `${kind} at ${path}`),
      ['Row at [2001]', 'Money at [2001].at'],
    );
  }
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

test('structuredSerializer reports subclasses of the types that it preserves, and their contents', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ serializer: structuredSerializer });
  const reported = lossesOf(cache);
  class Index extends Map {}
  class Roles extends Set {}
  class Day extends Date {}
  const builtIn = runInNewContext('[new Map(), new Set(), new Date(7), new TypeError(), new Uint8Array(1)]');
  const value = [builtIn, Page.of(new Row(1)), new Index(), new Roles().add(new Money()), new Day()];
  await read(world, cache.set('k', inspectInFull(value)), 0);
  assert.deepEqual(
    reported.map(({ kind, becomes }) => `${kind}: ${becomes}`),
    [
      'Page: a plain array',
      'Row: a plain object',
      'Index: a plain Map',
      'Roles: a plain Set',
      'Money: an object without its methods',
      'Day: a plain Date',
    ],
  );
});

/** No other test may store this class, because a process warns only once about each kind of loss. */
class Unheard {
  of(): void {}
}

test('emits one process warning for each kind of loss if there is no listener', async () => {
  const world = new CacheWorld();
  const warnings: (Error & { code?: string })[] = [];
  const note = (warning: Error): number => warnings.push(warning);
  process.on('warning', note);
  try {
    const warned = once(process, 'warning');
    for (const key of ['first', 'second'])
      await read(world, world.cache().set(key, { at: [new Unheard()] }), 0);
    await warned;
    await read(world, world.cache().set('third', { at: [new Unheard()] }), 0);
    await new Promise((resolve) => setImmediate(resolve));
    const ours = warnings.filter(({ message }) => message.includes('Unheard'));
    assert.deepEqual(
      ours.map(({ code, message, name }) => [name, code, message]),
      [
        [
          'NuthatchWarning',
          'NUTHATCH_LOSSY_VALUE',
          "JSON changes the value of 'first': at[0] (Unheard) becomes an object without its methods.",
        ],
      ],
    );
  } finally {
    process.off('warning', note);
  }
});

test('structuredSerializer preserves dates and Maps, also in the near cache', async () => {
  const world = new CacheWorld();
  const value = { at: new Date(7), tags: new Set(['a']), by: new Map([[1, 2n]]), none: undefined };
  for (const copy of [false, true]) {
    const near = { maxBytes: '1mb', copy } as const;
    const [writer, cache] = [0, 1].map(() => world.cache({ serializer: structuredSerializer, near })) as [
      Cache,
      Cache,
    ];
    assert.deepEqual(
      await read(
        world,
        writer.getOrLoad(`k${copy}`, () => value),
        0,
      ),
      value,
    );
    for (let times = 0; times < 3; times++)
      assert.deepEqual(await read(world, cache.get(`k${copy}`), 0), value);
    assert.equal(cache.stats().nearHits, 2);
    const shared = (await read(world, cache.get(`k${copy}`), 0)) as typeof value;
    if (copy) shared.tags.add('b');
    else assert.throws(() => shared.tags.add('b'), /near cache/);
    assert.deepEqual(await read(world, cache.get(`k${copy}`), 0), value);
  }
});

test('the near cache keeps values that contain bytes only if `copy` is true', async () => {
  const world = new CacheWorld();
  for (const copy of [false, true]) {
    const cache = world.cache({ serializer: structuredSerializer, near: { maxBytes: '1mb', copy } });
    const value = { file: Buffer.from('bytes') };
    for (let times = 0; times < 3; times++) {
      assert.deepEqual(
        await read(
          world,
          cache.getOrLoad(`bytes${copy}`, () => value),
          0,
        ),
        value,
      );
    }
    assert.equal(cache.stats().nearHits, copy ? 2 : 0);
  }
});
