import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { HolderClock } from '../../base/index.js';
import type { NodeId, NodeLife, Topology } from '../../topology/index.js';
import type { LeaseAnswer, LeaseHeartbeat, LeaseRelease } from './messages.js';
import { oneShard, SHARD } from './one-shard.testkit.js';
import { WriteLease } from './write-lease.js';

const L = 1500;
const SELF: NodeLife = { node: 'p', incarnation: '3' };
const FIRST = oneShard({ leaseMs: L, driftPermille: 50, slackMs: 20 }, ['a', 'b', 'c'], SELF);

function follow(base: Topology, part: Partial<Topology>): Topology {
  return { ...base, version: base.version + 1, ...part };
}

function moved(base: Topology, to: NodeLife): Topology {
  const shards = base.shards.map((shard) => ({ ...shard, epoch: shard.epoch + 1, primary: to }));
  return follow(base, { shards });
}

/** A primary with its clock, and its messages since the last call of `said`. */
class Bench {
  nowMs = 1000;
  readonly lease: WriteLease;
  readonly sent: { to: NodeId; message: LeaseHeartbeat | LeaseRelease }[] = [];
  readonly notes: string[] = [];
  readonly outbox = {
    send: (to: NodeId, message: LeaseHeartbeat | LeaseRelease) => void this.sent.push({ to, message }),
    persist: () => {},
    sendAfterPersist: () => {},
    note: (what: string) => void this.notes.push(what),
  };

  constructor(topology = FIRST) {
    this.lease = new WriteLease({ self: SELF });
    this.lease.learn(topology, this.clocks, this.outbox);
  }

  get clocks(): { monotonicMs: number; holderMs: number } {
    return { monotonicMs: this.nowMs - 500, holderMs: this.nowMs };
  }

  get mayWrite(): boolean {
    return this.lease.mayWrite(this.clocks);
  }

  said(): { to: NodeId; message: LeaseHeartbeat | LeaseRelease }[] {
    return this.sent.splice(0);
  }

  tick(atMs = this.nowMs): void {
    this.nowMs = atMs;
    this.lease.tick(this.clocks, this.outbox);
  }

  learn(topology: Topology): void {
    this.lease.learn(topology, this.clocks, this.outbox);
  }

  answer(from: NodeId, sentAtMs: number, part: Partial<LeaseAnswer> = {}): void {
    const answer: LeaseAnswer = {
      kind: 'lease/answer',
      shard: SHARD,
      epoch: 1,
      incarnation: SELF.incarnation,
      voterVersion: 1,
      leaseMs: L,
      sentAtMs,
      isGranted: true,
      committedTerm: 1,
      committedVersion: 1,
      voterClockMs: this.nowMs + 7e6,
      ...part,
    };
    this.lease.receive(from, answer, this.clocks, this.outbox);
  }

  /** Two voters answer the present heartbeat. */
  hold(): this {
    for (const voter of ['a', 'b']) this.answer(voter, this.nowMs);
    assert.ok(this.mayWrite);
    return this;
  }
}

test('a primary asks every voter for a grant at once, and then six times in L', () => {
  const bench = new Bench(follow(FIRST, { voters: ['b', 'c', 'd'], voterVersion: 2 }));
  const first = bench.said();
  assert.deepEqual(first.map(({ to }) => to).sort(), ['a', 'b', 'c', 'd']);
  assert.deepEqual(first[0]?.message, {
    kind: 'lease/heartbeat',
    shard: SHARD,
    epoch: 1,
    incarnation: '3',
    voterVersion: 2,
    leaseMs: L,
    sentAtMs: 1000,
    asksPromise: true,
  });
  bench.tick(1249);
  assert.equal(bench.said().length, 0);
  bench.tick(1250);
  assert.equal(bench.said().length, 4);
});

testRule(
  ['one-voter', 'timer-lease', 'receive-time'],
  'a primary may write for L after it sent the heartbeat that a majority granted',
  () => {
    const bench = new Bench();
    bench.nowMs = 1400;
    bench.answer('a', 1000);
    assert.equal(bench.mayWrite, false, 'one of three voters is no majority');
    bench.answer('b', 1300);
    assert.equal(bench.lease.untilMs, 1000 + L);
    bench.answer('c', 1250);
    assert.equal(bench.lease.untilMs, 1250 + L);
    bench.answer('c', 1100);
    assert.equal(bench.lease.untilMs, 1250 + L, 'an older answer does not shorten the lease');
    bench.nowMs = 1250 + L - 1;
    assert.equal(bench.mayWrite, true);
    bench.nowMs += 1;
    assert.equal(bench.mayWrite, false);
  },
);

test('while voters change, the lease needs a majority of both voter sets', () => {
  const bench = new Bench(follow(FIRST, { voters: ['c', 'd', 'e'], voterVersion: 2 }));
  for (const voter of ['a', 'b', 'c']) bench.answer(voter, 1000, { voterVersion: 2 });
  assert.equal(bench.mayWrite, false);
  bench.answer('d', 1000, { voterVersion: 2 });
  assert.equal(bench.mayWrite, true);
});

