import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { SharedMessages } from './shared-messages.js';

/** A message of this length fills the ring, together with its flag. */
const LONGEST = 100;

function ring(): { writer: SharedMessages; reader: SharedMessages } {
  const writer = new SharedMessages(new SharedArrayBuffer(4 + LONGEST));
  return { writer, reader: new SharedMessages(writer.memory) };
}

test('no message is overwritten before its release, in whatever order messages are released', () => {
  const step = fc.oneof(fc.record({ length: fc.nat(40) }), fc.record({ released: fc.nat(2) }));
  fc.assert(
    fc.property(fc.array(step, { minLength: 60, maxLength: 60 }), (steps) => {
      const { writer, reader } = ring();
      const inUse: { message: Uint8Array; byte: number }[] = [];
      for (const [byte, one] of steps.entries()) {
        if ('length' in one) {
          const room = writer.take(one.length)?.fill(byte);
          const message = room ? reader.at(room.byteOffset, room.length) : new Uint8Array(1).fill(byte);
          inUse.push({ message, byte });
        } else for (const { message } of inUse.splice(one.released, 1)) reader.release(message);
        assert.ok(inUse.every((used) => used.message.every((found) => found === used.byte)));
      }
      for (const { message } of inUse) reader.release(message);
      assert.equal(writer.take(LONGEST + 1), undefined);
      assert.equal(writer.take(LONGEST)?.length, LONGEST);
      assert.equal(writer.take(0), undefined);
    }),
  );
});

test('the memory is reused even if the reader never catches up', () => {
  const { writer, reader } = ring();
  const inUse: Uint8Array[] = [];
  for (let i = 0; i < 20; i++) {
    inUse.push(writer.take(25) ?? assert.fail(`There is no room for message ${i}.`));
    for (const message of inUse.splice(0, inUse.length - 2)) reader.release(message);
  }
});
