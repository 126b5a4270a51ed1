import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { BusError } from './bus-error.js';
import { type Frame, FrameReader, frameOf } from './frame.js';
import { FrameMac } from './frame-mac.js';

const MAX_BYTES = 64;
const aFrame = fc.record({
  type: fc.integer({ min: 0, max: 255 }),
  body: fc.uint8Array({ maxLength: MAX_BYTES }),
});

function readAll(reader: FrameReader, bytes: Buffer, cuts: readonly number[]): Frame[] {
  const frames: Frame[] = [];
  let at = 0;
  for (let i = 0; at < bytes.length; i++) {
    const end = Math.min(bytes.length, at + (cuts[i % cuts.length] as number));
    const chunk = Buffer.from(bytes.subarray(at, end));
    reader.push(chunk);
    at = end;
    for (let frame = reader.next(); frame !== undefined; frame = reader.next())
      frames.push({ type: frame.type, body: Buffer.from(frame.body) });
    // The buffer of a read is reused.
    chunk.fill(0xff);
  }
  return frames;
}

const cutsOf = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 });

test('frames are read as they were written, in chunks of any size', () => {
  fc.assert(
    fc.property(fc.array(aFrame), cutsOf, (frames, cuts) => {
      const bytes = Buffer.concat(frames.map(({ type, body }) => frameOf(type, body)));
      const read = readAll(new FrameReader(MAX_BYTES), bytes, cuts);
      assert.deepEqual(
        read.map(({ type, body }) => ({ type, body: [...body] })),
        frames.map(({ type, body }) => ({ type, body: [...body] })),
      );
    }),
  );
});

test('any bytes are a frame, an incomplete frame or an error, in chunks of any size', () => {
  const soup = fc.array(
    fc.oneof(
      fc.uint8Array({ maxLength: 20 }),
      aFrame.map(({ type, body }) => frameOf(type, body)),
      fc.constant(Buffer.from([0, 0, 0])),
    ),
  );
  fc.assert(
    fc.property(soup, cutsOf, (parts, cuts) => {
      const bytes = Buffer.concat(parts);
      assert.deepEqual(outcome(bytes, cuts), outcome(bytes, [bytes.length + 1]));
    }),
    { numRuns: 500 },
  );
});

function outcome(bytes: Buffer, cuts: readonly number[]): unknown {
  const frames: unknown[] = [];
  const reader = new FrameReader(MAX_BYTES);
  try {
    for (let at = 0, i = 0; at < bytes.length; i++) {
      const end = Math.min(bytes.length, at + (cuts[i % cuts.length] as number));
      reader.push(bytes.subarray(at, end));
      at = end;
      for (let frame = reader.next(); frame !== undefined; frame = reader.next()) {
        frames.push([frame.type, [...frame.body]]);
      }
    }
    return { frames };
  } catch (error) {
    assert.ok(error instanceof BusError, String(error));
    return { frames, code: error.code };
  }
}

test('only the next authenticated frame is accepted, and only unchanged', () => {
  const key = Buffer.alloc(32, 7);
  fc.assert(
    fc.property(
      fc.array(aFrame, { minLength: 1, maxLength: 5 }),
      fc.nat(),
      fc.nat(7),
      (frames, place, bit) => {
        const sending = new FrameMac(key);
        const bytes = frames.map(({ type, body }) => frameOf(type, body, sending.tag(type, body)));
        const receiving = new FrameMac(key);
        const reader = new FrameReader(MAX_BYTES + 32);
        for (const [i, whole] of bytes.entries()) {
          const changed = Buffer.from(whole);
          // Version and length are checked before the tag.
          const at = 5 + (place % (whole.length - 5));
          changed[at] = (changed[at] as number) ^ (1 << bit);
          const other = new FrameMac(key);
          for (let skipped = 0; skipped < i; skipped++) other.open(readOne(bytes[skipped] as Buffer));
          assert.throws(() => other.open(readOne(changed)), BusError);
          reader.push(whole);
          const { type, body } = receiving.open(reader.next() as never);
          assert.deepEqual([type, [...body]], [frames[i]?.type, [...(frames[i]?.body ?? [])]]);
        }
        assert.throws(() => new FrameMac(Buffer.alloc(32, 8)).open(readOne(bytes[0] as Buffer)), BusError);
        assert.throws(() => receiving.open(readOne(bytes[0] as Buffer)), BusError);
      },
    ),
  );
});

test('a tag is verified wherever the chunks of its frame end', () => {
  const key = Buffer.alloc(32, 7);
  fc.assert(
    fc.property(fc.array(aFrame), cutsOf, (frames, cuts) => {
      const [sending, receiving] = [new FrameMac(key), new FrameMac(key)];
      const bytes = Buffer.concat(
        frames.map(({ type, body }) => frameOf(type, body, sending.tag(type, body))),
      );
      assert.deepEqual(
        readAll(new FrameReader(MAX_BYTES + 32), bytes, cuts).map((frame) => [...receiving.open(frame).body]),
        frames.map(({ body }) => [...body]),
      );
    }),
  );
});

function readOne(bytes: Buffer): Frame {
  const reader = new FrameReader(MAX_BYTES + 32);
  reader.push(bytes);
  return reader.next() as Frame;
}
