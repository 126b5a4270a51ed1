import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Snapshot } from '../database/snapshot.pure.js';
import { SimulatedPostgres } from '../simulated-postgres.testkit.js';
import { Catalog, type Table } from './catalog.pure.js';
import { type Dependency, parseDependsOn, resolve, tagsOf } from './dependencies.pure.js';
import { spell, valueTags } from './tags.pure.js';

const db = new SimulatedPostgres();
db.teams.indexed = ['id', 'team'];
const catalog = new Catalog(db.catalog());

/** Returns the tags of a value, followed by the kinds of the mistakes. */
function tags(dependsOn: unknown, room = 32): string {
  const mistakes: string[] = [];
  const resolved = resolve(parseDependsOn(dependsOn, String) as Dependency[], catalog, ({ kind }) =>
    mistakes.push(`(${kind})`),
  );
  const fitted = resolved && tagsOf(resolved, (some) => some.length <= room);
  const widened = fitted?.widened.map(({ name }) => `(${name})`) ?? [];
  return [...(fitted?.tags ?? ['unfollowed']), ...mistakes, ...widened].join(' ');
}

test('each form of dependsOn has the tags of the stored format', () => {
  assert.equal(tags({ users: { id: 7 } }), 'all 101:* 101:id=7');
  assert.equal(tags({ 'public."users"': { id: [7, '8', 7n] } }), 'all 101:* 101:id=7 101:id=8');
  assert.equal(tags({ users: [{ id: 7 }, { id: 8 }], teams: true }), 'all 102 101:* 101:id=7 101:id=8');
  assert.equal(tags({ users: { team: 1, id: 7 }, teams: false }), 'all 101:* 101:id=7');
  for (const none of [[], { id: [] }, { id: null }]) assert.equal(tags({ users: none }), 'all 101:*');
});

test('a look-up column has the tag of its value, and those for rows that leave or are not listed', () => {
  assert.equal(tags({ teams: { team: 7 } }), 'all 102:* 102:+ 102:- 102:team=7 (old value)');
  assert.equal(tags({ teams: { team: 7, id: 8 } }), 'all 102:* 102:id=8');
  assert.equal(tags({ teams: { team: [] } }), 'all 102:*');
});

test('a dependency that cannot be expressed exactly is widened', () => {
  for (const users of [{}, undefined]) assert.equal(tags({ users }), 'all 101');
  assert.equal(tags({ users: [{ id: 7 }, { team: 1 }] }), 'all 101 (old value)');
  assert.equal(tags({ users: { idd: 7 } }), 'all 101 (column)');
  for (const id of [undefined, 2 ** 53, 1.5, '7x', [7, true]])
    assert.equal(tags({ users: { id } }), 'all 101 (value)');
  assert.equal(tags({ users: { id: 7 }, user: true }), 'unfollowed (table)');
});

test('the tags never exceed their room, and the table with the most is widened first', () => {
  const dependsOn = { users: { id: [1, 2, 3] }, teams: { id: 1 } };
  assert.equal(tags(dependsOn, 7), 'all 102:* 102:id=1 101:* 101:id=1 101:id=2 101:id=3');
  assert.equal(tags(dependsOn, 6), 'all 102:* 102:id=1 101 (public.users)');
  assert.equal(tags(dependsOn, 3), 'all 102 101 (public.users) (public.teams)');
  assert.equal(tags(dependsOn, 2), 'unfollowed');
});

test('values are spelled as PostgreSQL prints them', () => {
  const integers = [' +007 ', '-0', '-05', -0, 0, 2n ** 63n - 1n, '1e3', '0x10', '', '1_000'];
  const expected = [
    '7',
    '0',
    '-5',
    '0',
    '0',
    '9223372036854775807',
    undefined,
    undefined,
    undefined,
    undefined,
  ];
  assert.deepEqual(
    integers.map((value) => spell('integer', value)),
    expected,
  );
  const uuid = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11';
  for (const value of [uuid.toUpperCase(), `{${uuid}}`, uuid.replaceAll('-', '')])
    assert.equal(spell('uuid', value), uuid);
  assert.equal(spell('uuid', uuid.slice(1)), undefined);
  assert.deepEqual(
    [7, ' A ', '\ud800'].map((value) => spell('text', value)),
    ['7', ' A ', '\ufffd'],
  );
});

test('a string has its exact tag, and a second one that ignores case', () => {
  const [users] = catalog.tables.values();
  const table = { ...users, keys: new Map([['name', 'text']]) } as unknown as Table;
  assert.deepEqual(valueTags(table, 'name', 'ada'), ['101:name=ada']);
  assert.deepEqual(valueTags(table, 'name', 'Ada'), ['101:name=Ada', '101:name=ada']);
  const folded = (text: string): string | undefined => valueTags(table, 'name', text).at(-1);
  for (const spellings of ['straße STRASSE STRAẞE', 'ırmak IRMAK İRMAK', 'οδός ΟΔΟΣ οδόσ', 'x X'])
    for (const times of [1, 50])
      assert.equal(
        new Set(spellings.split(' ').map((text) => folded(text.repeat(times)))).size,
        1,
        spellings,
      );
});

test('a snapshot compares transaction IDs across their wrap-around', () => {
  const snapshot = new Snapshot(`${2 ** 33 - 2}:${2 ** 33 + 5}:${2 ** 33 - 2},${2 ** 33 + 3}`);
  const xids = [2 ** 32 - 3, 2 ** 32 - 2, 2 ** 32 - 1, 3, 4, 5, 6];
  assert.deepEqual(
    xids.filter((xid) => snapshot.sees(xid)),
    [2 ** 32 - 3, 2 ** 32 - 1, 4],
  );
});
