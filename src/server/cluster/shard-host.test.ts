import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { Block } from '../../base/index.js';
import type { ReplicationMessage } from '../../cluster/index.js';
import { recordingLog } from '../data-directory/states.testkit.js';
import { DirectClient, encodeAll } from '../dispatch/direct-client.testkit.js';
import { p, r, twoShards } from './cluster-member.testkit.js';
import { type EffectGroup, EffectReader } from './replication/effects.js';
import { batchOf, put } from './replication/stores.testkit.js';
import { HostedNode } from './shard-host.testkit.js';

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Like a command. */
function set(told: HostedNode, key: string): void {
  const { node } = told;
  node.beginEvent(undefined);
  put(node.store, key, 'v');
  node.keyspace.changed(undefined, 0, Block.of(key), 0, key.length);
  node.endEvent();
}

function batches(sent: readonly ReplicationMessage<EffectGroup>[]) {
  return sent.flatMap((one) => (one.kind === 'replication/batch' ? [one] : []));
}

test('each slice of a full sync has the offset at which it was read', async () => {
  const told = new HostedNode(p);
  told.learn(twoShards({ replicas: [{ node: r.node, incarnation: r.incarnation, isInSync: false }] }));
  told.grant({ shard: 1, epoch: 1 });
  set(told, 'bar');
  told.member.flush();
  told.hear(r, { kind: 'replication/attach', shard: 1, epoch: 1, held: undefined, replicaMs: 0 });
  // Executed before the attach request is answered, and not yet in the stream.
  set(told, '{bar}1');
  await nextTurn();
  const last = batches(told.sent).findLast(({ isComplete }) => isComplete);
  assert.ok(last !== undefined);
  assert.equal(last.offset + last.writes.length, told.member.offset);
  await told.member.close();
});

test('if there are few writes, each is sent to replicas in the next turn of the event loop', async () => {
  const told = new HostedNode(p);
  told.learn(twoShards());
  told.grant({ shard: 1, epoch: 1 });
  told.hear(r, {
    kind: 'replication/attach',
    ...{ shard: 1, epoch: 1, held: { epoch: 0, offset: 0 }, replicaMs: 1 },
  });
  await nextTurn();
  const before = told.member.offset;
  set(told, 'bar');
  await nextTurn();
  const last = batches(told.sent).at(-1);
  assert.ok(last !== undefined);
  assert.equal(last.offset + last.writes.length, before + 1);
  await told.member.close();
});

test('the data of a new primary counts as stale as before until it has the lease', async () => {
  const told = new HostedNode(p);
  told.learn(twoShards());
  assert.equal(told.member.staleMs(), Number.POSITIVE_INFINITY);
  told.grant({ shard: 1, epoch: 1 });
  assert.equal(told.member.staleMs(), 0);
  await told.member.close();
});

test('a new epoch does not make the data of a primary without a lease fresher', async () => {
  const told = new HostedNode(p);
  told.learn(twoShards());
  told.grant({ shard: 1, epoch: 1 });
  told.learn(twoShards({ epoch: 2 }, 2));
  const staleMs = told.member.staleMs();
  assert.ok(staleMs > 0 && Number.isFinite(staleMs), 'the node held the lease until the epoch ended');
  told.learn(twoShards({ epoch: 3 }, 3));
  assert.ok(told.member.staleMs() >= staleMs);
  await told.member.close();
});

test('the size of the backlog follows the memory limit of the node', async () => {
  const told = new HostedNode(p);
  const { node } = told;
  told.learn(twoShards());
  const before = node.store.externalBytes;
  node.setMaxMemory(4 * node.store.maxBytes);
  assert.ok(node.store.externalBytes > 2 * before);
  for (let i = 0; i < 2_000; i++) set(told, `{bar}${'x'.repeat(1_000)}${i}`);
  told.member.flush();
  const { backlog } = told.member.copy;
  assert.ok(backlog.bytes > before);
  node.setMaxMemory(node.store.maxBytes / 4);
  assert.ok(backlog.bytes <= backlog.maxBytes);
  assert.equal(node.store.externalBytes, before);
  await told.member.close();
});

test('if only reads are replicated, their offset is taken under the lease: otherwise a replica could be ahead of a new primary', async () => {
  const told = new HostedNode(p);
  told.learn(twoShards());
  told.grant({ shard: 1, epoch: 1 });
  set(told, '{bar}1');
  told.member.flush();
  const read = (): void => {
    for (let i = 0; i < 64; i++) told.node.store.read(0, Block.of('{bar}1'), 0, 6);
    told.member.flush();
  };
  const { offset } = told.member;
  read();
  assert.equal(told.member.offset, offset + 1);
  told.grant(undefined);
  read();
  assert.equal(told.member.offset, offset + 1);
  await told.member.close();
});

