import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { graceMs, type NodeLife, type Shard, type Topology } from '../../topology/index.js';
import { LeaseGrants } from './lease-grants.js';
import type { LeaseAnswer, LeaseHeartbeat } from './messages.js';
import { deposalsOfOneShard, oneShard, SHARD } from './one-shard.testkit.js';

const LEASE = { leaseMs: 1500, driftPermille: 50, slackMs: 20 };
const GRACE_MS = graceMs(LEASE);
const P: NodeLife = { node: 'p', incarnation: '1' };
const Q: NodeLife = { node: 'q', incarnation: '1' };
const FIRST = oneShard(LEASE, ['a', 'b', 'c'], P);

function follow(base: Topology, part: Partial<Topology>): Topology {
  return { ...base, version: base.version + 1, ...part };
}

function moved(base: Topology, to: NodeLife): Topology {
  const shards = base.shards.map((shard) => ({ ...shard, epoch: shard.epoch + 1, primary: to }));
  return follow(base, { shards });
}

/** A voter with its clock and its last answer. */
class Bench {
  nowMs = 10_000;
  accepted = FIRST;
  readonly notes: string[] = [];
  #answers: LeaseAnswer[] = [];
  voter: LeaseGrants;
  readonly outbox = {
    send: (_: string, message: LeaseAnswer) => void this.#answers.push(message),
    persist: () => {},
    sendAfterPersist: () => {},
    note: (what: string) => void this.notes.push(what),
  };

  constructor() {
    this.voter = this.restart();
    this.nowMs += GRACE_MS;
  }

  restart(): LeaseGrants {
    const accepted = { next: this.accepted, baseVoterVersion: this.accepted.voterVersion };
    this.voter = new LeaseGrants({ deposals: deposalsOfOneShard, accepted }, this.clocks);
    return this.voter;
  }

  get clocks(): { monotonicMs: number; holderMs: number } {
    return { monotonicMs: this.nowMs, holderMs: this.nowMs + 1e9 };
  }

