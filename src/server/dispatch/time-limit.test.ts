import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withMember } from '../cluster/cluster-member.testkit.js';
import type { Clock } from '../config/options.js';
import type { NodeRuntime } from '../node-runtime.js';
import { withNode } from '../test-client.testkit.js';
import { DirectClient, encodeAll } from './direct-client.testkit.js';

const KEYS = 10_000;
const keys = Array.from({ length: KEYS }, (_, i) => `{bar}${i}`);

/** Each reading advances this clock by `stepMs`, as if all work were slow. */
function slowClock(): Clock & { stepMs: number } {
  let nowMs = 0;
  const clock = { stepMs: 0, wallMs: () => 1_800_000_000_000, monotonicMs: () => (nowMs += clock.stepMs) };
  return clock;
}

function fill(node: NodeRuntime): (...commands: string[][]) => string {
  const send = (...commands: string[][]): string => new DirectClient(node).send(encodeAll(...commands));
  send(['MSET', ...keys.flatMap((key) => [key, 'v'.repeat(200)])]);
  send(['SUBSCRIBE', ...keys]);
  return send;
}

test('a cluster node stops commands whose work has no bound, and they change nothing', async () => {
  const clock = slowClock();
  await withMember({ clock }, async ({ inside }) => {
    const send = fill(inside);
    const commands = [
      ['KEYS', '*'],
      ['CLUSTER', 'COUNTKEYSINSLOT', '1'],
      ['CLUSTER', 'GETKEYSINSLOT', '1', '1'],
      ['PUBSUB', 'CHANNELS', '*1'],
      ['BITOP', 'OR', '{bar}result', ...keys],
    ];
    clock.stepMs = 1000;
    for (const command of commands)
      assert.match(send(command), /^-ERR .* was stopped, .* at most 5000 ms\. \w.*\.\r\n$/, command[0]);
    clock.stepMs = 0;
    assert.equal(send(['EXISTS', '{bar}result']), ':0\r\n');
    for (const command of commands) assert.match(send(command), /^[*:]/, command[0]);
  });
});

test('the commands of a transaction share the time', async () => {
  const clock = slowClock();
  await withMember({ clock }, async ({ inside }) => {
    fill(inside);
    const client = new DirectClient(inside);
    client.send(encodeAll(['MULTI'], ...keys.slice(0, 20).map((key) => ['LCS', key, key, 'LEN'])));
    clock.stepMs = 200;
    assert.match(client.send(encodeAll(['EXEC'])), /^\*20\r\n(:200\r\n)+(-ERR LCS was stopped.*\r\n)+$/);
  });
});

test('a standalone node finishes KEYS, and ends a slow page of SCAN early', async () => {
  const clock = slowClock();
  await withNode({ clock }, async ({ inside }) => {
    const send = fill(inside);
    clock.stepMs = 1000;
    assert.ok(send(['KEYS', '*']).startsWith(`*${KEYS}\r\n`));
    const found: string[] = [];
    let pages = 0;
    for (let cursor = '0'; pages === 0 || cursor !== '0'; pages++) {
      const lines = send(['SCAN', cursor, 'COUNT', '50000']).split('\r\n');
      cursor = lines[2];
      found.push(...lines.filter((line) => line.startsWith('{bar}')));
    }
    assert.ok(pages > 10);
    assert.deepEqual(found.sort(), [...keys].sort());
  });
});

test('pauses do not count as work, but a command is stopped before the node would count as hung', async () => {
  let [cpuMs, cpuStepMs] = [0, 0];
  const clock = Object.assign(slowClock(), { cpuMs: () => (cpuMs += cpuStepMs) });
  await withMember({ clock }, async ({ inside }) => {
    const send = fill(inside);
    // KEYS reads the clock about 22 times.
    clock.stepMs = 1000;
    assert.ok(send(['KEYS', '*']).startsWith(`*${KEYS}\r\n`));
    [clock.stepMs, cpuStepMs] = [350, 20];
    assert.ok(send(['KEYS', '*']).startsWith(`*${KEYS}\r\n`));
    clock.stepMs = 1000;
    assert.match(send(['KEYS', '*']), /^-ERR KEYS was stopped/);
  });
});
