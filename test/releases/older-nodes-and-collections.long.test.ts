/** A node that does not know hashes, sets and sorted sets enters a cluster that has some. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, type TestContext, test } from 'vitest';
import { featuresOf } from '#layers/topology';
import { newestTopology } from '../chaos/products.js';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import type { Plain } from '../harness/frames.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { buildRelease, missingRelease } from '../harness/releases.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';

const OLD_RELEASE = 'c5907260';
const POLL = { intervalMs: 100 };
/** A replica shows only in its log that it has refused a full sync, so it gets this much time to attempt one. */
const SYNC_MS = 1_000;

describe(`collections and a node of ${OLD_RELEASE}`, {
  ...skipFor(missingRelease(OLD_RELEASE)),
  concurrent: true,
}, () => {
  test('a replica that is rolled back serves nothing, and gets in sync once the collections are deleted', async (t) => {
    const { cluster, replica } = await withOldReplica(t);
    for (const command of [
      'HSET {k}new f v',
      'SADD {k}new a',
      'ZADD {k}new 1 a',
      'SUNIONSTORE {k}new {k}s',
      'SMOVE {k}s {k}new b',
    ])
      assert.match(
        String(await execute(cluster, command)),
        new RegExp(
          `^-ERR .* cannot be created while the node 127.0.0.1:${replica.port} runs an older release`,
        ),
      );
    assert.equal(await execute(cluster, 'EXISTS {k}new'), '0');
    for (const command of ['HDEL {k}h a', 'SREM {k}s a', 'ZREM {k}z a', 'SADD {k}s c', 'DEL {k}deleted'])
      assert.match(String(await execute(cluster, command)), /^[01]$/, command);
    assert.deepEqual(await execute(cluster, 'SMISMEMBER {k}s a b c'), ['0', '1', '1']);
    for (const key of ['{k}h', '{k}deleted'])
      assert.match(String(await call(replica.port, 'READONLY', `GET ${key}`)), /^-/);
    assert.equal((await topologyOf(cluster)).shards[0].replicas[0].isInSync, false);

    await execute(cluster, 'DEL {k}h {k}s {k}z');
    await replica.restart(await buildRelease(OLD_RELEASE));
    await eventually(
      async () => (await call(replica.port, 'READONLY', 'GET {k}kept')) === 'v',
      'the replica serves reads',
      POLL,
    );
    await replica.restart();
    await eventually(
      async () => /^[01]$/.test(String(await execute(cluster, 'HSET {k}new f v'))),
      'a hash is created',
      POLL,
    );
  });

  if (!isFullRun) return;

  test('a node that joins replaces the replica that was rolled back', async (t) => {
    const { cluster } = await withOldReplica(t);
    await cluster.addNodes(1);
    await assertHeals(cluster);
  });

  test("if the replica that was rolled back is the leader, the doctor's advice heals the shard", async (t) => {
    const { cluster, primary, replica } = await withOldReplica(t, { isLeader: true });
    const advice = `upgrade 127.0.0.1:${replica.port}. Otherwise`;
    await eventually(
      async () => (await primary.command('doctor', '--json')).stdout.includes(advice),
      'the doctor advises an upgrade',
      POLL,
    );
    await replica.restart();
    await assertHeals(cluster);
  });

  test('a shard restarts empty if its primary is rolled back too', async (t) => {
    const { cluster, primary, replica } = await withOldReplica(t);
    await execute(cluster, 'DEL {k}deleted');
    await primary.restart(await buildRelease(OLD_RELEASE));
    await cluster.healthy();
    assert.equal(await execute(cluster, 'EXISTS {k}h {k}s {k}z {k}deleted {k}kept'), '0');
    const { stdout = '', stderr = '' } = (await replica.stop('SIGKILL')) ?? {};
    assert.match(stdout + stderr, /unknown type 3.* upgrade this node/);
  });

  test('slots move to nodes that have joined only once their collections are deleted', async (t) => {
    const cluster = await clusterOf(t);
    const keys = Array.from({ length: 20 }, (_, i) => `key:${i}`);
    for (const key of keys) await execute(cluster, `SADD ${key} a b`);
    await cluster.addNodes(2, await buildRelease(OLD_RELEASE));
    await eventually(
      async () => (await topologyOf(cluster)).nodes.length === 4,
      'the nodes have joined',
      POLL,
    );
    const removeMembers = async (): Promise<void> => {
      const statuses = () => Promise.all(cluster.nodes.map(({ port }) => call(port, 'CLUSTER STATUS')));
      await eventually(
        async () => /cannot store hashes/.test((await statuses()).join()),
        'the copy fails',
        POLL,
      );
      for (const key of keys) {
        await execute(cluster, `SREM ${key} a`);
        assert.deepEqual(await execute(cluster, `SMEMBERS ${key}`), ['b']);
      }
      for (const key of keys) await execute(cluster, `DEL ${key}`);
    };
    await Promise.all([cluster.resize('add-shard'), removeMembers()]);
    for (const key of keys) assert.equal(await execute(cluster, `EXISTS ${key}`), '0');
  });
});

