import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Backlog } from './backlog.js';
import { MapStore, newOutbox, type Write } from './map-store.testkit.js';
import { PrimaryStream } from './primary-stream.js';
import { ReplicaStream } from './replica-stream.js';

const PRIMARY = { node: 'p', incarnation: '1-a' };
const REPLICA = { node: 'r', incarnation: '1-a' };
const UNREADABLE = -1;
const STEP_MS = 100;

/** A primary with one key, and a new replica that cannot read the value UNREADABLE. */
function newPair() {
  const [toPrimary, toReplica] = [newOutbox(), newOutbox()];
  const stores = { primary: new MapStore(), replica: new MapStore() };
  const newBacklog = () => new Backlog<Write>(0, 1000, () => 1);
  const clocks = { monotonicMs: 0, holderMs: 0 };
  const takeover = { epoch: 1, from: { epoch: 0, offset: 0 }, isPart: false };
  const primary = new PrimaryStream<Write>(
    { shard: 1, takeover, store: stores.primary, backlog: newBacklog(), sizeOf: () => 1 },
    clocks,
  );
  const replica = new ReplicaStream<Write>(
    { shard: 1, epoch: 1, primary: PRIMARY, store: stores.replica, backlog: newBacklog(), held: undefined },
    clocks,
  );
  const attachedAtS: number[] = [];
  const set = (key: string, value: number | undefined): void => {
    stores.primary.apply({ key, value });
    primary.append({ key, value });
  };
  const deliver = (): void => {
    for (const message of toPrimary.sent.splice(0)) {
      if (message.kind === 'replication/attach') attachedAtS.push(Math.floor(clocks.monotonicMs / 1000));
      primary.receive(REPLICA, message, [], clocks, toReplica.outbox);
    }
    for (const message of toReplica.sent.splice(0)) {
      assert.ok(message.kind === 'replication/batch');
      const isReadable = [...message.writes, ...message.slice].every(({ value }) => value !== UNREADABLE);
      if (isReadable) replica.receive(PRIMARY, message, clocks, toPrimary.outbox);
      else replica.refuse(PRIMARY, clocks);
    }
  };
  const run = (seconds: number): void => {
    for (let ms = 0; ms < seconds * 1000; ms += STEP_MS) {
      clocks.holderMs = clocks.monotonicMs += STEP_MS;
      primary.leaseHeld([REPLICA]);
      primary.tick([REPLICA], clocks, toReplica.outbox);
      replica.tick(clocks, toPrimary.outbox);
      deliver();
    }
  };
  set('k0', 1);
  return { primary, replica, entries: stores.replica.entries, clocks, attachedAtS, set, run };
}

test('a replica that cannot read a slice retries the full sync ever more rarely, until the entry is gone', () => {
  const { primary, replica, entries, attachedAtS, set, run } = newPair();
  set('k30', UNREADABLE);
  run(2000);
  assert.deepEqual(attachedAtS, [0, 10, 30, 70, 150, 310, 630, 1230, 1830]);
  assert.equal(replica.held, undefined);
  assert.equal(primary.isCaughtUp(REPLICA, 0), false);
  set('k30', undefined);
  run(600);
  assert.equal(primary.isCaughtUp(REPLICA, primary.offset), true);
  assert.deepEqual([...entries], [['k0', 1]]);
});

test('a replica that cannot read a write applies no later one, and counts as silent and stale', () => {
  const { primary, replica, entries, clocks, set, run } = newPair();
  run(1);
  assert.equal(replica.hasReadLease(clocks), true);
  set('k1', UNREADABLE);
  run(0.1);
  set('k0', 2);
  run(5);
  assert.deepEqual([...entries], [['k0', 1]]);
  assert.equal(primary.confirmed([REPLICA]), 1);
  assert.equal(replica.hasReadLease(clocks), false);
  for (const ms of [replica.staleMs(clocks), primary.silentMs(REPLICA, clocks)])
    assert.ok(ms >= 5_000, `${ms}`);
  run(30);
  assert.ok(primary.missingMs(REPLICA, clocks) >= 35_000, 'a new attempt does not make it look current');
});

test('only the first unreadable message of an attempt, and only one from the primary, starts a pause', () => {
  const { replica, clocks, run } = newPair();
  assert.equal(replica.refuse({ ...PRIMARY, incarnation: '2-b' }, clocks), undefined);
  assert.equal(replica.refuse(PRIMARY, clocks), 10_000);
  run(1);
  assert.equal(replica.refuse(PRIMARY, clocks), 9_000);
});
