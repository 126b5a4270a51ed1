import assert from 'node:assert/strict';
import { test } from 'vitest';
import { digestOf, Password, utf8Bytes } from './password.js';

function accepts(configured: string, sent: string): boolean {
  return Password.ofPlainText(configured).matches(digestOf(utf8Bytes(sent)));
}

test('a password is accepted with and without the white space at its end', () => {
  for (const end of ['\n', '\r\n', '\r', ' ', ' \n', '\t', '\n\n', '\u00a0']) {
    assert.ok(accepts(`voilà${end}`, 'voilà'), JSON.stringify(end));
    assert.ok(accepts(`voilà${end}`, `voilà${end}`), JSON.stringify(end));
  }
});

test('the node and a client may read the same secret from a file and from a variable', () => {
  for (const [variable, file] of [
    ['horse\n', 'horse'],
    ['horse\r\n', 'horse'],
    ['horse \n', 'horse '],
  ]) {
    assert.ok(accepts(variable, file));
    assert.ok(accepts(file, variable));
  }
});

test('any other difference is a wrong password, and an empty one is never accepted', () => {
  for (const sent of ['hors', 'horse ', ' horse', 'horse\nx', '']) assert.ok(!accepts('horse\n', sent), sent);
  assert.ok(!accepts(' horse', 'horse'));
  assert.ok(!accepts('\n', ''));
  assert.ok(accepts(' ', ' '));
});

test('a password from CONFIG SET must match exactly, as in Redis', () => {
  assert.ok(Password.ofBytes('horse ').matches(digestOf('horse ')));
  assert.ok(!Password.ofBytes('horse ').matches(digestOf('horse')));
});
