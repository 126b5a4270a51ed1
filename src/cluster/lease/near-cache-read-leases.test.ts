import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { READ_LEASE_MS } from '../../base/index.js';
import { READ_LEASE_GRACE_MS as G, MAX_PUSHES, ReadLeases } from './near-cache-read-leases.js';

/** The connections of two clients, one without a lease, and one that asks for short leases. */
const [A, B, OLD, SHORT] = [1, 2, 3, 4];
const SHORT_MS = 100;
const SHORT_GRACE_MS = 131;

/** A node whose silence after the start is over at 0, when A and B get their leases. */
class Bench {
  nowMs = 0;
  settled = 0;
  readonly leases = new ReadLeases(-G);
  /** By connection. */
  readonly sent = [0, 0, 0, 0, 0];

  constructor() {
    this.leases.onSettled = () => this.settled++;
    for (const connection of [A, B]) this.beat(connection);
  }

  /** The client has read all pushes but the last `unread`. */
  beat(connection: number, unread = 0, isGranted = true): void {
    this.leases.heartbeat(
      connection,
      (this.sent[connection] as number) - unread,
      isGranted ? READ_LEASE_MS : 0,
      this.nowMs,
    );
  }

  /** The client has read all pushes, and is granted a read lease of this length. */
  grant(connection: number, leaseMs: number): void {
    this.leases.heartbeat(connection, this.sent[connection] as number, leaseMs, this.nowMs);
  }

  /** Returns true if the client holds a read lease. */
  push(connection: number, key?: string): boolean {
    const number = (this.sent[connection] as number) + 1;
    this.sent[connection] = number;
    return this.leases.pushed(connection, key, number, this.nowMs);
  }

  waitFor(...keys: string[]): number {
    return this.leases.waitFor(keys, this.nowMs);
  }

  isSettled(wait: number): boolean {
    return this.leases.isSettled(wait, this.nowMs);
  }
}

testRule('replies-before-confirmation', 'a reply waits until all readers of its key have confirmed', () => {
  const bench = new Bench();
  bench.push(A, 'k');
  bench.push(B, 'k');
  const wait = bench.waitFor('k');
  assert.equal(bench.waitFor('other'), 0);
  bench.beat(A);
  assert.equal(bench.isSettled(wait), false);
  bench.beat(B, 1);
  assert.equal(bench.isSettled(wait), false, 'B had not read the push');
  assert.equal(bench.settled, 0);
  bench.beat(B);
  assert.equal(bench.settled, 1);
  assert.ok(bench.isSettled(wait));
  assert.equal(bench.leases.mustWait(bench.nowMs), false);
});

testRule(
  'read-lease-without-drift',
  'without a confirmation a reply waits until the lease is over for sure',
  () => {
    const bench = new Bench();
    bench.nowMs = 200;
    bench.push(A, 'k');
    const wait = bench.waitFor('k');
    bench.nowMs = READ_LEASE_MS;
    assert.equal(bench.isSettled(wait), false);
    bench.nowMs = G - 1;
    assert.equal(bench.isSettled(wait), false);
    bench.nowMs = G;
    assert.ok(bench.isSettled(wait), 'it counts from the last answer, not from the push');
  },
);

test('later heartbeats without a confirmation do not make a reply wait longer', () => {
  const bench = new Bench();
  bench.push(A, 'k');
  const wait = bench.waitFor('k');
  for (bench.nowMs = 100; bench.nowMs < G; bench.nowMs += 100) {
    bench.beat(A, 1);
    assert.equal(bench.isSettled(wait), false);
  }
  bench.nowMs = G;
  bench.beat(A, 1);
  assert.ok(bench.isSettled(wait));
  assert.equal(bench.waitFor('k'), 0);
});

