/** The message bus in memory. message-bus.long.test.ts has the servers. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheMemory } from '#layers/client';
import { assertCarries, assertSendsLastText, joinThree, Member } from './members.js';

test('all members receive all messages in one order, including the last text of one that leaves', async (t) => {
  const members = joinThree(t, { memory: new CacheMemory() });
  assert.ok(!members[0].isOpen, 'the listener is not called synchronously');
  await assertCarries(members);
  assert.deepEqual(
    members.map(({ isFirst }) => isFirst),
    [true, false, false],
  );
  await assertSendsLastText(members);
});

test('buses with another ID, prefix or memory hear nothing', async (t) => {
  const memory = new CacheMemory();
  const others = [
    new Member(t, { memory }, 'a', 'other'),
    new Member(t, { memory, prefix: 'other:' }, 'a'),
    new Member(t, { memory: new CacheMemory() }, 'a'),
  ];
  await assertCarries(joinThree(t, { memory }));
  for (const { texts } of others) assert.deepEqual(texts, []);
});

test('closing twice does not separate the members that have joined in between', async (t) => {
  const memory = new CacheMemory();
  const { bus } = new Member(t, { memory }, 'gone');
  bus.close('goodbye');
  const first = new Member(t, { memory }, 'a');
  bus.close('goodbye');
  const second = new Member(t, { memory }, 'b');
  await assertCarries([first, second]);
});
