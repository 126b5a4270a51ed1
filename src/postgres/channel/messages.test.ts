import assert from 'node:assert/strict';
import { test } from 'vitest';
import { formatMessages, type Message, parseMessages } from './messages.pure.js';

test('a payload has the sender, and then its messages in their order', () => {
  const messages: Message[] = [
    { kind: 'flag', number: 7, flag: 6, entries: ['16385'] },
    { kind: 'lease', askedMs: 1250.5 },
  ];
  const text =
    '["p",{"kind":"flag","number":7,"flag":6,"entries":["16385"]},{"kind":"lease","askedMs":1250.5}]';
  assert.equal(formatMessages('p', messages), text);
  assert.deepEqual(parseMessages(text), ['p', ...messages]);
});

test('a payload from another program is rejected', () => {
  for (const text of ['', 'hello', '"hello"', 'null', '7', '[]', '[7]', '{"0":"p"}'])
    assert.throws(() => parseMessages(text), Error, text);
});
