import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Catalog } from '../catalog/catalog.pure.js';
import { NameMap } from './name-map.pure.js';
import { NOTHING, reachOf } from './reach.pure.js';
import { flagEntriesOf } from './written-rows.pure.js';

const map = new NameMap({
  relations: [
    { oid: '1', schema: 'public', name: 'users' },
    { oid: '2', schema: 'public', name: 'session' },
    { oid: '3', schema: 'public', name: 'audited' },
  ],
  functions: [{ oid: '4', schema: 'public', name: 'dynamic' }],
  published: ['1'],
  referenced: [],
  links: [{ step: 'insert 3', next: 'call 4' }],
  code: [{ step: 'call 4', language: 'plpgsql', source: "BEGIN EXECUTE 'secret'; END" }],
  opaque: [],
});
const KEYS = { id: 'int4', code: 'text', user: 'text' };
const part = {
  oid: 1,
  isFollowable: true,
  describesRows: true,
  logsAllColumns: false,
  allowsFull: true,
  hasIdentity: true,
};
const columns = Object.entries(KEYS).map(([name, type]) => ({
  name,
  type,
  isNullable: false,
  isGenerated: false,
  isDeterministic: true,
}));
const catalog = new Catalog({
  fingerprint: 'a_b',
  indexed: {},
  tables: [
    { name: 'public.users', membership: '', columns, parts: [{ ...part, keyColumns: Object.keys(KEYS) }] },
  ],
});

function check(examples: Record<string, readonly string[]>, known: NameMap | undefined): void {
  for (const [expected, texts] of Object.entries(examples))
    for (const text of texts) {
      const { write, tables, changesSession, begins, commits, unclear } = reachOf(text, known);
      const facts = [write, ...tables, changesSession && 'session', begins && 'begins', commits && 'commits'];
      assert.equal(facts.filter(Boolean).join(' ') || 'nothing', expected, text);
      assert.equal(unclear !== undefined, tables[0] === '*', text);
    }
}

test('reachOf classifies all statements of an SQL string', () => {
  assert.deepEqual(reachOf('', map), NOTHING);
  check(
    {
      nothing: [
        "SELECT 'UPDATE users SET n = 1', dynamic, u.update FROM users u",
        'VACUUM (ANALYZE) users; ANALYZE; CHECKPOINT; SHOW role; NOTIFY a; FETCH 1 FROM c',
        'EXPLAIN (COSTS off) DELETE FROM users',
        'ROLLBACK',
        'COPY users (id, code) TO STDOUT',
        'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE',
      ],
      session: [
        "select set_config('a.b','1',TRUE); set local role member;",
        'SET search_path to public; SELECT * FROM users;',
        'CREATE TEMP TABLE t (id int) ON COMMIT DELETE ROWS',
        'SELECT * INTO TEMP t FROM users',
      ],
      unpublished: [
        'UPDATE "session" SET expire = to_timestamp($1) WHERE sid = $2 RETURNING sid',
        "SELECT nextval('s')",
      ],
      lock: ['LOCK users', 'SELECT FROM users FOR KEY SHARE', 'SELECT pg_try_advisory_xact_lock(1)'],
      'rows 1': [
        'COPY users (id) FROM STDIN',
        'EXPLAIN (ANALYZE) DELETE FROM users',
        'ROLLBACK TO a; DELETE FROM users',
        'DELETE FROM users; BEGIN',
      ],
      begins: ['START TRANSACTION', 'SELECT 1; BEGIN', 'ROLLBACK AND CHAIN'],
      commits: ['COMMIT', 'END', 'COMMIT AND NO CHAIN', "PREPARE TRANSACTION 'a'"],
      'begins commits': ['COMMIT AND CHAIN'],
      'rows 1 begins': ['BEGIN; DELETE FROM users', 'ROLLBACK; BEGIN; DELETE FROM users'],
      'rows 1 commits': ['ROLLBACK; DELETE FROM users'],
      'rows 1 begins commits': ['BEGIN; DELETE FROM users; COMMIT', 'BEGIN; ABORT; DELETE FROM users'],
      'rows * session': ['INSERT INTO audited VALUES (1)', 'DELETE FROM unknown'],
      'schema * session': [
        'SELECT dynamic()',
        'UPDATE users SET n = dynamic()',
        'SELECT 1 INTO temp FROM users',
        'SELECT pg_temp.f()',
        'VACUUM (FULL) users',
        'CREATE TEMP TABLE t () INHERITS (users)',
        'CALL p()',
        'EXPLAIN ANALYZE EXECUTE p',
      ],
      'schema * session commits': ["COMMIT PREPARED 'a'", "SELECT 'a\\''; COMMIT; --'"],
    },
    map,
  );
});

test('without a map, only plain reads and control statements are clear', () => {
  check(
    {
      begins: ['BEGIN'],
      session: ['SET ROLE guest'],
      'lock session': ['SELECT count(*) FROM users WHERE id IN (1)'],
      'rows * session': [
        'INSERT INTO public.users (id) VALUES (1) ON CONFLICT (id) DO NOTHING',
        'WITH a AS (DELETE FROM t) SELECT',
      ],
      'schema * session': ['SELECT f()', 'SELECT s.count(1)', 'SELECT "count"(1)', 'SELECT 1 INTO t'],
    },
    undefined,
  );
});

