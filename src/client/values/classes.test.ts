import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { transformSync } from 'esbuild';
import { test } from 'vitest';
import { registerClass } from './class-ids.js';
import { structuredSerializer } from './structured-serializer.js';

const { encode, decode } = structuredSerializer;
const roundTrip = <T>(value: T): T => decode(encode(value)) as T;

test('an instance keeps its class and its own properties, and neither its constructor nor its setters run', () => {
  let calls = 0;
  class Person {
    static #created = 0;
    readonly born = new Date(7);
    constructor() {
      calls = ++Person.#created;
      Object.defineProperty(this, 'hash', { value: 'secret' });
      Object.defineProperty(this, 'name', { value: 'Ada', enumerable: true });
    }
    set name(_: string) {
      calls++;
    }
  }
  class Author extends Person {
    get year(): number {
      return this.born.getUTCFullYear();
    }
  }
  const author = new Author();
  const { by } = roundTrip({ by: author });
  assert.deepEqual(by, author);
  assert.deepEqual(
    [by.year, Reflect.get(by, 'hash'), Object.keys(by), calls],
    [1970, 'secret', ['born', 'name'], 1],
  );
});

test('instances that refer to each other are restored with the same references', () => {
  class Employee {
    boss: Employee | undefined;
    readonly staff = new Set<Employee>();
  }
  const [boss, ...staff] = [new Employee(), new Employee(), new Employee()];
  for (const employee of staff) {
    employee.boss = boss;
    boss.staff.add(employee);
  }
  const [first, second] = roundTrip(staff);
  const error = Object.assign(new Error('No.', { cause: new Employee() }), { boss });
  const [restored, restoredBoss] = roundTrip([error, boss] as const);
  assert.equal(restored.boss, restoredBoss);
  assert.equal(first.boss, second.boss);
  assert.ok(first.boss?.staff.has(first) && first.boss.staff.has(second));
});

test('subclasses of built-in classes keep their class, their contents and their properties', () => {
  class Rows extends Array<unknown> {
    total = 9;
  }
  class Index extends Map<string, Date> {}
  class Roles extends Set<string> {}
  class Day extends Date {
    readonly zone = 'UTC';
  }
  class Denied extends RangeError {
    readonly status = 403;
  }
  const values = [
    Rows.of<unknown>('~Date', 1n),
    new Index([['a', new Date(1)]]),
    new Roles(['admin']),
    new Day(7),
    new Denied('No.', { cause: 1n }),
    Object.assign(new Map([[1, 2]]), { label: 'a' }),
  ];
  for (const value of values) assert.deepEqual(roundTrip(value), value);
});

test('refuses an instance with state that is not in its properties, however the class was compiled', async () => {
  const source = 'class Vault { #pin = 7; get pin() { return this.#pin; } }; class Safe extends Vault {}';
  const compiled = ['es2022', 'es2021'].flatMap((target) =>
    [false, true].map(
      (minify) => transformSync(`${source}; found = Safe`, { target, minify, format: 'iife' }).code,
    ),
  );
  const byHand =
    'const pins = new WeakMap(); class Safe { constructor() { pins.set(this, 7); } }; found = Safe';
  for (const code of [...compiled, byHand]) {
    const safe = new Function(`let found; ${code}; return new found();`)();
    assert.throws(() => encode({ safes: [safe] }), {
      message: /^The value at the path safes\[0\] is an instance of \w+ with private fields, .* toJSON/,
    });
  }
  class Bound {
    readonly greet = (): string => 'Hello';
  }
  const others = [
    await crypto.subtle.generateKey({ name: 'HMAC', hash: 'SHA-256' }, false, ['sign']),
    ...[
      new Bound(),
      new EventEmitter(),
      new URLSearchParams('a=1'),
      new Headers(),
      new Blob([]),
      new Proxy(new Map(), {}),
    ],
    ...[
      new Intl.Locale('en'),
      new WeakRef({}),
      Object('boxed'),
      [1].values(),
      new (class extends RegExp {})('a'),
    ],
  ];
  for (const other of others) assert.throws(() => encode(other), /which cannot be stored/);
});

test('refuses an instance whose class reads a field in which toJSON would replace an object', () => {
  const time = { valueOf: () => 7, toJSON: () => '1970-01-01' };
  class Row {
    readonly at: object;
    constructor(given: { at: object }) {
      this.at = given.at;
    }
  }
  class Token extends Row {
    get isExpired(): boolean {
      return Number(this.at) < 9;
    }
  }
  class Order extends Row {
    describe(): string {
      const { at } = this;
      return String(at);
    }
  }
  assert.deepEqual(roundTrip(new Row({ at: time })).at, '1970-01-01');
  assert.ok(roundTrip(new Token({ at: new Date(7) })).isExpired);
  for (const value of [new Token({ at: time }), new Order({ at: [{ time }] })])
    assert.throws(() => encode([value]), /path \[0\]\.at is a field that \w+ reads, .* Keep a Date/);
});

test('two classes with the same name and source are told apart', () => {
  const [First, Second] = [0, 1].map(() => class View {});
  const [first, second] = roundTrip([new First(), new Second()]);
  assert.ok(first instanceof First && second instanceof Second);
});

test('a process reads only the classes that it has stored or registered', () => {
  const text = '~["~Class","Invoice",{"id":7}]';
  assert.throws(
    () => decode(text),
    /has not learned the class Invoice, .* registerClass\('Invoice', Invoice\)/,
  );
  for (const Invoice of [0, 1].map(() => class Invoice {})) {
    registerClass('Invoice', Invoice);
    assert.ok(decode(text) instanceof Invoice, 'a hot reload replaces the class');
  }
  assert.throws(() => decode('~["~Collection","Invoice",null,null,null]'), /not a class of MikroORM/);
  assert.throws(() => registerClass('Invoice', class Order {}), /already belongs to the class Invoice/);
  for (const [name, type] of [
    [Date, undefined],
    ['', Date],
    ['a#b', Date],
    ['arrow', () => {}],
  ])
    assert.throws(() => registerClass(name as never, type as never), { code: 'ARGUMENT' });
});
