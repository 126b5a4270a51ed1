/** A message that takes longer than a primary may be silent. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { NodeLife } from '../../topology/index.js';
import { Backlog } from './backlog.js';
import { MapStore, type Write } from './map-store.testkit.js';
import type { ReplicationMessage } from './messages.js';
import { ReplicaStream } from './replica-stream.js';

const TICK_MS = 50;
const PRIMARY: NodeLife = { node: 'p', incarnation: '2-a' };

class Bench {
  nowMs = 0;
  attaches = 0;
  readonly outbox = {
    send: (_: string, { kind }: ReplicationMessage<Write>) => {
      if (kind === 'replication/attach') this.attaches++;
    },
    persist: () => {},
    sendAfterPersist: () => {},
    note: () => {},
  };
  readonly stream = new ReplicaStream<Write>(
    {
      shard: 1,
      epoch: 1,
      primary: PRIMARY,
      store: new MapStore(),
      backlog: new Backlog<Write>(0, 1000, () => 1),
      held: { epoch: 0, offset: 0 },
    },
    this.clocks,
  );

  get clocks() {
    return { monotonicMs: this.nowMs, holderMs: this.nowMs };
  }

  /** While parts of a message from that node arrive. */
  attachesIn(ms: number, from?: NodeLife): number {
    const before = this.attaches;
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += TICK_MS) {
      if (from !== undefined) this.stream.arriving(from, this.clocks);
      this.stream.tick(this.clocks, this.outbox);
    }
    return this.attaches - before;
  }

  /** With one write. */
  batch(number: number, isFull = false): void {
    this.stream.receive(
      PRIMARY,
      {
        kind: 'replication/batch',
        shard: 1,
        epoch: 1,
        session: 1,
        number,
        isFull,
        offset: number,
        writes: [{ key: 'k', value: number }],
        slice: [],
        isComplete: !isFull,
        clockMs: this.nowMs,
        heardMs: 0,
        askedMs: 0,
      },
      this.clocks,
      this.outbox,
    );
  }
}

test('a replica that waits for an answer does not attach again while a large message arrives', () => {
  const bench = new Bench();
  assert.equal(bench.attachesIn(TICK_MS), 1);
  assert.equal(bench.attachesIn(10_000, PRIMARY), 0);
  assert.ok(bench.attachesIn(2_000) > 0, 'the replica attaches again when nothing arrives any more');
});

test('a session continues while a large message arrives, unless it comes from another incarnation', () => {
  const bench = new Bench();
  bench.attachesIn(TICK_MS);
  bench.batch(0);
  assert.equal(bench.attachesIn(10_000, PRIMARY), 0);
  bench.batch(1);
  assert.deepEqual(bench.stream.held, { epoch: 1, offset: 2 }, 'the session continues');
  assert.ok(bench.attachesIn(2_000, { ...PRIMARY, incarnation: '1-a' }) > 0);
});

test('a full sync outlasts a pause of a few seconds', () => {
  const bench = new Bench();
  bench.attachesIn(TICK_MS);
  bench.batch(0, true);
  assert.equal(bench.attachesIn(4_000), 0);
  assert.ok(bench.attachesIn(2_000) > 0);
});
