import assert from 'node:assert/strict';
import { test } from 'vitest';
import { formsOf, shownText } from '../analysis/query-text.pure.js';
import { comparableText, statementsMatching } from './comparable-text.pure.js';

const COLUMNS = Array.from({ length: 30 }, (_, at) => `"User"."field_${at}"`).join(', ');
const SENT = {
  user: 'SELECT * FROM "users" WHERE "id"=$1',
  active: 'SELECT * FROM users WHERE id = $1 AND active = true LIMIT 10',
  orders: 'select "o"."total" from "orders" "o" where "o"."id" in ($1, $2, $3) /* trace 7 */',
  wide: `SELECT ${COLUMNS} FROM "accounts" AS "User" WHERE "User"."email" = 'ada@example.com'`,
};
const LISTED = Object.entries(SENT).map(([name, sent]) => {
  const text = comparableText(formsOf(sent).shape);
  return { name, id: text, text };
});

test.for<[string, string[]]>([
  ['select *\n  from users\twhere id = -7 ;', ['user']],
  ['SELECT * FROM users WHERE id = ?', ['user']],
  ['SELECT * FROM users WHERE id = $1 AND active = $2 LIMIT $3', ['active']],
  ["SELECT o.total FROM orders o WHERE o.id IN ('a')", ['orders']],
  ['Executing (default): SELECT * FROM users WHERE id = 7 AND active = false LIMIT 1;', ['active']],
  ['query: SELECT * FROM "users" WHERE "id" = $1 -- PARAMETERS: [7]', ['user']],
  ['FROM users', ['user', 'active']],
  ['total" from "ord', ['orders']],
  [SENT.wide.slice(0, 100), ['wide']],
  [shownText(SENT.wide), ['wide']],
  ['SELECT * FROM teams WHERE id = 7', []],
  ['7', []],
  ['*', []],
])('%j finds %j', ([given, expected]) => {
  const found = statementsMatching(given, LISTED, (text) => text);
  assert.deepEqual(
    found.map(({ name }) => name),
    expected,
  );
});

test('a comparable text has no literal and no comment, even if it is unclear where a string ends', () => {
  for (const text of [
    "SELECT 'secret', E'secret\\'', $a$secret$a$, 4711, U&'secret' -- secret",
    "SELECT 1 WHERE a = 'x\\' AND b = ' secret '",
    "SELECT 'secret",
  ])
    assert.doesNotMatch(comparableText(formsOf(text).shape), /secret|4711/);
});
