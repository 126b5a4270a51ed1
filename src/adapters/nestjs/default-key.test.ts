import assert from 'node:assert/strict';
import { runInNewContext } from 'node:vm';
import { test } from 'vitest';
import { createCache } from '../../client/index.js';
import { defaultKey } from './default-key.js';

class Users {}
const newCache = () => createCache({ memory: { maxBytes: '1mb' } });
const keyOf = defaultKey(newCache(), new Users(), Users.prototype, 'Users.find');

test('a key looks like the call', () => {
  class Query {
    page = 2;
    name: string | undefined;
    active = true;
  }
  assert.equal(keyOf(), 'Users.find()');
  assert.equal(keyOf(7, 'Ada', [null, 1n]), 'Users.find(7,"Ada",[null,1n])');
  assert.equal(keyOf(new Date(0)), 'Users.find(Date("1970-01-01T00:00:00.000Z"))');
  assert.equal(keyOf(new Query()), 'Users.find(Query{ "page": 2, "name": undefined, "active": true })');
  for (const query of [{ page: [2] }, runInNewContext('({ page: [2] })')])
    assert.equal(keyOf(query), 'Users.find({ "page": [2] })');
});

class Day {
  readonly zone: string;
  constructor(zone: string) {
    this.zone = zone;
  }
  toJSON(): string {
    return '2020-01-01';
  }
}

test('what toJSON hides counts, but does not appear in the key', () => {
  assert.equal(keyOf(new Day('Asia/Tokyo')), keyOf(new Day('Asia/Tokyo')));
  assert.doesNotMatch(keyOf(new Day('Asia/Tokyo')), /Tokyo/);
});

test('different arguments have different keys', () => {
  const calls = [
    [7],
    ['7'],
    [7n],
    [[7]],
    ['a', 'b'],
    ['a","b'],
    ['a,b'],
    [null],
    [undefined],
    [Number.NaN],
    [{}],
    [[]],
    [0],
    [-0],
    [{ name: 'ASC', price: 'ASC' }],
    [{ price: 'ASC', name: 'ASC' }],
    [{ name: undefined }],
    [{ name: null }],
    [new Date(0)],
    [new Date(0).toJSON()],
    [Buffer.from('a')],
    [Buffer.from('a').toJSON()],
    [new URL('https://example.com/')],
    ['https://example.com/'],
    [new Day('UTC')],
    [new Day('Asia/Tokyo')],
    ...[1, 2].map((id) => [Object.assign(new Day('UTC'), { calendar: new Map([[id, new Day('UTC')]]) })]),
    [],
  ];
  assert.equal(new Set(calls.map((args) => keyOf(...args))).size, calls.length);
});

test('an argument whose contents cannot be written out is an error', () => {
  class Tenant {
    readonly #id = 7;
    get id(): number {
      return this.#id;
    }
  }
  const cycle: unknown[] = [];
  cycle.push(cycle);
  for (const argument of [
    new Map(),
    { ids: new Set() },
    /a/,
    new Array(1),
    Object.assign([1], { total: 2 }),
    () => {},
    Symbol(),
    new (class extends Tenant {})(),
    cycle,
  ])
    assert.throws(
      () => keyOf(argument),
      /The arguments of Users\.find contain .+ Set the key option of @Cached\(\)\.$/,
    );
});

test('subclasses have their own keys', () => {
  class Admins extends Users {}
  assert.equal(
    defaultKey(newCache(), new Admins(), Users.prototype, 'Users.find')(7),
    'Admins.Users.find(7)',
  );
});

test('two classes with the same name cannot share a cache', () => {
  const cache = newCache();
  const Other = class Users {};
  for (const instance of [new Users(), new Users()])
    defaultKey(cache, instance, Users.prototype, 'Users.find');
  assert.throws(
    () => defaultKey(cache, new Other(), Other.prototype, 'Users.find'),
    /Two classes with the same name/,
  );
});

test('an argument with a property that the key cannot show is rejected', () => {
  for (const filter of [
    { [Symbol('gt')]: 18 },
    Object.defineProperty({}, 'hidden', { value: 1 }),
    new Proxy({}, { get: (_, name) => (name === 'gt' ? 18 : undefined) }),
  ])
    assert.throws(() => keyOf({ age: filter }), /cannot be part of a key/);
});