test('grants for another incarnation, epoch, voter version or L do not count, nor those of other nodes', () => {
  const other: Partial<LeaseAnswer>[] = [
    { isGranted: false },
    { epoch: 2 },
    { shard: 1 },
    { incarnation: '2' },
    { voterVersion: 2 },
    { leaseMs: 3000 },
    { sentAtMs: 1001 },
  ];
  for (const part of other) {
    const bench = new Bench();
    bench.answer('a', 1000);
    bench.answer('b', 1000, part);
    bench.answer('x', 1000);
    assert.equal(bench.mayWrite, false, JSON.stringify(part));
  }
});

test('a newer topology does not end the lease, unless the voters or L change', () => {
  const bench = new Bench().hold();
  bench.learn(follow(FIRST, {}));
  assert.ok(bench.mayWrite);
  bench.nowMs = 2400;
  bench.said();
  const next = follow(follow(FIRST, {}), { voterVersion: 2 });
  bench.learn(next);
  assert.equal(bench.mayWrite, false);
  bench.answer('a', 2400);
  bench.answer('b', 2400);
  assert.equal(bench.mayWrite, false, 'the grants were for the old voter version');
  bench.tick(3900 - 1);
  const asks = bench.said().map(({ message }) => message.kind === 'lease/heartbeat' && message.asksPromise);
  assert.ok(asks.length === 6 && asks.every(Boolean), 'a primary that held the lease may ask for another L');
  bench.learn(follow(next, { lease: { ...FIRST.lease, leaseMs: 3000 } }));
  assert.equal(bench.mayWrite, false);
});

test('an older topology changes nothing, a topology with another primary ends the lease', () => {
  const bench = new Bench(moved(FIRST, SELF));
  bench.answer('a', 1000, { epoch: 2 });
  bench.answer('b', 1000, { epoch: 2 });
  bench.learn(FIRST);
  assert.ok(bench.mayWrite);
  bench.learn(moved(moved(FIRST, SELF), { node: 'p', incarnation: '4' }));
  assert.equal(bench.mayWrite, false);
  assert.equal(bench.lease.shard, undefined);
  bench.said();
  bench.tick(5000);
  assert.deepEqual(bench.said(), []);
});

testRule(
  'heartbeat-without-lease-extends',
  'a primary that lost its lease stops asking; after L it releases its epoch and asks for a new one',
  () => {
    const bench = new Bench().hold();
    bench.said();
    bench.tick(2499);
    assert.ok(bench.said().every(({ message }) => message.kind === 'lease/heartbeat' && message.asksPromise));
    bench.tick(2800);
    const late = bench.said();
    assert.ok(
      late.length === 3 && late.every(({ message }) => 'asksPromise' in message && !message.asksPromise),
    );
    bench.tick(3999);
    assert.equal(bench.lease.wantsNewEpoch(bench.clocks), undefined);
    bench.said();
    bench.tick(4000);
    assert.deepEqual(bench.said().slice(0, 3), [
      { to: 'a', message: { kind: 'lease/release', shard: SHARD, epoch: 1, incarnation: '3' } },
      { to: 'b', message: { kind: 'lease/release', shard: SHARD, epoch: 1, incarnation: '3' } },
      { to: 'c', message: { kind: 'lease/release', shard: SHARD, epoch: 1, incarnation: '3' } },
    ]);
    assert.deepEqual(bench.lease.wantsNewEpoch(bench.clocks), { shard: SHARD, epoch: 1 });
  },
);

test('a late answer can renew a lost lease', () => {
  const bench = new Bench().hold();
  bench.tick(2400);
  bench.tick(2600);
  assert.equal(bench.mayWrite, false);
  bench.answer('a', 2400);
  bench.answer('b', 2400);
  assert.equal(bench.mayWrite, true);
});

test('while the main thread hangs, the primary asks for no grants, and its lease expires', () => {
  const bench = new Bench().hold();
  bench.lease.isHung = true;
  bench.said();
  bench.tick(1250);
  const asks = () =>
    bench.said().map(({ message }) => message.kind === 'lease/heartbeat' && message.asksPromise);
  assert.deepEqual(asks(), [false, false, false]);
  assert.ok(bench.mayWrite, 'the primary may write until its lease expires');
  bench.lease.isHung = false;
  bench.tick(1500);
  assert.deepEqual(
    asks(),
    [true, true, true],
    'the primary asks again when the main thread responds before the lease has expired',
  );
  bench.lease.isHung = true;
  bench.tick(1000 + L);
  assert.equal(bench.mayWrite, false);
  bench.tick(1000 + 2 * L);
  assert.deepEqual(bench.lease.wantsNewEpoch(bench.clocks), { shard: SHARD, epoch: 1 });
});