testRule('own-pushes-only', 'a reply also waits for earlier pushes of its key', () => {
  const bench = new Bench();
  bench.push(A, 'k');
  const first = bench.waitFor('k');
  bench.nowMs = 10;
  const second = bench.waitFor('k');
  assert.notEqual(second, 0);
  bench.beat(A);
  assert.ok(bench.isSettled(first) && bench.isSettled(second));
});

test('a reply does not wait for later pushes of its key', () => {
  const bench = new Bench();
  bench.push(A, 'k');
  const first = bench.waitFor('k');
  bench.push(B, 'k');
  const second = bench.waitFor('k');
  bench.beat(A);
  assert.ok(bench.isSettled(first));
  assert.equal(bench.isSettled(second), false);
  bench.beat(B);
  assert.ok(bench.isSettled(second));
});

test('a reply about several keys waits for all of them', () => {
  const bench = new Bench();
  bench.push(A, 'a');
  bench.push(B, 'b');
  const wait = bench.waitFor('a', 'b', 'c', 'a');
  bench.beat(A);
  assert.equal(bench.isSettled(wait), false);
  bench.beat(B);
  assert.ok(bench.isSettled(wait));
});

testRule('closed-clients-forgotten', 'a client whose connection is closed is waited for', () => {
  const bench = new Bench();
  bench.push(A, 'before');
  bench.leases.closed(A);
  bench.push(A, 'after');
  for (const key of ['before', 'after']) assert.notEqual(bench.waitFor(key), 0, key);
  const wait = bench.waitFor('after');
  bench.nowMs = G - 1;
  assert.equal(bench.isSettled(wait), false);
  bench.nowMs = G;
  assert.ok(bench.isSettled(wait));
});

test('a client that serves nothing more is not waited for', () => {
  const bench = new Bench();
  bench.push(A, 'k');
  const wait = bench.waitFor('k');
  bench.leases.released(A);
  assert.ok(bench.isSettled(wait));
  assert.equal(bench.settled, 1);
  bench.push(A, 'k');
  assert.equal(bench.waitFor('k'), 0);
});

test('a push of everything concerns each key, and the clients whose connections are closed', () => {
  const bench = new Bench();
  bench.leases.closed(B);
  bench.nowMs = 100;
  bench.push(A);
  bench.leases.flushed();
  const waits = [bench.leases.waitFor(undefined, bench.nowMs), bench.waitFor('k')];
  bench.beat(A);
  for (const wait of waits) assert.equal(bench.isSettled(wait), false);
  bench.nowMs = G;
  for (const wait of waits) assert.ok(bench.isSettled(wait));
});

testRule('no-silence-of-epoch', 'all replies wait after the start, and at the beginning of an epoch', () => {
  const started = new ReadLeases(1000);
  const first = started.waitFor(['k'], 1100);
  assert.equal(started.isSettled(first, 1000 + G - 1), false);
  assert.ok(started.isSettled(first, 1000 + G));
  assert.equal(started.waitFor(['k'], 1000 + G), 0);
  started.begin(5000);
  assert.equal(started.isSettled(started.waitFor(undefined, 5000), 5000 + G - 1), false);
});

testRule('plain-writes-at-once', 'a brief wait at the beginning of an epoch lasts one default lease', () => {
  const leases = new ReadLeases(1000);
  const wait = leases.waitFor(['k'], 1000, true);
  assert.equal(leases.isSettled(wait, 1000 + SHORT_GRACE_MS - 1), false);
  assert.ok(leases.isSettled(wait, 1000 + SHORT_GRACE_MS));
  assert.equal(leases.waitFor(['k'], 1000 + SHORT_GRACE_MS, true), 0);
});

test('a client without a lease is not waited for', () => {
  const bench = new Bench();
  bench.push(OLD, 'k');
  assert.equal(bench.waitFor('k'), 0, 'it never sent a heartbeat');
  bench.beat(OLD, 0, false);
  bench.push(OLD, 'k');
  assert.equal(bench.waitFor('k'), 0, 'it got no lease');
  bench.nowMs = G;
  bench.push(A, 'k');
  assert.equal(bench.waitFor('k'), 0, 'its lease is over');
});

