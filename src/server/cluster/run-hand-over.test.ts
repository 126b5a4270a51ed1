import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { test, vi } from 'vitest';
import type { ReplicationMessage } from '../../cluster/index.js';
import { lifeOf, p, r, twoShards } from './cluster-member.testkit.js';
import type { EffectGroup } from './replication/effects.js';
import { handOverBeforeShutdown } from './run-hand-over.js';
import { HostedNode } from './shard-host.testkit.js';

/** Longer than a test takes. */
const LONG_MS = 600_000;
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function primary(replica = { ...lifeOf(r), isInSync: true }): HostedNode {
  const told = new HostedNode(p);
  told.learn(twoShards({ replicas: [replica] }));
  told.grant({ shard: 1, epoch: 1 });
  return told;
}

/** The replica attaches, and applies everything until the returned function is called. */
function answersOf(told: HostedNode): () => void {
  const of = { shard: 1, epoch: 1 };
  told.hear(r, { kind: 'replication/attach', ...of, held: { epoch: 0, offset: 0 }, replicaMs: 1 });
  const isBatch = (one: ReplicationMessage<EffectGroup>) => one.kind === 'replication/batch';
  const timer = setInterval(() => {
    const last = told.sent.findLast(isBatch);
    if (last?.kind !== 'replication/batch') return;
    const { session, number, offset, writes, clockMs } = last;
    const done = { batches: number + 1, offset: offset + writes.length, isComplete: true, clockMs };
    told.hear(r, { kind: 'replication/done', ...of, session, ...done, replicaMs: performance.now() });
  }, 5);
  return () => clearInterval(timer);
}

test('a node that shuts down during a hand-over waits for it, and then tries again itself', async () => {
  const told = primary();
  const first = told.member.handOver();
  const second = handOverBeforeShutdown(told.member, LONG_MS);
  const silence = answersOf(told);
  assert.match((await first) ?? '', /nobody is asked/);
  while (told.wanted.filter(({ kind }) => kind === 'hand-over').length < 3) await nextTurn();
  told.learn(twoShards({ epoch: 2, primary: lifeOf(r), replicas: [] }, 2));
  assert.equal(await second, undefined, 'the node tries until the change is accepted');
  silence();
  await told.member.close();
});

test('a hand-over does not block writes while it waits for replies that were held before', async () => {
  const told = primary();
  const isWaiting = vi.spyOn(told.member, 'hasHeldReplies', 'get').mockReturnValue(true);
  const outcome = told.member.handOver();
  assert.equal(told.member.isActive(), true);
  isWaiting.mockReturnValue(false);
  const silence = answersOf(told);
  assert.match((await outcome) ?? '', /nobody is asked/);
  silence();
  await told.member.close();
});

test('a hand-over keeps the write lease while a reply is held after writes have been blocked', async () => {
  const told = primary();
  const { agent, member } = told;
  // The clocks stand still, so that the wait cannot time out.
  vi.spyOn(agent.lease, 'readClocks').mockReturnValue(agent.lease.readClocks());
  const release = vi.spyOn(agent, 'release');
  const outcome = member.handOver();
  const isWaiting = vi.spyOn(member, 'hasHeldReplies', 'get').mockReturnValue(true);
  const silence = answersOf(told);
  await sleep(100);
  const earlyReleases = release.mock.calls.length;
  isWaiting.mockReturnValue(false);
  await outcome;
  silence();
  await member.close();
  assert.deepEqual([earlyReleases, release.mock.calls.length], [0, 1]);
});

test('a refused hand-over has succeeded if the leader has promoted the replica first', async () => {
  for (const [successor, problem] of [
    [r, undefined],
    [p, 'the register refused the change: it is too late'],
  ] as const) {
    const told = primary();
    told.agent.propose = async () => {
      setImmediate(() => told.learn(twoShards({ epoch: 2, primary: lifeOf(successor), replicas: [] }, 2)));
      return { kind: 'refused', version: 2, why: 'it is too late' };
    };
    const silence = answersOf(told);
    const outcome = await told.member.handOver();
    silence();
    await told.member.close();
    assert.equal(outcome, problem);
  }
});

test('a shutdown does not wait beyond its time limit for an incomplete replica or for silent voters', async () => {
  for (const [isInSync, why] of [
    [false, /no replica is up to date/],
    [true, /not agreed to it in time/],
  ] as const) {
    const told = primary({ ...lifeOf(r), isInSync });
    told.agent.propose = () => new Promise(() => {});
    const silence = answersOf(told);
    assert.match((await handOverBeforeShutdown(told.member, 500)) ?? '', why);
    silence();
    await told.member.close();
  }
});

test('a shutdown says that the replica is gone, instead of why an earlier attempt failed', async () => {
  const told = primary();
  const silence = answersOf(told);
  const outcome = handOverBeforeShutdown(told.member, LONG_MS);
  while (!told.wanted.some(({ kind }) => kind === 'hand-over')) await nextTurn();
  silence();
  told.learn(twoShards({ replicas: [] }, 2));
  assert.equal(await outcome, 'it has no running replica');
  await told.member.close();
});

test('a shutdown uses all of its time to wait for a replica that has failed meanwhile', async () => {
  const told = primary({ ...lifeOf(r), isInSync: false });
  const { lease, failedNodes } = told.agent;
  const start = lease.readClocks();
  const outcome = handOverBeforeShutdown(told.member, 20_000);
  told.learn(twoShards({ replicas: [] }, 2));
  vi.spyOn(failedNodes, 'has').mockReturnValue(true);
  const clocks = vi.spyOn(lease, 'readClocks');
  clocks.mockReturnValue({ ...start, monotonicMs: start.monotonicMs + 19_000 });
  const early = await Promise.race([outcome, sleep(200, 'waiting')]);
  clocks.mockReturnValue({ ...start, monotonicMs: start.monotonicMs + LONG_MS });
  const late = await outcome;
  await told.member.close();
  assert.deepEqual([early, late], ['waiting', 'it has no running replica']);
});
