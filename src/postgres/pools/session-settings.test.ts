import assert from 'node:assert/strict';
import { test } from 'vitest';
import { setsOnlyLocally, settingsInOptions, settingsSetBy } from './session-settings.pure.js';

test('the custom settings of a statement are found in every spelling, and a computed name counts as unknown', () => {
  for (const [text, names] of [
    ['SET app.a = 1; set local "App"."B" to 2', ['app.a', 'app.b']],
    ['/* trace */ SET SESSION "app.a" = 1', ['app.a']],
    ['-- trace\n  SET app . a = 1', ['app.a']],
    ['DO $$ BEGIN SET app.a = 1; END $$', ['app.a']],
    [`SELECT pg_catalog.set_config('app.a'::text, '1', true), set_config($1, '1', true)`, ['app.a', 'app.b']],
    [`SELECT set_config('app.' || $1, '1', true)`, ['*']],
    [`SELECT set_config('role', 'a', true); SET TimeZone = 'UTC'; UPDATE users\nSET "name" = 'a.b'`, []],
  ] as const)
    assert.deepEqual(settingsSetBy(text, ['app.b']), names, text);
  assert.deepEqual(settingsInOptions('-c app.a=1 -capp.b=2 --app.c=3 -c search_path=a.b'), [
    'app.a',
    'app.b',
    'app.c',
  ]);
});

test('a setting ends with its transaction only if every call of set_config says so', () => {
  assert.ok(
    setsOnlyLocally('SELECT set_config(lower(el->>0), el->>1, TRUE) FROM json_array_elements($1) el'),
  );
  for (const text of [
    'SELECT set_config(a, b, true), set_config(a, f(b, true), false)',
    'SELECT set_config(a, b, $1)',
    'SELECT set_config(a, b, NOT true)',
    'DO $$ BEGIN PERFORM set_config(a, b, true); END $$',
  ])
    assert.equal(setsOnlyLocally(text), false, text);
});