testRule(
  'renews-at-once',
  'a primary that never got its lease stops asking after L, and waits before it asks for a new epoch',
  () => {
    const bench = new Bench();
    bench.tick(2499);
    assert.equal(bench.lease.wantsNewEpoch(bench.clocks), undefined);
    bench.tick(2500);
    assert.equal(bench.lease.shard, undefined, 'the shard is released');
    assert.equal(bench.lease.wantsNewEpoch(bench.clocks), undefined);
    bench.tick(2500 + L);
    assert.ok(bench.lease.wantsNewEpoch(bench.clocks));
  },
);

test('a primary that lost its lease asks for a new epoch at once, also after its clocks jumped', () => {
  const bench = new Bench().hold();
  bench.nowMs += 3 * L;
  bench.lease.drop('its clocks jumped', bench.clocks, bench.outbox);
  bench.tick();
  assert.ok(bench.lease.wantsNewEpoch(bench.clocks));
});

testRule('resumed-release', 'a release is final: the primary can write again only in a new epoch', () => {
  const bench = new Bench().hold();
  bench.lease.release(bench.clocks, bench.outbox);
  assert.equal(bench.mayWrite, false);
  bench.answer('a', 1000);
  bench.answer('b', 1000);
  bench.learn(follow(FIRST, { voterVersion: 2 }));
  bench.answer('a', 1000, { voterVersion: 2 });
  bench.answer('b', 1000, { voterVersion: 2 });
  assert.equal(bench.mayWrite, false);
  assert.equal(bench.lease.wantsNewEpoch(bench.clocks), undefined, 'the hand-over is under way');
  bench.said();
  bench.tick(1000 + L);
  assert.ok(
    bench.said().some(({ message }) => message.kind === 'lease/release'),
    'the release is repeated, since it may be lost',
  );
  assert.deepEqual(
    bench.lease.wantsNewEpoch(bench.clocks),
    { shard: SHARD, epoch: 1 },
    'the hand-over failed',
  );
  bench.learn(moved(follow(FIRST, { voterVersion: 2 }), SELF));
  bench.answer('a', 2500, { voterVersion: 2, epoch: 2 });
  bench.answer('b', 2500, { voterVersion: 2, epoch: 2 });
  assert.equal(bench.mayWrite, true);
});

test('dropped grants do not return with late answers: only answers to later heartbeats count', () => {
  const bench = new Bench().hold();
  bench.tick(2000);
  bench.said();
  bench.lease.drop('its clocks jumped', bench.clocks, bench.outbox);
  assert.equal(bench.mayWrite, false);
  assert.equal(bench.lease.untilMs, Number.NEGATIVE_INFINITY);
  bench.answer('a', 2000);
  bench.answer('b', 2000);
  assert.equal(bench.mayWrite, false);
  bench.tick(2050);
  assert.equal(bench.said().length, 3, 'the primary asks again at the next tick');
  bench.answer('a', 2050);
  bench.answer('b', 2050);
  assert.equal(bench.mayWrite, true);
});

test("all grants are dropped if a voter's clock ran ahead, since this machine was then suspended", () => {
  const bench = new Bench().hold();
  bench.tick(1250);
  bench.nowMs = 1260;
  const oursMs = (260 * 1.05) / 0.95;
  bench.answer('a', 1250, { voterClockMs: 1000 + 7e6 + oursMs + 200 });
  assert.equal(bench.mayWrite, true);
  bench.tick(1500);
  bench.answer('b', 1500, { voterClockMs: 1000 + 7e6 + 10_000 });
  assert.equal(bench.mayWrite, false);
  assert.match(bench.notes.at(-1) ?? '', /the clock of b advanced \d+ ms more than the clock of this node/);
});

test('slow answers, a restarted voter and clock drift drop no grants', () => {
  const bench = new Bench().hold();
  bench.tick(1250);
  bench.nowMs = 2000;
  bench.answer('a', 1250, { voterClockMs: 1260 + 7e6 });
  bench.tick(2000);
  bench.answer('a', 2000, { voterClockMs: 2000 + 7e6 });
  bench.answer('b', 2000, { voterClockMs: 5 });
  bench.tick(9000);
  bench.answer('a', 9000, { voterClockMs: 2000 + 7e6 + 7700 });
  assert.equal(bench.notes.filter((note) => note.includes('Discarding the grants')).length, 0);
});

test('a primary reports a newer committed topology, and the voter that has it, until it has learned it', () => {
  const bench = new Bench();
  bench.answer('a', 1000, { committedTerm: 2, committedVersion: 3, isGranted: false });
  bench.answer('b', 1000, { committedTerm: 2, committedVersion: 2 });
  assert.deepEqual(bench.lease.newerTopology, { from: 'a', term: 2, version: 3 });
  bench.learn(follow(follow(FIRST, {}), {}));
  assert.equal(bench.lease.newerTopology, undefined);
});

testRule('holder-monotonic-only', 'a lease does not outlast a suspension of the machine', () => {
  const clock = new HolderClock();
  clock.read(1000, 50_000);
  const bench = new Bench().hold();
  // The monotonic clock stood still for L.
  bench.nowMs = clock.read(1010, 50_010 + L).holderMs;
  assert.equal(bench.mayWrite, false);
});
