import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { READ_LEASE_MS } from '../../base/index.js';
import { Confirmations } from './confirmations.js';
import { READ_LEASE_GRACE_MS } from './near-cache-read-leases.js';

const LEASE_MS = 100;

/** One client, as its node sees it. */
class Client {
  readonly confirmations = new Confirmations();
  nowMs = 0;
  sent = 0;
  read = 0;

  push(isAwaited = true): boolean {
    return this.confirmations.pushed(++this.sent, isAwaited, this.nowMs);
  }

  /** Returns the granted length. */
  ask(wantedMs = LEASE_MS): number {
    return this.confirmations.request(this.read, wantedMs, this.nowMs);
  }

  heartbeat(): number {
    return this.confirmations.heartbeat(this.read, this.sent, this.nowMs);
  }

  /** The client is sent a push, and confirms it after this time. */
  confirmsAfter(delayMs: number): void {
    this.push();
    this.nowMs += delayMs;
    this.read = this.sent;
    this.ask(0);
  }

  /** Asks every 100 ms, and returns how long it takes to get a read lease. */
  pauseMs(): number {
    const sinceMs = this.nowMs;
    while (this.ask() === 0) {
      this.nowMs += 100;
      assert.ok(this.nowMs - sinceMs <= 60_000, 'the pause ends');
    }
    return this.nowMs - sinceMs;
  }
}

test('a prompt client gets the length that it asks for', () => {
  const client = new Client();
  for (const wantedMs of [100, 0, 500, 20]) {
    client.confirmsAfter(2);
    assert.equal(client.ask(wantedMs), wantedMs);
  }
});

test('a client that was frozen once is paused for a second, however long it was frozen', () => {
  for (const frozenMs of [LEASE_MS + 1, 3_600_000]) {
    const client = new Client();
    client.confirmsAfter(frozenMs);
    assert.equal(client.pauseMs(), 1_000);
    client.confirmsAfter(2);
    assert.equal(client.pauseMs(), 0);
  }
});

test('a single garbage collection costs no read lease', () => {
  const client = new Client();
  for (const delayMs of [2, 2, 80, 2, 2]) {
    client.confirmsAfter(delayMs);
    assert.equal(client.ask(), LEASE_MS);
  }
});

test('a throttled client loses a short read lease after a few pushes, but keeps a long one', () => {
  const granted = (wantedMs: number): number[] => {
    const client = new Client();
    return Array.from({ length: 4 }, () => {
      client.confirmsAfter(50);
      return client.ask(wantedMs);
    });
  };
  assert.deepEqual(granted(100), [100, 100, 0, 0]);
  assert.deepEqual(granted(500), [500, 500, 500, 500]);
});

test('the pauses of a client that stays slow double, up to a minute', () => {
  const client = new Client();
  const pauses = Array.from({ length: 8 }, (_, round) => {
    // On trial, a delay that would otherwise be forgiven is enough.
    client.confirmsAfter(round === 0 ? 200 : 30);
    return client.pauseMs() / 1_000;
  });
  assert.deepEqual(pauses, [1, 2, 4, 8, 16, 32, 60, 60]);
});

test('delays during a pause do not extend it', () => {
  const client = new Client();
  client.confirmsAfter(200);
  assert.equal(client.ask(), 0);
  client.confirmsAfter(200);
  assert.equal(client.pauseMs(), 800);
});

test('a client that has recovered is forgiven a garbage collection, and after a minute its earlier pauses', () => {
  const client = new Client();
  for (const expectedMs of [1_000, 2_000]) {
    client.confirmsAfter(200);
    assert.equal(client.pauseMs(), expectedMs);
  }
  for (let round = 0; round < 10; round++) client.confirmsAfter(1);
  client.confirmsAfter(80);
  assert.equal(client.pauseMs(), 0);
  client.nowMs += 60_000;
  client.confirmsAfter(200);
  assert.equal(client.pauseMs(), 1_000);
});

test('a client that asks but does not read gets no read lease until it has read, and a pause has passed', () => {
  const client = new Client();
  client.push();
  client.nowMs = LEASE_MS - 1;
  client.push();
  assert.equal(client.ask(), LEASE_MS);
  for (client.nowMs of [LEASE_MS, 100_000]) assert.equal(client.ask(), 0);
  client.read = client.sent;
  assert.equal(client.pauseMs(), 1_000);
});

testRule(
  'nolease-during-lease',
  'only the pushes during a read lease must be confirmed, and are timed',
  () => {
    const client = new Client();
    assert.equal(client.push(false), false);
    client.nowMs += 10_000;
    assert.equal(client.ask(), LEASE_MS);
    assert.equal(client.push(true), true);
  },
);

test('a client that sends heartbeats must confirm every push, and is never paused', () => {
  const client = new Client();
  client.heartbeat();
  assert.equal(client.push(false), true);
  client.push();
  client.nowMs += 10_000;
  client.read = client.sent;
  assert.equal(client.heartbeat(), READ_LEASE_MS);
});

test('a heartbeat is refused only if its client stays behind a count that it has been sent', () => {
  const client = new Client();
  client.heartbeat();
  client.push();
  client.nowMs += 10_000;
  assert.equal(client.heartbeat(), READ_LEASE_MS, 'it may have lost the push, and needs the count');
  client.nowMs += READ_LEASE_GRACE_MS - 1;
  assert.equal(client.heartbeat(), READ_LEASE_MS);
  client.nowMs++;
  assert.equal(client.heartbeat(), 0);
  client.read = client.sent;
  assert.equal(client.heartbeat(), READ_LEASE_MS);
});
