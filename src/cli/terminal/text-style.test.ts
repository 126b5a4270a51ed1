import assert from 'node:assert/strict';
import { test } from 'vitest';
import { wrapped } from './text-style.js';

test('control characters are escaped before a string is wrapped', () => {
  assert.equal(wrapped('a\n\x1b', 80, ''), 'a\\n\\u001b');
});
