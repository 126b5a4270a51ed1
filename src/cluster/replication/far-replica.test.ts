import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import type { NodeId, NodeLife } from '../../topology/index.js';
import { Backlog } from './backlog.js';
import { MapStore, type Write } from './map-store.testkit.js';
import type { ReplicationMessage } from './messages.js';
import { PrimaryStream } from './primary-stream.js';
import { ReplicaStream } from './replica-stream.js';

const STEP_MS = 10;
const PRIMARY: NodeLife = { node: 'p', incarnation: '1-a' };
const REPLICA: NodeLife = { node: 'r', incarnation: '1-a' };
const NOTHING = { epoch: 0, offset: 0 };

interface Far {
  readonly attaches: number;
  /** Writes that the replica lacks in the end. There is one every 10 ms. */
  readonly behind: number;
}

function replicate(oneWayMs: number, forMs: number): Far {
  const stores = { p: new MapStore(), r: new MapStore() };
  const backlogs = { p: new Backlog<Write>(0, 1000, () => 1), r: new Backlog<Write>(0, 1000, () => 1) };
  const letters: { atMs: number; to: NodeId; message: ReplicationMessage<Write> }[] = [];
  let nowMs = 0;
  let attaches = 0;
  const outbox = {
    send: (to: NodeId, message: ReplicationMessage<Write>) => {
      if (message.kind === 'replication/attach') attaches++;
      letters.push({ atMs: nowMs + oneWayMs, to, message });
    },
    persist: () => {},
    sendAfterPersist: () => {},
    note: () => {},
  };
  const clocks = () => ({ monotonicMs: nowMs, holderMs: nowMs });
  const sizeOf = () => 1;
  const takeover = { epoch: 1, from: NOTHING, isPart: false };
  const primary = new PrimaryStream<Write>(
    { shard: 1, takeover, store: stores.p, backlog: backlogs.p, sizeOf },
    clocks(),
  );
  const replica = new ReplicaStream<Write>(
    { shard: 1, epoch: 1, primary: PRIMARY, store: stores.r, backlog: backlogs.r, held: NOTHING },
    clocks(),
  );
  for (; nowMs < forMs; nowMs += STEP_MS) {
    const write = { key: `k${nowMs % 400}`, value: nowMs };
    stores.p.apply(write);
    primary.append(write);
    while (letters.length > 0 && letters[0].atMs <= nowMs) {
      const { to, message } = letters.shift() as (typeof letters)[number];
      if (to === 'p') primary.receive(REPLICA, message, [], clocks(), outbox);
      else replica.receive(PRIMARY, message, clocks(), outbox);
    }
    primary.tick([REPLICA], clocks(), outbox);
    replica.tick(clocks(), outbox);
  }
  return { attaches, behind: primary.offset - (replica.held?.offset ?? 0) };
}

for (const oneWayMs of [5, 150, 400]) {
  test(`a replica with a delay of ${oneWayMs} ms each way attaches once, and stays connected`, () =>
    attaches(oneWayMs));
}

testRule(
  'attach-chases',
  'a replica with a delay of 700 ms each way attaches once, and stays connected',
  () => attaches(700),
);

function attaches(oneWayMs: number): void {
  const early = replicate(oneWayMs, 10_000);
  const late = replicate(oneWayMs, 40_000);
  assert.equal(late.attaches, early.attaches, 'the replica stays attached');
  assert.ok(
    late.behind <= oneWayMs / STEP_MS + 2,
    `the replica lacks only the writes that are on their way: ${late.behind}`,
  );
}
