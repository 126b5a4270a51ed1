import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { HotKey } from '../../store/index.js';
import { DirectClient, encodeAll } from '../dispatch/direct-client.testkit.js';
import { withNode } from '../test-client.testkit.js';
import { BusyKey, type BusyWith } from './busy-key.js';

function hot(key: string, reads: number, writes: number, loadPerOperation = 1): HotKey {
  const load = (reads + writes) * loadPerOperation;
  return { db: 0, key, reads, writes, nearHits: 0, load, loadPerOperation };
}

test('names the key that keeps the node busy for 5 s, and logs it once a minute', () => {
  const logged: unknown[] = [];
  const log = { debug() {}, info() {}, warn: (...all: unknown[]) => logged.push(all), error() {} };
  let busy = 1;
  const busyKey = new BusyKey(log, () => busy);
  const told: string[] = [];
  busyKey.onWarning = ({ by }) => told.push(by);
  const found = (): BusyWith | undefined => busyKey.found;
  let nowMs = 0;
  const during = (ms: number, ...keys: HotKey[]): void => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 200) busyKey.check(nowMs, keys, 70_000);
  };
  during(10_000, hot('counter', 9_000, 9_000));
  assert.equal(found(), undefined, 'it is a small part of the load');
  const counter = hot('count\ner', 100, 20_000);
  during(5_000, counter);
  assert.equal(found(), undefined);
  during(62_000, counter);
  assert.deepEqual(found(), { key: counter, by: 'writes' });
  const text = 'The writes of one key keep this node busy. Run nuthatch hotkeys for advice.';
  const line = [text, { key: '"count\\ner"', db: 0, readsPerSecond: 100, writesPerSecond: 20_000 }];
  assert.deepEqual(logged, [line, line]);
  assert.deepEqual(told, ['writes', 'writes']);
  busy = 0.5;
  during(5_000, counter);
  assert.equal(found()?.key, counter, 'a moment of rest changes nothing');
  during(6_000, counter);
  assert.equal(found(), undefined);
  busy = 1;
  const large = hot('large', 1_000, 0, 26);
  during(6_000, hot('small', 18_000, 0), large);
  assert.deepEqual(found(), { key: large, by: 'reads' });
});

test('the key is pushed to clients of its database that have asked for pushes', () =>
  withNode({}, async ({ inside }) => {
    const asks = [
      ['HELLO', '3'],
      ['LEASE.ACKS', 'PUSH'],
    ];
    const clients = [asks, [asks[0]], [...asks, ['SELECT', '1']]].map((commands) => {
      const client = new DirectClient(inside);
      client.send(encodeAll(...commands));
      return client;
    });
    inside.hotKeys.busyKey.onWarning({ key: hot('k', 0, 20_000), by: 'writes' });
    inside.flush();
    const push = '>3\r\n$4\r\nbusy\r\n$6\r\nwrites\r\n$1\r\nk\r\n';
    assert.deepEqual(
      clients.map((client) => client.takeWrites()),
      [[push], [], []],
    );
  }));
