import assert from 'node:assert/strict';
import { test } from 'vitest';
import { describeText, generalize, shownText } from './query-text.pure.js';

test('describeText classifies all statements of a text', () => {
  const examples = {
    read: [
      'SELECT 1',
      ' ((values (1))); ',
      '/* a /* ; */ set */ TABLE t; -- ;',
      `SELECT ';set', $a$;$$;$a$, ";", E'\\';set'`,
      `SELECT E'a'\n'\\';set'`,
      `SELECT set_config('app.tenant', $1, true)`,
      `SELECT 'into', "into", pinto -- into`,
      'WITH a AS (INSERT INTO t VALUES (1)) SELECT',
    ],
    'read session': [
      'SELECT 1 INTO TEMP t',
      'WITH a AS (SELECT 1) SELECT*into/**/pg_temp.t FROM a;',
      `SELECT SET_CONFIG('role', $1, true)`,
      'SELECT "set_config"($1, $2, true)',
      `SELECT set_config('a.b'::char || 'x', '', true)`,
    ],
    control: [
      '',
      '; -- nothing',
      'COMMIT',
      'ROLLBACK TO a; RELEASE a',
      'SHOW role',
      'SET TRANSACTION READ ONLY',
      'SET LOCAL app.tenant = 1',
      'SET lock_timeout=1',
      'end',
      'CLOSE ALL; UNLISTEN *; DEALLOCATE ALL',
    ],
    'control begin': ['BEGIN', 'start transaction read only', 'COMMIT WORK AND CHAIN'],
    'control session': ['SET ROLE a', 'DISCARD ALL', '--\rRESET ALL'],
    'control session begin': ['BEGIN; SET LOCAL ROLE a'],
    other: ['UPDATE t SET a = 1', 'SELECT 1; SELECT 2'],
    'other begin': ['SELECT a$b$; BEGIN'],
    'other session': [
      'DO $$ BEGIN; END $$',
      'CALL a()',
      `COMMIT /**/ PREPARED 'a'`,
      `SET TRANSACTION SNAPSHOT 'a'`,
      'CREATE TEMP TABLE t ()',
      'UPDATE pg_settings SET setting = 1',
    ],
    'other session begin': [`SELECT '\\''; BEGIN`],
  };
  for (const [expected, texts] of Object.entries(examples))
    for (const text of texts) {
      const { kind, mayChangeSession, mayBegin } = describeText(text);
      assert.equal(`${kind}${mayChangeSession ? ' session' : ''}${mayBegin ? ' begin' : ''}`, expected, text);
    }
});

test('generalize replaces compared literals with parameters of the same type', () => {
  const examples: [text: string, general: string, parameters: unknown[]][] = [
    [`/* trace */ a='it''s'AND b = $1 -- c`, 'a= $1 AND b = $2', ["it's", 'x']],
    ['a > 2147483648 LIMIT 5', 'a > $1::pg_catalog.int8 LIMIT $2::pg_catalog.int4', ['2147483648', '5']],
    ['a = 1.0', 'a = $1::pg_catalog.numeric', ['1.0']],
    [`a in ($2, 'b', $1) OR c = $2`, 'a IN ($1, $2, $3, $4) OR c = $1', ['y', 'b', 'x', 'x']],
    [`a && array['*','u7', $2]::text[]`, 'a && ARRAY[$1, $2, $3]::text[]', ['*', 'u7', 'y']],
    ['a -/**/- b', 'a - - b', []],
  ];
  for (const [text, expected, parameters] of examples) {
    const general = generalize(text);
    assert.deepEqual([general.text, general.parametersOf(['x', 'y'])], [expected, parameters]);
  }
});

test('generalize keeps what it cannot replace exactly', () => {
  const values = [
    `E'\\' = 1'`,
    `'a'\n'b'`,
    `U&'a'`,
    '$x$ = 1 $x$',
    `'a\\b'`,
    `'\\' = 1 --'`,
    '"b = 1"',
    '1e3',
    '0x1F',
    '-1',
    `date '1'`,
    `'open`,
  ];
  const others = ['ORDER BY 1', 'a::char(3)', 'a IN (1, b)', 'ARRAY[1, b]', 'ARRAY[]', 'a[1]'];
  for (const text of [...values.map((value) => `a = ${value}`), ...others])
    assert.equal(generalize(text).text, text);
});

test('shownText masks literals, and keeps the table and the filter of a long query', () => {
  assert.equal(shownText(`/* a */ SELECT 'a', $$b$$,\n E'\\'c', 1.5, $1, 'open`), 'SELECT ?, ?, ?, ?, $1, ?');
  assert.equal(shownText(`SELECT 'a\\' secret'`), 'SELECT ?');
  const shown = shownText(`SELECT ${'name, '.repeat(99)}id FROM users ${'JOIN t '.repeat(99)}WHERE id = 7`);
  assert.match(shown, /^SELECT name.* … FROM users .* … .* WHERE id = \?$/);
  assert.equal(shown.length, 200);
});
