import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { Backlog } from './backlog.js';
import type { History } from './history.js';
import { MAX_HOLD_MS } from './hold-budget.js';
import { MapStore, newOutbox, type Write } from './map-store.testkit.js';
import { PrimaryStream } from './primary-stream.js';

const replica = { node: 'r', incarnation: '1-a' };
const at = (ms: number) => ({ monotonicMs: ms, holderMs: ms });

/** An empty store whose walk has that many steps. */
class EmptyStore extends MapStore {
  readonly #looks: number;

  constructor(looks: number) {
    super();
    this.#looks = looks;
  }

  override walk() {
    let left = this.#looks;
    return { next: () => (--left > 0 ? [] : undefined), end() {} };
  }
}

/** A primary of epoch 1 at offset 10, and its messages. */
function newPrimary(looks = 1, windowBytes = 1000) {
  const { sent, outbox } = newOutbox();
  const stream = new PrimaryStream<Write>(
    {
      ...{
        shard: 1,
        store: new EmptyStore(looks),
        backlog: new Backlog<Write>(10, 100, () => 1),
        sizeOf: () => 1,
        windowBytes,
      },
      takeover: { epoch: 1, from: { epoch: 0, offset: 10 }, isPart: false },
    },
    at(0),
  );
  const attach = (replicaMs: number, members: readonly (typeof replica)[], held?: History): void => {
    const [shard, epoch] = [1, 1];
    stream.receive(
      replica,
      { kind: 'replication/attach', shard, epoch, held, replicaMs },
      members,
      at(replicaMs),
      outbox,
    );
  };
  /** The replica has applied the last batch. */
  const done = (members: readonly (typeof replica)[]): void => {
    const batch = sent.at(-1);
    assert.ok(batch?.kind === 'replication/batch' && batch.isComplete);
    const { shard, epoch, session, number, clockMs } = batch;
    stream.receive(
      replica,
      {
        ...{ kind: 'replication/done', shard, epoch, session, batches: number + 1, offset: 10 },
        ...{ isComplete: true, clockMs, replicaMs: 0 },
      },
      members,
      at(3),
      outbox,
    );
  };
  return { stream, sent, outbox, attach, done };
}

testRule(
  'full-sync-in-set',
  'a member of the in-sync set that needs a full sync must leave the set first',
  () => {
    const { stream, sent, attach } = newPrimary();
    attach(1, [replica]);
    assert.deepEqual([[...stream.needsFullSync], sent.length], [[replica], 0]);
    attach(2, []);
    assert.deepEqual([...stream.needsFullSync], []);
    assert.ok(sent.length > 0, 'the full sync begins once the replica has left the set');
  },
);

test('a replica that attached twice need not leave the set if its first session completed the full sync', () => {
  const { stream, attach, done } = newPrimary();
  attach(1, []);
  // Sent before the first batch arrived.
  attach(2, [replica]);
  assert.deepEqual([...stream.needsFullSync], [replica]);
  done([replica]);
  assert.deepEqual([...stream.needsFullSync], []);
});

testRule(
  'counts-before-begun',
  'a replica counts as caught up only after an answer in its current session, since an earlier full sync may still clear its data',
  () => {
    const held = { epoch: 0, offset: 10 };
    const { stream, attach, done } = newPrimary();
    attach(1, []);
    attach(2, [], held);
    assert.equal(stream.isCaughtUp(replica, 10), false);
    done([]);
    assert.equal(stream.isCaughtUp(replica, 10), true);
  },
);

testRule('ack-of-one', 'a write is confirmed when all members of the in-sync set have it', () => {
  const { stream, attach, done } = newPrimary();
  attach(1, []);
  done([]);
  assert.equal(stream.confirmed([replica]), 10);
  assert.equal(stream.confirmed([replica, { node: 'other', incarnation: '1-a' }]), -1);
});

test('a full sync of an empty store takes its next step only when the replica answers', () => {
  const { stream, sent, outbox, attach } = newPrimary(1000);
  attach(1, []);
  const first = sent.length;
  assert.ok(first > 1 && first < 20, `${first} batches`);
  stream.tick([replica], at(2), outbox);
  assert.equal(sent.length, first);
});

test('an answer of the replica sends only the writes that have waited for room in the window', () => {
  for (const [windowBytes, batches] of [
    [1000, 1],
    [1, 2],
  ]) {
    const { stream, sent, outbox, attach, done } = newPrimary(1, windowBytes);
    attach(1, [replica], { epoch: 0, offset: 10 });
    stream.append({ key: 'k', value: 1 });
    done([replica]);
    assert.equal(sent.length, batches);
    stream.tick([replica], at(4), outbox);
    assert.equal(sent.length, 2);
  }
});

test('a replica that answers but stays behind is left behind, and no writes are kept for it', () => {
  const { stream, sent, outbox, attach } = newPrimary(1, 1);
  attach(0, [], { epoch: 0, offset: 10 });
  for (let i = 0; i < 500; i++) stream.append({ key: 'k', value: i });
  const { session } = sent[0] as { session: number };
  const answer = { kind: 'replication/done', shard: 1, epoch: 1, session, batches: 0, offset: 10 } as const;
  let heldMs = 0;
  for (let ms = 0; ms < 5_000; ms += 50) {
    stream.receive(replica, { ...answer, isComplete: true, clockMs: 0, replicaMs: ms }, [], at(ms), outbox);
    if (stream.isFull(at(ms), true)) heldMs += 50;
  }
  assert.equal(heldMs, MAX_HOLD_MS);
  attach(5_000, [], { epoch: 0, offset: 10 });
  assert.ok(sent.some((message) => message.kind === 'replication/batch' && message.isFull));
});

test('new writes are sent while the slices of a full sync fill their window, but without a further slice', () => {
  const { stream, sent, outbox, attach } = newPrimary(1000);
  attach(1, []);
  const slices = sent.length;
  for (let ms = 2; ms < 102; ms++) {
    stream.append({ key: 'k', value: ms });
    stream.tick([replica], at(ms), outbox);
    assert.equal(stream.isFull(at(ms), false), false);
  }
  assert.equal(sent.length, slices + 100);
});
