/** Resizes one test cluster through `nuthatch/testing`, RESP and the `nuthatch cluster` command, with faults. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster, type TestCluster, type TestNode } from '#layers/testing';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { decode } from '../harness/frames.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';

const keys = Array.from({ length: 300 }, (_, i) => `key:${i}`);
let cluster: TestCluster;
let cache: Cache;

before(async () => {
  cluster = await startTestCluster({ shards: 2, replicas: 1, witnesses: 1, writeLeaseMs: 2000 });
  cache = createCache({ nodes: cluster.urls, deadline: '20s' });
  await Promise.all(keys.map((key) => cache.set(key, key)));
});

after(async () => {
  await cache?.close();
  await cluster?.stop();
});

const at = ({ address }: TestNode): string[] => ['--url', `redis://${address}`];
const values = () => Promise.all(keys.map((key) => cache.get(key)));
const shardIds = async () => (await cluster.nodes[4].control.status()).shards;

async function reply(command: string): Promise<string> {
  const connection = await RawConnection.open(Number(cluster.nodes[4].address.split(':')[1]));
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

test('remove-shard cancels add-shard', async () => {
  const adding = new Command(['cluster', 'add-shard', ...at(cluster.nodes[0])]);
  await adding.printed(/% {2}/);
  const removed = await nuthatch(['cluster', 'remove-shard', '3', '--json', ...at(cluster.nodes[1])]);
  assert.equal(removed.code, 0, removed.stderr);
  assert.deepEqual(JSON.parse(removed.stdout).spares.length, 2);
  const added = await adding.ended;
  assert.deepEqual([added.code, /was not added/.test(added.stderr)], [1, true], added.stderr);
  assert.deepEqual(await shardIds(), [1, 2]);
});

test('add-shard is interrupted, is run again, and outlives the primary that it talks to', async () => {
  const primary = cluster.primaryOf(keys[0]);
  const first = new Command(['cluster', 'add-shard', ...at(primary)]);
  await first.printed(/% {2}/);
  first.signal('SIGINT');
  const interrupted = await first.ended;
  assert.equal(interrupted.code, 130);
  assert.match(interrupted.stderr, /continues without this command/);

  const second = new Command(['cluster', 'add-shard', ...at(primary)]);
  await second.printed(/^Shard 3 is already being added/);
  await primary.kill();
  const { code, stdout, stderr } = await second.ended;
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /Shard 3 was added in .* The cluster now has 3 shards/);
  assert.deepEqual(await values(), keys);

  const forgotten = await nuthatch(['cluster', 'forget', primary.address, ...at(cluster.nodes[4])]);
  assert.equal(forgotten.code, 0, forgotten.stderr);
  const status = await nuthatch(['cluster', 'status', '--json', ...at(cluster.nodes[4])]);
  const { nodes } = JSON.parse(status.stdout) as { nodes: { address: string; isVoter: boolean }[] };
  assert.ok(!nodes.some(({ address }) => address === primary.address));
  assert.equal(nodes.filter(({ isVoter }) => isVoter).length, 5);
});

test('remove-shard --no-copy drops the keys of that shard, and no others', async () => {
  const owners = await Promise.all(
    keys.map(async (key) => (await cluster.primaryOf(key).control.status()).copy?.shard),
  );
  // Without copying, the steps are 5 s apart, so this looks only at the first.
  const removing = new Command(['cluster', 'remove-shard', '3', '--no-copy', ...at(cluster.nodes[4])]);
  try {
    await eventually(async () => (await values()).includes(undefined));
    const lost = (await values()).flatMap((value, i) => (value === undefined ? [owners[i]] : []));
    assert.deepEqual([...new Set(lost)], [3]);
  } finally {
    removing.signal('SIGINT');
    await removing.ended;
  }
});
