import assert from 'node:assert/strict';
import { test } from 'vitest';
import { keyText } from './bytes-text.js';

test('a key in another script stays text beside the characters that are escaped', () => {
  assert.equal(keyText(Buffer.from('кот:["猫"]\n\u202e')), '"кот:[\\"猫\\"]\\n\\xe2\\x80\\xae"');
  assert.equal(keyText(Buffer.from('кот').subarray(0, 5)), '"ко\\xd1"');
});