test('an explanation names the cause, and no literal', () => {
  assert.equal(
    reachOf("INSERT INTO audited VALUES ('secret')", map).unclear,
    'The function public.dynamic uses EXECUTE, so it may change any table. Write the SQL out instead, if you can.',
  );
  assert.doesNotMatch(reachOf("'secret'", map).unclear ?? 'secret', /secret/);
});

const entriesOf = (text: string, ...parameters: unknown[]): string =>
  flagEntriesOf(reachOf(text, map), parameters, catalog).join(' ');

test('a write by key flags only its rows', () => {
  for (const text of [
    'update "users" set "n" = $2 where "id" = $1 returning *',
    'update "users" as "u" set "n" = $2 where ("u"."id" = $1 and "u"."n" = $3)',
    'UPDATE "public"."users" SET "n" = $2 WHERE ("public"."users"."id" IN ($1) AND 1=1) RETURNING "public"."users"."id"',
    'delete from "public"."users" where "users"."id" = cast($1 as integer);',
    'DELETE FROM users u USING session s WHERE s.id = 1 AND (n = 1 OR n = 2) AND n BETWEEN 1 AND 2 AND u.ID=$1::bigint',
    "UPDATE users SET n = id, (a, b) = (id, id) WHERE CASE WHEN a OR b THEN c END AND id = '007'",
    'DELETE FROM users WHERE id = ANY (ARRAY[7])',
  ])
    assert.equal(entriesOf(text, 7), '1:id=7', text);
  assert.equal(entriesOf('DELETE FROM users WHERE id = ANY($1::int[])', [1, '2']), '1:id=1 1:id=2');
  assert.equal(
    entriesOf("DELETE FROM users WHERE code IN ('It''s', $1)", 'a'),
    "1:code=It's 1:code=it's 1:code=a",
  );
});

test('any doubt flags the whole table', () => {
  for (const condition of [
    'id = 1 OR n = 1',
    'n = 1 OR n = 2 AND id = 1',
    'NOT id = 1',
    'NOT (n = 1 AND id = 1)',
    '(n = 1 AND id = 1) IS FALSE',
    'id = 1 IS FALSE',
    'id = 1 + 1',
    'id = 1.5::int',
    'id NOT IN (1)',
    'b BETWEEN false AND id = 1',
    'CASE WHEN a AND id = 1 AND b THEN false ELSE true END',
    '(SELECT true FROM session WHERE a AND id = 1)',
    'session.id = 1',
    '"ID" = 1',
    "user = 'a'",
    "code = 'abc'::varchar(1)",
    "code = 'abc'::char",
    'code = 007::text',
    'n = $1 AND code = $1::text',
    'id = $2',
    'id = ANY ($1)',
    "id = ANY ('{1}')",
  ])
    assert.equal(entriesOf(`DELETE FROM users USING session WHERE ${condition}`, '007'), '1', condition);
  for (const text of [
    'UPDATE users SET id = 2 WHERE id = 1',
    'UPDATE users SET a = b IS DISTINCT FROM c, (n, "id") = (1, 2) WHERE id = 1',
    'UPDATE users u SET n = 1 FROM session users WHERE users.id = 1',
    'UPDATE users SET n = (SELECT 1 FROM session WHERE id = 1)',
    'DELETE FROM users; DELETE FROM users WHERE id = 1',
    'WITH a AS (DELETE FROM users) DELETE FROM users WHERE id = 1',
  ])
    assert.equal(entriesOf(text), '1', text);
  assert.equal(entriesOf('DELETE FROM users WHERE id = ANY ($1)', Array(51).fill(1)), '1');
  assert.deepEqual(flagEntriesOf(reachOf('DELETE FROM users WHERE id = 1', map), [], undefined), ['1']);
});

test('long and deeply nested texts do not overflow the stack', () => {
  const count = 50_000;
  assert.equal(entriesOf(`DELETE FROM users WHERE ${'('.repeat(count)}id = 1${')'.repeat(count)}`), '1');
  assert.equal(entriesOf(`UPDATE users SET n = 1 WHERE ${'a AND '.repeat(count)} id = 1`), '1:id=1');
});

test('a keyword, a column, an alias, a type or a table does not count as a call of a function with its name', () => {
  const functions = Object.entries({
    in: 'none',
    values: 'none',
    users: 'none',
    code: 'scalar',
    label: 'row',
  });
  const named = new NameMap({
    relations: [{ oid: '1', schema: 'public', name: 'users' }],
    functions: functions.map(([name, argument]) => ({ oid: '4', schema: 'public', name, argument })),
    published: ['1'],
    referenced: [],
    links: [],
    code: [{ step: 'call 4', language: 'plpgsql', source: "BEGIN EXECUTE 'secret'; END" }],
    opaque: [],
  });
  const calls = (text: string): boolean => reachOf(text, named).unclear !== undefined;
  for (const text of [
    'SELECT u.code, u.users FROM public.users u WHERE id IN (1, 2)',
    'INSERT INTO public.users (id) VALUES (1)',
    'WITH code (a) AS (SELECT 1::code(2)) SELECT * FROM (TABLE code) AS label (b)',
  ])
    assert.ok(!calls(text), text);
  for (const text of [
    'SELECT u.label FROM users u',
    'SELECT (1).code',
    'SELECT n.code FROM generate_series(1, 2) n',
    'SELECT "in"(1)',
    'SELECT public.values(1)',
    'SELECT list[1:code(2)] FROM users',
  ])
    assert.ok(calls(text), text);
});
