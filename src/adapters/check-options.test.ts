import assert from 'node:assert/strict';
import { test } from 'vitest';
import { aBoolean, checkOptions } from './check-options.js';

const check = (options: unknown) => checkOptions('createThing', options, { isQuiet: aBoolean });

test('accepts valid options, and options that are undefined', () => {
  for (const options of [{}, { isQuiet: false }, { isQuiet: undefined }]) check(options);
});

test('reports all problems together, without the contents of objects', () => {
  assert.throws(() => check({ isQuiet: { password: 'secret' }, isQuite: true, toString: 1 }), {
    problems: [
      'isQuiet must be a boolean, but is [Object].',
      'isQuite is not an option of createThing. Did you mean isQuiet?',
      'toString is not an option of createThing. The options are isQuiet.',
    ],
  });
});

test('rejects options that are not an object', () => {
  for (const options of [null, true, [], 'quiet'])
    assert.throws(() => check(options), /createThing expects an options object, but received/);
});
