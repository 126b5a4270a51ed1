import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { createCache } from '../client/index.js';
import { startTestCluster } from './index.js';
import { type TestCluster, TestNode } from './test-cluster.js';

/** On a busy machine a reply may take longer than a cache waits; then the value counts as missing. */
const patientCache = (address: string) => createCache({ url: `redis://${address}`, deadline: '10s' });

test('after a kill a replica takes over with all data, and the killed primary returns as a replica', async () => {
  const cluster = await startTestCluster({ shards: 1, replicas: 1 });
  try {
    assert.equal(cluster.nodes.length, 3, 'two nodes with data, and a witness');
    const first = cluster.primaryOf('k');
    const before = patientCache(first.address);
    await before.set('k', 1);
    // Confirmed by the replica, as every delete is, and so are the writes before it.
    await before.delete('other');
    await before.close();

    await first.kill();
    assert.throws(() => first.control, /is not running/);
    await cluster.writable('k');
    await cluster.ready();
    const second = cluster.primaryOf('k');
    assert.notEqual(second, first);
    const after = patientCache(second.address);
    assert.equal(await after.get('k'), 1);

    await first.start();
    await cluster.ready();
    assert.equal(cluster.primaryOf('k'), second);
    // At the end the second hands over to the first, which has a full copy again.
    await after.close();
    const [host, port] = second.address.split(':');
    const ordinary = connect(Number(port), host);
    await once(ordinary, 'connect');
    const ended = second.end();
    await cluster.writable('k');
    assert.equal(cluster.primaryOf('k'), first);
    ordinary.write('GET k\r\n');
    const [reply] = await once(ordinary, 'data');
    assert.match(String(reply), new RegExp(`^-MOVED \\d+ ${first.address}`), 'it learns the new primary');
    ordinary.destroy();
    await ended;
    const last = patientCache(first.address);
    assert.equal(await last.get('k'), 1);
    await last.close();
  } finally {
    await cluster.stop();
  }
});

test('nodes that shut down one after the other and return lose nothing', async () => {
  const cluster = await startTestCluster({ shards: 1, replicas: 1 });
  try {
    const isKept = await isKeptWhile(cluster, async (primary, replica) => {
      for (const node of [replica, primary, replica]) {
        await node.end();
        await node.start();
        await cluster.ready();
      }
    });
    assert.ok(isKept);
  } finally {
    await cluster.stop();
  }
});

test('a primary that shuts down together with its replica waits 2 s for it, and logs if that was in vain', async () => {
  const warnings: string[] = [];
  const ignore = (): void => {};
  const log = { debug: ignore, info: ignore, warn: (line: string) => warnings.push(line), error: ignore };
  const cluster = await startTestCluster({ shards: 1, replicas: 1, node: { log } });
  try {
    for (const isPrimaryFirst of [false, true]) {
      let waitedMs = 0;
      warnings.length = 0;
      const isKept = await isKeptWhile(cluster, async (primary, replica) => {
        const startMs = performance.now();
        const restarts = (isPrimaryFirst ? [primary, replica] : [replica, primary]).map(async (node) => {
          await node.end();
          if (node === primary) waitedMs = performance.now() - startMs;
          await node.start();
        });
        await Promise.all(restarts);
      });
      // Whether the replica is back in time depends on how fast this machine starts a thread.
      if (isKept) continue;
      assert.ok(waitedMs >= 2_000, `the primary waited only ${waitedMs} ms`);
      assert.match(warnings.join('\n'), /was not handed over/);
    }
  } finally {
    await cluster.stop();
  }
});

/** Returns true if a value survives while `restart` stops and starts the nodes of its shard. */
async function isKeptWhile(
  cluster: TestCluster,
  restart: (primary: TestNode, replica: TestNode) => Promise<void>,
): Promise<boolean> {
  await cluster.ready();
  const before = patientCache(cluster.primaryOf('k').address);
  await before.set('k', 'v');
  // Confirmed by the replica, as every delete is, and so are the writes before it.
  await before.delete('other');
  await before.close();
  const primary = cluster.primaryOf('k');
  const replica = cluster.nodes.find((node) => node !== primary && !node.isWitness);
  assert.ok(replica !== undefined);
  await restart(primary, replica);
  await cluster.writable('k');
  await cluster.ready();
  const after = patientCache(cluster.primaryOf('k').address);
  try {
    return (await after.get('k')) === 'v';
  } finally {
    await after.close();
  }
}

test('an impossible cluster is refused before any node is started', async () => {
  const wrong = { shard: 1, shards: 0, replicas: -1, witnesses: 1.5, writeLeaseMs: 499 };
  await assert.rejects(startTestCluster(wrong), ({ problems }: { problems: string[] }) => {
    assert.deepEqual(problems, [
      'shard is not an option of a test cluster. The options are shards, replicas, witnesses, maxMemoryBytes, writeLeaseMs, node.',
      'shards must be an integer from 1 to 64, but is 0.',
      'replicas must be an integer from 0 to 64, but is -1.',
      'witnesses must be an integer from 0 to 64, but is 1.5.',
      'writeLeaseMs must be an integer from 500 to 5000, but is 499.',
    ]);
    return true;
  });
  await assert.rejects(startTestCluster({ shards: 33 }), /need 66 nodes.* at most 64/);
});

test('simultaneous requests for a cluster of the same nodes create one cluster', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'nuthatch-'));
  const nodes: TestNode[] = [];
  try {
    for (let i = 0; i < 3; i++) {
      const node = new TestNode({}, join(folder, `${i}`), false, nodes);
      await node.start();
      nodes.push(node);
    }
    const addresses = nodes.map(({ address }) => address);
    const begin = ({ control }: TestNode, at: number) =>
      control.begin({
        shards: 1,
        replicas: 2,
        addresses: [...addresses.slice(at), ...addresses.slice(0, at)],
      });
    const refusals = (await Promise.all(nodes.map(begin))).filter((one) => one !== undefined);
    assert.equal(refusals.length, 2);
    for (const refusal of refusals)
      assert.match(refusal, /only 127\.0\.0\.1:\d+ can create a cluster of these nodes/);
  } finally {
    await Promise.all(nodes.map((node) => node.kill()));
    await rm(folder, { recursive: true, force: true });
  }
});
