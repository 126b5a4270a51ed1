// @runs in the background
/** Compares the real memory of a backlog with what is counted for it. */
import assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { test } from 'vitest';
import { Backlog } from '../../../cluster/index.js';
import { BLOCK_BYTES, type EffectGroup, EffectWriter, groupMemory, UNCOUNTED_BYTES } from './effects.js';
import { encodeReplication, ReplicationDecoder } from './replication-codec.js';
import { batchOf, nodeOf, put } from './stores.testkit.js';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const MIB = 2 ** 20;
const MAX_BYTES = 4 * MIB;
/** Memory that the runtime itself may take or free meanwhile. */
const NOISE_BYTES = MIB / 2;

/** Measurements without a lower value before the result is final. */
const LOOKS = 5;

/** Waits until no more memory is freed: buffers are freed by another thread, some time after their collection. */
async function usedBytes(): Promise<number> {
  let least = Number.POSITIVE_INFINITY;
  for (let left = LOOKS; left > 0; left--) {
    collectGarbage();
    await new Promise((resolve) => setTimeout(resolve, 10));
    const { heapUsed, external } = process.memoryUsage();
    if (heapUsed + external > least - NOISE_BYTES / 8) continue;
    least = heapUsed + external;
    left = LOOKS;
  }
  return least;
}

/** Keeps `bytes` of values with these lengths in turn, as captured on a primary or received on a replica. */
function backlogOf(lengths: readonly number[], bytes: number, isTold: boolean): Backlog<EffectGroup> {
  const { store } = nodeOf(4 * MIB);
  const refs = lengths.map((length, i) => put(store, `key${i}`, 'v'.repeat(length)));
  const backlog = new Backlog<EffectGroup>(0, MAX_BYTES, groupMemory);
  const decoder = new ReplicationDecoder();
  const writer = new EffectWriter((group) => {
    if (!isTold) backlog.add(group);
    else for (const each of told(decoder, group)) backlog.add(each);
  });
  let written = 0;
  for (let i = 0; written < bytes; i = (i + 1) % refs.length) {
    writer.entry(store, refs[i] as number);
    writer.close();
    written += lengths[i] as number;
  }
  return backlog;
}

function told(decoder: ReplicationDecoder, group: EffectGroup): readonly EffectGroup[] {
  const message = decoder.decode(encodeReplication(batchOf([group])));
  assert.ok(message.kind === 'replication/batch');
  return message.writes;
}

test('the memory of a backlog is counted correctly for values of any length', async () => {
  const cases: readonly (readonly number[])[] = [
    [100],
    [15_000],
    [17_000],
    [33_000],
    [63_000],
    [200_000],
    [100, 33_000],
  ];
  for (const isTold of [false, true]) {
    // Compiles the code.
    backlogOf([1000, 33_000], MAX_BYTES, isTold);
    const before = await usedBytes();
    for (const lengths of cases) {
      const { used, counted } = await measure(lengths, isTold);
      const taken = used - before;
      const text = `${lengths} bytes: ${taken} taken, ${counted} counted`;
      assert.ok(counted > 0.9 * MAX_BYTES && counted <= MAX_BYTES, text);
      assert.ok(taken <= counted + UNCOUNTED_BYTES + NOISE_BYTES, text);
      assert.ok(taken > 0.8 * counted - NOISE_BYTES, text);
    }
  }
});

/** A function of its own, so that nothing of it remains in use. */
async function measure(lengths: readonly number[], isTold: boolean) {
  const backlog = backlogOf(lengths, 1.5 * MAX_BYTES, isTold);
  return { used: await usedBytes(), counted: backlog.bytes };
}

test('after a large effect, which has a block of its own, small effects continue in the previous block', () => {
  const { store } = nodeOf(4 * MIB);
  const groups: EffectGroup[] = [];
  const writer = new EffectWriter((group) => groups.push(group));
  const [small, large] = [put(store, 's', 'v'.repeat(100)), put(store, 'l', 'v'.repeat(40_000))];
  for (const ref of [small, large, small, small, large]) writer.entry(store, ref);
  writer.close();
  const [first, own, second, last] = groups;
  assert.equal(groups.length, 4);
  assert.equal(
    own?.block.bytes.length,
    own?.length,
    'the block of a large effect is exactly as long as the effect',
  );
  assert.equal(first?.block, second?.block);
  assert.equal(second?.at, first?.length, 'the small effects follow each other in their block');
  assert.notEqual(last?.block, own?.block);
});

test('a large group that a replica receives takes a pooled block only if it nearly fills it', () => {
  const { store } = nodeOf(4 * MIB);
  const decoder = new ReplicationDecoder();
  const received: EffectGroup[] = [];
  const writer = new EffectWriter((group) => received.push(...told(decoder, group)));
  for (const length of [33_000, 63_000]) writer.entry(store, put(store, 'k', 'v'.repeat(length)));
  writer.close();
  assert.deepEqual(
    received.map(({ block }) => block.bytes.length === BLOCK_BYTES),
    [false, true],
  );
});