  ask(life: NodeLife = P, part: Partial<LeaseHeartbeat> = {}): LeaseAnswer {
    const heartbeat: LeaseHeartbeat = {
      kind: 'lease/heartbeat',
      shard: SHARD,
      epoch: 1,
      incarnation: life.incarnation,
      voterVersion: 1,
      leaseMs: LEASE.leaseMs,
      sentAtMs: 7,
      asksPromise: true,
      ...part,
    };
    this.#answers = [];
    this.voter.receive(life.node, heartbeat, this.clocks, this.outbox);
    assert.equal(this.#answers.length, 1);
    return this.#answers[0] as LeaseAnswer;
  }

  release(life: NodeLife = P, epoch = 1): void {
    const { incarnation } = life;
    const release = { kind: 'lease/release' as const, shard: SHARD, epoch, incarnation };
    this.voter.receive(life.node, release, this.clocks, this.outbox);
  }

  begin(next: Topology, baseVoterVersion = this.accepted.voterVersion): boolean {
    return this.voter.beginAccept(
      { current: this.accepted, next, baseVoterVersion },
      this.clocks,
      this.outbox,
    );
  }

  accept(next: Topology, accepting?: Topology): void {
    this.accepted = next;
    this.voter.accepted(next, accepting, this.clocks);
  }
}

testRule(
  ['no-acceptor-check', 'grace-short', 'no-drift', 'voter-wall-clock'],
  'a grant lasts G after the last heartbeat that asked for it, and is then reported as expired',
  () => {
    const bench = new Bench();
    assert.equal(bench.ask().isGranted, true);
    bench.nowMs += 1000;
    bench.ask();
    bench.nowMs += GRACE_MS - 1;
    assert.deepEqual(bench.voter.report(bench.nowMs), []);
    assert.equal(bench.begin(moved(FIRST, Q)), false);
    bench.nowMs += 1;
    assert.deepEqual(bench.voter.report(bench.nowMs), [{ shard: SHARD, epoch: 1, life: P }]);
    assert.equal(bench.begin(moved(FIRST, Q)), true);
    assert.equal(bench.notes.length, 1);
  },
);

test('a voter knows for how long a primary has had no grant', () => {
  const bench = new Bench();
  const [shard] = FIRST.shards;
  const silentMs = (epoch = 1) => bench.voter.silentMs({ ...shard, epoch } as Shard, bench.clocks);
  assert.equal(silentMs(), Number.POSITIVE_INFINITY);
  bench.ask(P);
  bench.nowMs += 200;
  bench.ask(P, { asksPromise: false });
  assert.deepEqual([silentMs(), silentMs(2)], [200, Number.POSITIVE_INFINITY]);
});

test("an answer echoes the heartbeat, and names the newest committed version and the voter's clock", () => {
  const bench = new Bench();
  bench.voter.committed(4, follow(FIRST, {}), bench.clocks);
  const { kind, ...rest } = bench.ask(P, { sentAtMs: 42 });
  assert.equal(kind, 'lease/answer');
  assert.deepEqual(rest, {
    shard: SHARD,
    epoch: 1,
    incarnation: '1',
    voterVersion: 1,
    leaseMs: 1500,
    sentAtMs: 42,
    isGranted: true,
    committedTerm: 4,
    committedVersion: 2,
    voterClockMs: bench.nowMs,
  });
});

testRule(
  'no-voter-version',
  'only the primary of the accepted topology gets grants, for its epoch, incarnation, voters and L',
  () => {
    const bench = new Bench();
    assert.equal(bench.ask(Q).isGranted, false);
    assert.equal(bench.ask({ node: 'p', incarnation: '2' }).isGranted, false);
    for (const part of [{ epoch: 2 }, { epoch: 0 }, { shard: 9 }, { voterVersion: 2 }, { leaseMs: 1501 }]) {
      assert.equal(bench.ask(P, part).isGranted, false, JSON.stringify(part));
    }
    assert.equal(bench.begin(moved(FIRST, Q)), true, 'no grant delays the new primary');
  },
);

test('a heartbeat that does not ask for a grant is answered, but extends none', () => {
  const bench = new Bench();
  bench.ask();
  bench.nowMs += GRACE_MS - 1;
  assert.equal(bench.ask(P, { asksPromise: false }).isGranted, false);
  bench.nowMs += 1;
  assert.equal(bench.begin(moved(FIRST, Q)), true);
});

test('the duration G of a grant follows from the longest L of all topologies', () => {
  const bench = new Bench();
  const longer = follow(FIRST, { lease: { ...LEASE, leaseMs: 3000 } });
  assert.ok(bench.begin(longer));
  bench.accept(longer);
  bench.nowMs += graceMs(longer.lease);
  bench.ask(P, { leaseMs: 3000 });
  bench.ask(P, { leaseMs: 1500 });
  bench.nowMs += graceMs(longer.lease) - 1;
  assert.equal(bench.begin(moved(longer, Q)), false);
  bench.nowMs += 1;
  assert.equal(bench.begin(moved(longer, Q)), true);
});

testRule(
  'no-silence',
  'for G after its start a voter accepts no topology that deposes a primary, but other changes',
  () => {
    const bench = new Bench();
    bench.ask();
    bench.restart();
    assert.equal(bench.begin(moved(FIRST, Q)), false);
    assert.deepEqual(bench.voter.report(bench.nowMs), []);
    bench.nowMs += GRACE_MS;
    assert.equal(bench.begin(moved(FIRST, Q)), true);
    const other = new Bench();
    other.restart();
    assert.equal(other.begin(follow(FIRST, {})), true);
  },
);

test('a voter that has just started agrees at once to the epoch that follows a release, but not to a later one', () => {
  const bench = new Bench();
  bench.restart();
  bench.release(Q);
  assert.deepEqual(bench.voter.report(bench.nowMs), []);
  bench.release();
  assert.deepEqual(bench.voter.report(bench.nowMs), [{ shard: SHARD, epoch: 1, life: P }]);
  assert.equal(
    bench.begin(moved(moved(FIRST, Q), { node: 'r', incarnation: '1' })),
    false,
    'Q may rely on a forgotten grant',
  );
  assert.equal(bench.begin(moved(FIRST, Q)), true);
});

testRule(
  'no-voter-silence',
  'for G after a committed change of voters, no topology that deposes a primary is accepted',
  () => {
    const bench = new Bench();
    const joint = follow(FIRST, { voters: ['b', 'c', 'd'], voterVersion: 2 });
    assert.ok(bench.begin(joint, 1));
    bench.accept(joint);
    bench.nowMs += 10 * GRACE_MS;
    assert.equal(
      bench.begin(moved(joint, Q), 2),
      false,
      'the wait of G begins only now, when the base of the next topology shows that the change is committed',
    );
    bench.nowMs += GRACE_MS - 1;
    bench.voter.committed(1, joint, bench.clocks);
    assert.equal(bench.begin(moved(joint, Q), 2), false);
    bench.nowMs += 1;
    assert.equal(
      bench.begin(moved(joint, Q), 2),
      true,
      'the change was already known to be committed, so the wait did not restart',
    );
  },
);

testRule(
  'grants-during-persist',
  'a voter grants nothing that contradicts a topology which waits or is being persisted',
  () => {
    const bench = new Bench();
    bench.ask();
    const next = moved(FIRST, Q);
    assert.equal(bench.begin(next), false);
    assert.equal(bench.ask().isGranted, false, 'the next topology waits');
    bench.nowMs += GRACE_MS;
    assert.equal(bench.begin(next), true);
    bench.nowMs += 20 * GRACE_MS;
    assert.equal(bench.ask().isGranted, false, 'the next topology is being persisted');
    assert.equal(bench.ask(Q, { epoch: 2 }).isGranted, false, 'the next topology is not accepted yet');
    bench.accept(next);
    assert.equal(bench.ask().isGranted, false);
    assert.equal(bench.ask(Q, { epoch: 2 }).isGranted, true);
  },
);

test('a voter grants nothing while an older topology is persisted before the next one', () => {
  const bench = new Bench();
  const committed = follow(FIRST, {});
  const next = moved(committed, Q);
  assert.equal(bench.begin(next), true);
  bench.accept(committed, next);
  assert.equal(bench.ask().isGranted, false, 'the next topology is still being persisted');
  assert.equal(bench.begin(follow(next, {})), false, 'no third topology is accepted meanwhile');
  bench.accept(next);
  assert.equal(bench.ask(Q, { epoch: 2 }).isGranted, true);
});

test('while a change of voters is being persisted, heartbeats under either version get no grant', () => {
  const bench = new Bench();
  const joint = follow(FIRST, { voters: ['b', 'c', 'd'], voterVersion: 2 });
  assert.ok(bench.begin(joint));
  assert.equal(bench.ask().isGranted, false);
  assert.equal(bench.ask(P, { voterVersion: 2 }).isGranted, false);
  bench.accept(joint);
  assert.equal(bench.ask(P, { voterVersion: 2 }).isGranted, true);
});

test('a topology that deposes a primary, but that is not asked for again is forgotten after G', () => {
  const bench = new Bench();
  bench.ask();
  assert.equal(bench.begin(moved(FIRST, Q)), false);
  bench.nowMs += GRACE_MS - 1;
  assert.equal(bench.ask().isGranted, false);
  bench.nowMs += 1;
  assert.equal(bench.ask().isGranted, true);
});

test('another topology waits until the previous one is persisted', () => {
  const bench = new Bench();
  const first = follow(FIRST, {});
  assert.ok(bench.begin(first));
  assert.ok(bench.begin(first), 'the same topology may be proposed again');
  assert.equal(bench.begin(moved(first, Q)), false);
  bench.accept(first);
  assert.ok(bench.begin(moved(first, Q)));
});

test('a release ends the grant at once, but not that of another epoch or incarnation', () => {
  const bench = new Bench();
  bench.ask();
  bench.release({ node: 'p', incarnation: '0' });
  bench.release(P, 2);
  assert.equal(bench.begin(moved(FIRST, Q)), false);
  bench.release();
  assert.equal(bench.ask().isGranted, false, 'a heartbeat from before the release gets no grant');
  assert.equal(bench.begin(moved(FIRST, Q)), true);
});

test('after a release the same primary gets a grant for its next epoch', () => {
  const bench = new Bench();
  bench.ask();
  bench.release();
  const next = moved(FIRST, P);
  assert.ok(bench.begin(next));
  bench.accept(next);
  bench.release(P, 1);
  assert.equal(bench.ask(P, { epoch: 2 }).isGranted, true);
  bench.release(P, 1);
  assert.equal(
    bench.begin(moved(next, Q)),
    false,
    'a late duplicate does not end the grant of the newer epoch',
  );
});

test('a voter without an accepted topology answers, but gives no grant', () => {
  const bench = new Bench();
  bench.voter = new LeaseGrants({ deposals: deposalsOfOneShard }, bench.clocks);
  const { isGranted, committedVersion } = bench.ask();
  assert.deepEqual({ isGranted, committedVersion }, { isGranted: false, committedVersion: 0 });
  assert.deepEqual(bench.voter.report(bench.nowMs), []);
});