test('after a released lease, only the lease decides about writes, even if the outcome of the hand-over is unknown', async () => {
  const told = new HostedNode(p);
  told.agent.propose = () => new Promise(() => {});
  told.learn(twoShards());
  told.grant({ shard: 1, epoch: 1 });
  const held = { epoch: 0, offset: 0 };
  void told.member.handOver();
  assert.equal(told.member.writeProblem(), 'replicas');
  told.hear(r, { kind: 'replication/attach', shard: 1, epoch: 1, held, replicaMs: 0 });
  while (told.sent.at(-1)?.kind !== 'replication/batch') await nextTurn();
  const { session, clockMs } = told.sent.at(-1) as Extract<
    (typeof told.sent)[0],
    { session: number; clockMs: number }
  >;
  const done = { session, clockMs, batches: 1, offset: 0, isComplete: true, replicaMs: 1 };
  told.hear(r, { kind: 'replication/done', shard: 1, epoch: 1, ...done });
  while (told.member.writeProblem() !== undefined) await nextTurn();
  await told.member.close();
});

test('a replica that receives an entry of an unknown type stores nothing, says why once, and falls silent', async () => {
  const log = recordingLog();
  const told = new HostedNode(r, { log });
  told.learn(twoShards());
  const sent = told.sent.length;
  // The key k with the value v, of type 2.
  const block = Block.of('\x42\x02\x00\x00\x01\x00\x00\x00kv');
  for (let i = 0; i < 3; i++) told.hear(p, batchOf([{ block, at: 0, length: block.bytes.length }]));
  told.hear(p, batchOf([]));
  told.member.flush();
  assert.equal(told.node.store.count(0), 0);
  assert.equal(told.sent.length, sent);
  const errors = log.lines.filter((line) => line.startsWith('error'));
  assert.equal(errors.length, 1);
  assert.match(errors[0], /primary n-p: .*an entry of the unknown type 2/);
  await told.member.close();
});

test('a node counts as busy, and not as hung, while it validates a message', async () => {
  const told = new HostedNode(r, { log: recordingLog() });
  told.learn(twoShards());
  let wasInEvent = false;
  const validate = vi.spyOn(EffectReader.prototype, 'problemOf').mockImplementation(() => {
    wasInEvent = told.agent.isInEvent;
    return 'a malformed collection';
  });
  told.hear(p, batchOf([{ block: Block.ofLength(4), at: 0, length: 4 }]));
  validate.mockRestore();
  await told.member.close();
  assert.deepEqual([wasInEvent, told.agent.isInEvent], [true, false]);
});

test('INFO counts full syncs, and accepted and refused partial ones', async () => {
  const told = new HostedNode(p);
  told.learn(twoShards({ replicas: [{ node: r.node, incarnation: r.incarnation, isInSync: false }] }));
  const positions = [undefined, { epoch: 0, offset: 0 }, { epoch: 0, offset: 9 }];
  for (const [replicaMs, held] of positions.entries()) {
    told.hear(r, { kind: 'replication/attach', shard: 1, epoch: 1, held, replicaMs });
    await nextTurn();
  }
  const info = new DirectClient(told.node).send(encodeAll(['INFO', 'stats']));
  await told.member.close();
  assert.match(info, /sync_full:2\r\nsync_partial_ok:1\r\nsync_partial_err:1\r\n/);
});

test('a primary logs a replica that confirms a write late', async (t) => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'hrtime', 'Date'] });
  t.onTestFinished(() => void vi.useRealTimers());
  const log = recordingLog();
  const told = new HostedNode(p, { log });
  told.learn(twoShards());
  told.grant({ shard: 1, epoch: 1 });
  told.member.start();
  const shard = { shard: 1, epoch: 1 };
  told.hear(r, { kind: 'replication/attach', ...shard, held: { epoch: 0, offset: 0 }, replicaMs: 0 });
  await nextTurn();
  const warningsAfterWrite = (confirmMs: number): string[] => {
    set(told, 'bar');
    vi.advanceTimersByTime(confirmMs);
    const sent = batches(told.sent);
    const { session, clockMs } = sent[sent.length - 1];
    const done = { session, clockMs, batches: sent.length, offset: told.member.offset, isComplete: true };
    told.hear(r, { kind: 'replication/done', ...shard, ...done, replicaMs: clockMs });
    vi.advanceTimersByTime(100);
    return log.lines.filter((line) => line.includes(`Deletes are delayed by the replica ${r.node}`));
  };
  const counts = [100, 400].map((ms) => warningsAfterWrite(ms).length);
  await told.member.close();
  assert.deepEqual(counts, [0, 1]);
});
