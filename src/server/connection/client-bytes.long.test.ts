// @runs in the background
/** What is counted for a client is close to the memory that it really takes. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { test } from 'vitest';
import { DirectClient, encodeAll } from '../dispatch/direct-client.testkit.js';
import { encode, withNode } from '../test-client.testkit.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** A stopped clock, so that no client has to wait for its next turn on a busy machine. */
const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 0 };

async function usedBytes(): Promise<number> {
  let least = Number.POSITIVE_INFINITY;
  // Memory is freed in the background, some time after it was collected.
  for (let i = 0; i < 8; i++) {
    collect();
    await nextTurn();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    least = Math.min(least, heapUsed + arrayBuffers);
  }
  return least;
}

const cases: Readonly<Record<string, readonly [count: number, first: string, next: (i: number) => string]>> =
  {
    'short queued commands': [100_000, encode(['MULTI']), () => encode(['SET', 'k', 'v'])],
    'long queued commands': [3000, encode(['MULTI']), () => encode(['SET', 'k', 'v'.repeat(5000)])],
    channels: [40_000, '', (i) => encode(['SUBSCRIBE', `channel:${i}`])],
    'shard channels': [40_000, '', (i) => encode(['SSUBSCRIBE', `channel:${i}`])],
    patterns: [20_000, '', (i) => encode(['PSUBSCRIBE', `channel:${i}:*`])],
    'long patterns': [2000, '', (i) => encode(['PSUBSCRIBE', `${i}${'[ab]'.repeat(200)}`])],
    'watched keys': [40_000, '', (i) => encode(['WATCH', `key:${i}`])],
    'arguments of an incomplete request': [150_000, '*9000000\r\n', () => '$1\r\nk\r\n'.repeat(20)],
  };

for (const [name, [count, first, next]] of Object.entries(cases)) {
  test(`the memory of ${name} is counted`, async () => {
    await withNode({ clock, maxClientsBytes: 0 }, async ({ inside }) => {
      const client = new DirectClient(inside);
      client.send(first || encodeAll(['PING']));
      const before = await usedBytes();
      for (let i = 0; i < count; i++) client.send(next(i));
      const ratio = ((await usedBytes()) - before) / inside.limits.clientsBytes;
      console.log(`${name}: ${ratio.toFixed(2)} times the counted memory is used`);
      assert.ok(ratio > 0.6 && ratio < 1.25, `${ratio} times the counted memory is used`);
    });
  });
}
