/** Resizes one test cluster through `nuthatch/testing`, RESP and the `nuthatch cluster` command, with faults. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster, type TestCluster, type TestNode } from '#layers/testing';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { decode } from '../harness/frames.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';

const keys = Array.from({ length: 300 }, (_, i) => `key:${i}`);
let cluster: TestCluster;
let cache: Cache;

beforeAll(async () => {
  cluster = await startTestCluster({ shards: 2, replicas: 1, witnesses: 1, writeLeaseMs: 2000 });
  cache = createCache({ nodes: cluster.urls, deadline: '20s' });
  await Promise.all(keys.map((key) => cache.set(key, key)));
});

afterAll(async () => {
  await cache?.close();
  await cluster?.stop();
});

const at = ({ address }: TestNode): string[] => ['--url', `redis://${address}`];
const values = () => Promise.all(keys.map((key) => cache.get(key)));
const shardIds = async () => (await cluster.nodes[0].control.status()).shards;

async function reply(command: string): Promise<string> {
  const connection = await RawConnection.open(Number(cluster.nodes[0].address.split(':')[1]));
  try {
    connection.request(...command.split(' '));
    return String(decode((await connection.frame()) ?? assert.fail('the connection was closed')).value);
  } finally {
    connection.close();
  }
}

test('the cluster has the write lease that was asked for, and refuses invalid requests', async () => {
  assert.match(
    (await nuthatch(['call', ...at(cluster.nodes[0]), 'CLUSTER', 'TOPOLOGY'])).stdout,
    /"leaseMs":2000,/,
  );
  const { node } = await cluster.nodes[0].control.status();
  const refusals: Record<string, RegExp> = {
    'INIT 1 0 127.0.0.1:1 WRITELEASE 499': /from 500 to 5000 milliseconds, but is 499/,
    'INIT 1 0 127.0.0.1:1 WRITELEASE 1s': /not an integer/,
    'ADDSHARDS 0': /from 1 to 1024, but is 0/,
    'ADDSHARDS 1 COPY': /syntax error/,
    'ADDSHARDS 1 nocopy': /needs 2 free nodes/,
    'REMOVESHARDS NOCOPY': /not an integer/,
    'REMOVESHARDS 1 -3': /there is no shard -3/,
    'REMOVESHARDS 1 2 NOCOPY': /needs at least one/,
    'REMOVENODE n-0': /there is no node/,
    [`REMOVENODE ${node}`]: /is alive/,
  };
  for (const [command, expected] of Object.entries(refusals))
    assert.match(await reply(`CLUSTER ${command}`), expected, command);
});

test('a test cluster adds and removes a shard, and keeps its keys', async () => {
  assert.equal(await cluster.addShard(), 3);
  assert.ok(
    keys.some((key) => cluster.nodes.indexOf(cluster.primaryOf(key)) > 4),
    'a new node serves some keys',
  );
  await cluster.removeShard(3);
  assert.deepEqual(await shardIds(), [1, 2]);
  assert.deepEqual(await values(), keys);
  await assert.rejects(cluster.removeShard(3), /could not be removed: there is no shard 3/);
});

test('two commands that add a shard at the same time both follow one move', async () => {
  const commands = [0, 1].map((i) => nuthatch(['cluster', 'add-shard', ...at(cluster.nodes[i])]));
  for (const { code, stderr } of await Promise.all(commands)) assert.equal(code, 0, stderr);
  assert.deepEqual(await shardIds(), [1, 2, 3]);
  await cluster.removeShard(3);
});

/** Runs `add-shard`, and then kills the node that the new shard needs as its replica, so that no slot moves. */
async function heldUpAddShard(asked: TestNode): Promise<{ command: Command; killed: TestNode }> {
  const command = new Command(['cluster', 'add-shard', ...at(asked)]);
  let killed: TestNode | undefined;
  await eventually(async () => {
    for (const node of cluster.nodes) {
      const { copy } = await node.control.status();
      if (copy?.shard === 3 && copy.role === 'replica') killed = node;
    }
    return killed !== undefined;
  }, 'the new shard gets a replica');
  assert.ok(killed !== undefined);
  await killed.kill();
  await command.printed(/shard 3 needs a replica, and no node is free/);
  return { command, killed };
}

test('remove-shard cancels add-shard', async () => {
  const { command, killed } = await heldUpAddShard(cluster.nodes[0]);
  const removed = await nuthatch(['cluster', 'remove-shard', '3', '--json', ...at(cluster.nodes[1])]);
  assert.equal(removed.code, 0, removed.stderr);
  const { slots, spares } = JSON.parse(removed.stdout);
  assert.deepEqual([slots, spares.length], [0, 1]);
  const added = await command.ended;
  assert.deepEqual([added.code, /was not added/.test(added.stderr)], [1, true], added.stderr);
  assert.deepEqual(await shardIds(), [1, 2]);
  await killed.start();
  await cluster.ready();
});

test('add-shard is interrupted, is run again, and outlives the primary that it talks to', async () => {
  const primary = cluster.primaryOf(keys[0]);
  const { command: first, killed } = await heldUpAddShard(primary);
  first.signal('SIGINT');
  const interrupted = await first.ended;
  assert.equal(interrupted.code, 130);
  assert.match(interrupted.stderr, /continues without this command/);

  const second = new Command(['cluster', 'add-shard', ...at(primary)]);
  await second.printed(/^Shard 3 is already being added/);
  await primary.kill();
  await cluster.writable(keys[0]);
  await killed.start();
  await primary.start();
  const { code, stdout, stderr } = await second.ended;
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /Shard 3 was added in .* The cluster now has 3 shards/);
  assert.deepEqual(await values(), keys);
  await cluster.ready();
});

test('forget replaces a voter that has just died', async () => {
  const witness = cluster.nodes[4];
  await witness.kill();
  const forgotten = await nuthatch(['cluster', 'forget', witness.address, ...at(cluster.nodes[0])]);
  assert.equal(forgotten.code, 0, forgotten.stderr);
  assert.match(forgotten.stdout, /which was a voter/);
  const status = await nuthatch(['cluster', 'status', '--json', ...at(cluster.nodes[0])]);
  const { nodes } = JSON.parse(status.stdout) as { nodes: { address: string; isVoter: boolean }[] };
  assert.ok(!nodes.some(({ address }) => address === witness.address));
  assert.equal(nodes.filter(({ isVoter }) => isVoter).length, 5);
});

test('remove-shard --no-copy drops the keys of that shard, and no others', async () => {
  const owners = await Promise.all(
    keys.map(async (key) => (await cluster.primaryOf(key).control.status()).copy?.shard),
  );
  // Without copying, the steps are 5 s apart, so this looks only at the first.
  const removing = new Command(['cluster', 'remove-shard', '3', '--no-copy', ...at(cluster.nodes[0])]);
  try {
    await eventually(async () => (await values()).includes(undefined));
    const lost = (await values()).flatMap((value, i) => (value === undefined ? [owners[i]] : []));
    assert.deepEqual([...new Set(lost)], [3]);
  } finally {
    removing.signal('SIGINT');
    await removing.ended;
  }
});
