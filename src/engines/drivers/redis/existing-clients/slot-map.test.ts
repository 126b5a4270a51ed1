import assert from 'node:assert/strict';
import { test } from 'vitest';
import { textSlot } from '../../../../base/index.js';
import { slotOf } from '../../../keys/slot-of.js';
import { keyInSlots, SlotMap } from './slot-map.js';

const node = (port: number, id = `id${port}`): [string, number, string] => ['10.0.0.1', port, id];

test('each slot belongs to the first node of its range', () => {
  const slots = new SlotMap([
    [0, 99, node(1), node(3)],
    [100, 199, node(2)],
    [200, 16383, node(1)],
  ]);
  assert.deepEqual(slots.primaries, [
    { id: 'id1', address: '10.0.0.1:1' },
    { id: 'id2', address: '10.0.0.1:2' },
  ]);
  assert.deepEqual(
    [0, 99, 100, 199, 200, 16383].map((slot) => slots.ownerOf(slot)?.id),
    ['id1', 'id1', 'id2', 'id2', 'id1', 'id1'],
  );
});

test('two maps are equal if all slots have the same primaries, regardless of the order of the reply', () => {
  const slots = new SlotMap([
    [0, 9, node(1)],
    [10, 16383, node(2)],
  ]);
  assert.ok(
    slots.equals(
      new SlotMap([
        [10, 16383, node(2)],
        [0, 9, node(1), node(3)],
      ]),
    ),
  );
  assert.ok(
    !slots.equals(
      new SlotMap([
        [0, 10, node(1)],
        [11, 16383, node(2)],
      ]),
    ),
  );
  assert.ok(!slots.equals(new SlotMap([[0, 9, node(1)]])));
});

test('keysWith finds a key with the prefix for each primary', () => {
  const slots = new SlotMap([
    [0, 8191, node(1)],
    [8192, 16382, node(2)],
    [16383, 16383, node(3)],
  ]);
  for (const prefix of ['', 'shop:', 'a{', 'a{}']) {
    const keys = [...slots.keysWith(Buffer.from(prefix))];
    assert.deepEqual(keys.map(([{ id }]) => id).sort(), ['id1', 'id2', 'id3']);
    for (const [primary, key] of keys) {
      assert.ok(key.toString().startsWith(prefix));
      assert.equal(slots.ownerOf(slotOf(key)), primary);
    }
  }
});

test('a prefix with a hash tag needs only one primary, even if other slots have none', () => {
  const prefix = '{shop}:';
  const slot = textSlot(prefix);
  const [[primary, key], ...others] = new SlotMap([[slot, slot, node(1)]]).keysWith(Buffer.from(prefix));
  assert.equal(primary.id, 'id1');
  assert.equal(slotOf(key), slot);
  assert.equal(others.length, 0);
  const without = new SlotMap([
    [0, slot - 1, node(1)],
    [slot + 1, 16383, node(2)],
  ]);
  assert.throws(() => without.keysWith(Buffer.from(prefix)), {
    code: 'NODE_DOWN',
    message: new RegExp(`^Slot ${slot} `),
  });
  assert.throws(() => without.keysWith(Buffer.from('shop:')), { code: 'NODE_DOWN', retryable: true });
  assert.throws(() => new SlotMap([]).keysWith(Buffer.from('')), { code: 'NODE_DOWN' });
});

test('keyInSlots finds a key in any slot, unless a hash tag rules it out or no slot is wanted', () => {
  const keyIn = (prefix: string, wanted: number) =>
    keyInSlots(Buffer.from(prefix), (slot) => slot === wanted);
  for (const [prefix, slot] of [
    ['', 0],
    ['shop:', 16383],
    ['{shop}:', textSlot('shop')],
  ] as const) {
    const key = String(keyIn(prefix, slot));
    assert.deepEqual([key.startsWith(prefix), textSlot(key)], [true, slot]);
  }
  assert.equal(keyIn('{shop}:', textSlot('shop') + 1), undefined);
  assert.equal(keyIn('shop:', -1), undefined);
});

test('a reply that is not a list of slots is an error', () => {
  for (const reply of [null, 'OK', [1], [[0, 1]]])
    assert.throws(() => new SlotMap(reply), { code: 'PROTOCOL' });
});