async function clusterOf(t: TestContext): Promise<ProcessCluster> {
  const cluster = new ProcessCluster();
  t.onTestFinished(() => cluster.stop());
  await cluster.create(1);
  return cluster;
}

/** Creates one shard with keys of all types, and rolls its replica back. */
async function withOldReplica(t: TestContext, { isLeader = false } = {}) {
  const release = await buildRelease(OLD_RELEASE);
  const cluster = await clusterOf(t);
  // The random IDs of the two nodes decide which of them is the only voter, and therefore the leader.
  const { voters, shards } = await topologyOf(cluster);
  if (voters.includes(shards[0].replicas[0].node) !== isLeader) {
    const { code, stderr } = await cluster.nodes[0].command('failover', '1');
    assert.equal(code, 0, stderr);
    await cluster.healthy();
  }
  for (const command of [
    'MSET {k}kept v {k}deleted v',
    'HSET {k}h a 1 b 2',
    'SADD {k}s a b',
    'ZADD {k}z 1 a 2 b',
  ])
    assert.doesNotMatch(String(await execute(cluster, command)), /^-/);
  const [first, second] = cluster.nodes;
  const [primary, replica] =
    (await call(first.port, 'ROLE'))?.[0] === 'master' ? [first, second] : [second, first];
  await replica.restart(release);
  await eventually(
    async () =>
      (await topologyOf(cluster)).shards[0].replicas.some(
        (life) => !featuresOf(life).includes('collections'),
      ),
    'the old node is a replica',
    POLL,
  );
  await sleep(SYNC_MS);
  return { cluster, primary, replica };
}

async function assertHeals(cluster: ProcessCluster): Promise<void> {
  const isHealed = async (): Promise<boolean> => {
    const [{ replicas }] = (await topologyOf(cluster)).shards;
    return replicas.length === 1 && replicas[0].isInSync;
  };
  await eventually(isHealed, 'the only replica is in sync', POLL);
  assert.equal(await execute(cluster, 'SCARD {k}s'), '2');
}

async function topologyOf({ nodes }: ProcessCluster) {
  const addresses = nodes.map(({ port }) => ({ host: '127.0.0.1', port }));
  return (await newestTopology(addresses, '')) ?? assert.fail('No node has a topology.');
}

/** Tries the nodes in turn, until one that knows the command executes it or rejects it with ERR. */
async function execute({ nodes }: ProcessCluster, command: string): Promise<Plain> {
  let reply: Plain = null;
  const isAnswered = async (): Promise<boolean> => {
    for (const { port } of nodes) {
      reply = await call(port, command);
      if (!/^-(?!ERR )|^-ERR unknown command/.test(String(reply))) return true;
    }
    return false;
  };
  await eventually(isAnswered, `a node executes ${command}`, POLL);
  return reply;
}

/** Returns the reply to the last command. */
async function call(port: number, ...commands: string[]): Promise<Plain> {
  const connection = await RawConnection.open(port);
  try {
    let reply: Plain = null;
    for (const command of commands) reply = await connection.call(...command.split(' '));
    return reply;
  } finally {
    connection.close();
  }
}
