import assert from 'node:assert/strict';
import { test } from 'vitest';
import { namesIn } from './names.pure.js';

const namesOf = (text: string) => namesIn(text, (name) => /^[ab]\.(users|id)$/.test(name));

test('two texts have one pattern only if they differ in nothing but the schemas of their tables', () => {
  const pairs: [string, string, boolean][] = [
    ['SELECT a.users.id FROM "a".users', 'SELECT B.users.id FROM b.users', true],
    ['TABLE a.users UNION TABLE a.users', 'TABLE a.users UNION TABLE b.users', false],
    ['TABLE a.users', 'TABLE c.users', false],
    ['SELECT a.id FROM users a, users b', 'SELECT b.id FROM users a, users b', false],
    ['SELECT (x).a.id', 'SELECT (x).b.id', false],
    [`SELECT 'a.users'`, `SELECT 'b.users'`, false],
  ];
  for (const [one, other, isEqual] of pairs)
    assert.equal(namesOf(one)?.pattern === namesOf(other)?.pattern, isEqual, one);
});

test('names are listed as PostgreSQL stores them', () => {
  const { words } = namesOf(`TABLE Users, "Te""ams", ${'x'.repeat(70)}, a.users`) ?? {};
  assert.deepEqual(words, ['table', 'users', 'Te"ams', 'x'.repeat(63)]);
});

test('a text has no names if their spelling depends on the server', () => {
  for (const text of ['TABLE Äpfel', String.raw`TABLE U&"\0061"`, String.raw`SELECT 'a\' FROM b --'`])
    assert.equal(namesOf(text), undefined, text);
});
