import assert from 'node:assert/strict';
import { test } from 'vitest';
import { escaped, escapedJson, escapedLines, shownValue } from './safe-text.js';

test('control characters are escaped, and other text is kept', () => {
  assert.equal(escaped('ä\n\x1b[2J\x9b\u2028\u202e'), 'ä\\n\\u001b[2J\\u009b\\u2028\\u202e');
  assert.equal(escapedLines('a\r\nb\nc\rd\x07'), 'a\r\nb\nc\\rd\\u0007');
  assert.equal(escapedJson(JSON.stringify('\x9b\n')), '"\\u009b\\n"');
});

test('a password is hidden in any form of URL, whatever characters it has', () => {
  for (const password of [
    'hunter2',
    'hun@ter2',
    'hun/ter2',
    'hun ter2',
    'hun,ter2',
    'hun\nter2',
    'hun?pass=ter2',
    'hun://ter2',
  ])
    for (const url of [
      `redis://:${password}@10.0.0.1:6379/0`,
      `rediss://app:${password}@h`,
      `redis://${password}@h`,
      `app:${password}@h:6379`,
      `redis://h?db=1&password=${password}`,
      `h:6380,password=${password},ssl=True`,
      `a:1,redis://:${password}@b,redis://:${password}@c`,
      `-----BEGIN PRIVATE KEY-----\n${password}`,
    ])
      assert.doesNotMatch(shownValue(url), /hun|ter2/, url);
  assert.equal(shownValue('redis://:hunter2@h:6379/0'), 'redis://***@h:6379/0');
});

test('a value without a password is shown as it is', () => {
  for (const value of [
    'redis://h:6379',
    '10.0.0.1:7000@17000,b:1@2',
    'certs/me@example/file',
    '[::1]:7000@1',
  ])
    assert.equal(shownValue(value), value);
});
