import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { Connection } from './connection.js';
import { FakeServer, ManualTime } from './fake-server.testkit.js';
import { RetryRounds } from './retry-rounds.js';
import { SentinelGroup } from './sentinel-failover.js';

/** Sets up rounds with a manual clock. `started` maps each started attempt to the function that ends it. */
function stage() {
  const time = new ManualTime();
  const rounds = new RetryRounds(time);
  const started = new Map<string, () => void>();
  const schedule = (name: string, afterMs: number, deadlineMs = 2_000) =>
    rounds.schedule((end) => started.set(name, end), afterMs, deadlineMs);
  return { time, rounds, started, schedule, names: () => [...started.keys()] };
}

test('attempts that would extend the current round start together in the next one, after a gap', () => {
  const { time, started, schedule, names } = stage();
  schedule('first', 0);
  schedule('second', 500);
  schedule('short', 500, 1_000);
  const cancelled = schedule('cancelled', 600);
  schedule('due in the gap', 2_010);
  time.advance(2_000);
  cancelled.cancel();
  assert.deepEqual(names(), ['first', 'short']);
  for (const end of started.values()) end();
  time.advance(49);
  assert.deepEqual([names(), time.alive], [['first', 'short'], 0]);
  time.advance(1);
  assert.deepEqual(names(), ['first', 'short', 'second', 'due in the gap']);
});

test('a DNS lookup keeps its round open after the attempt has ended, but never starts a round', () => {
  const { time, rounds, started, schedule, names } = stage();
  rounds.prolong();
  schedule('first', 0);
  time.advance(0);
  const resolved = rounds.prolong();
  time.advance(2_000);
  started.get('first')?.();
  schedule('second', 0);
  time.advance(10_000);
  assert.deepEqual(names(), ['first']);
  resolved();
  time.advance(50);
  assert.deepEqual(names(), ['first', 'second']);
});

for (const isSentinel of [false, true]) {
  const servers = isSentinel ? 'Sentinels' : 'servers';
  test(`connections to silent ${servers} regularly leave a gap in which none is connecting`, async (t) => {
    const silent = await FakeServer.start();
    const time = new ManualTime();
    const server = { port: silent.port, time };
    const connections = Array.from({ length: 20 }, (_, seed) => {
      const place = isSentinel ? { endpoint: new SentinelGroup('shop', [server]), time } : server;
      return new Connection({ ...place, random: new Random(seed) });
    });
    t.onTestFinished(() => {
      for (const connection of connections) connection.close();
      return silent.stop();
    });
    for (const connection of connections) {
      connection.connect();
      time.advance(100);
    }
    let gaps = 0;
    let wasIdle = false;
    for (let passedMs = 0; passedMs < 20_000; passedMs += 10) {
      time.advance(10);
      // The failure of a Sentinel reaches its connection through promises.
      for (let turn = 0; turn < 30; turn++) await undefined;
      const isIdle = connections.every(({ state }) => state === 'waiting');
      if (isIdle && !wasIdle) gaps++;
      wasIdle = isIdle;
    }
    assert.ok(gaps >= 3, `there were ${gaps} gaps`);
  });
}