test('a confirmation counts even if the lease is not extended', () => {
  const bench = new Bench();
  bench.push(A, 'k');
  const wait = bench.waitFor('k');
  bench.beat(A, 0, false);
  assert.ok(bench.isSettled(wait));
});

test(`beyond ${MAX_PUSHES} unconfirmed pushes all replies wait for the clients concerned`, () => {
  const bench = new Bench();
  for (let at = 0; at < MAX_PUSHES; at++) bench.push(A, `k${at}`);
  assert.equal(bench.waitFor('other'), 0);
  bench.push(A, 'one more');
  const wait = bench.waitFor('other');
  bench.nowMs = G - 1;
  assert.equal(bench.isSettled(wait), false);
  bench.nowMs = G;
  assert.ok(bench.isSettled(wait));
  bench.beat(B);
  assert.equal(bench.leases.mustWait(bench.nowMs), false, 'everything is forgotten');
});

test('a key that changes often while a client hangs settles at once afterwards', () => {
  const bench = new Bench();
  const waits: number[] = [];
  for (let at = 0; at < 20_000; at++) {
    bench.push(at === 0 ? A : B, 'k');
    waits.push(bench.waitFor('k'));
  }
  bench.beat(B);
  assert.ok(waits.every((wait) => !bench.isSettled(wait)));
  bench.beat(A);
  assert.ok(waits.every((wait) => bench.isSettled(wait)));
});

testRule('read-lease-without-drift', 'a reply waits for a short read lease only until that has ended', () => {
  const bench = new Bench();
  bench.grant(SHORT, SHORT_MS);
  bench.push(SHORT, 'k');
  const wait = bench.waitFor('k');
  bench.nowMs = SHORT_GRACE_MS - 1;
  assert.equal(bench.isSettled(wait), false);
  assert.equal(bench.push(SHORT, 'other'), true);
  bench.nowMs = SHORT_GRACE_MS;
  assert.equal(bench.push(SHORT, 'other'), false);
  assert.ok(bench.isSettled(wait));
});

testRule('short-grant-shortens', 'a short read lease does not end a longer one that is still running', () => {
  const bench = new Bench();
  bench.nowMs = 10;
  bench.grant(A, SHORT_MS);
  bench.nowMs = G - 1;
  assert.equal(bench.push(A, 'k'), true);
});

test('a short read lease extends a longer one that is about to end', () => {
  const bench = new Bench();
  bench.nowMs = G - 1;
  bench.grant(A, SHORT_MS);
  bench.nowMs += SHORT_GRACE_MS - 1;
  bench.leases.forgetLapsed(bench.nowMs);
  assert.equal(bench.push(A, 'k'), true);
  bench.leases.forgetLapsed(++bench.nowMs);
  assert.equal(bench.leases.hasHolders, false);
});

testRule('confirmation-ends-lease', 'a read lease runs on after a request that is granted none', () => {
  const bench = new Bench();
  bench.grant(SHORT, SHORT_MS);
  bench.grant(SHORT, 0);
  assert.equal(bench.push(SHORT, 'k'), true);
});

testRule(
  'lapsed-readers-awaited',
  'a frozen client delays a reply by its own read lease, and not by the longer one of a client that has confirmed',
  () => {
    const bench = new Bench();
    bench.grant(SHORT, SHORT_MS);
    for (const connection of [A, SHORT]) bench.push(connection, 'k');
    const wait = bench.waitFor('k');
    bench.grant(A, 0);
    bench.nowMs = SHORT_GRACE_MS - 1;
    assert.equal(bench.isSettled(wait), false);
    bench.nowMs = SHORT_GRACE_MS;
    assert.ok(bench.isSettled(wait));
    assert.deepEqual([bench.leases.isHolder(A), bench.leases.isHolder(SHORT)], [true, false]);
  },
);
