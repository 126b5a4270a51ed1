import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { eventually, ManualTime } from '../../engines/connection/fake-server.testkit.js';
import { returnAnswer } from '../../engines/drivers/engine.js';
import { recordingListener } from '../../engines/drivers/recording-listener.testkit.js';
import { ClientError } from '../../engines/errors/errors.js';
import { ClusterRouter } from '../../engines/routing/cluster/cluster-router.js';
import { array, FakeCluster, type FakeNode } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { Discovery } from '../../engines/routing/discovery.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import type { Cache } from '../cache.js';
import { createCache } from '../create-cache.js';

/** Deadlines that are long enough on a busy machine. */
const PATIENT = { deadline: '10s', invalidationDeadline: '60s' } as const;
const HIT = array('hit', '"v"', 1_000, 0);
const urlOf = ({ port }: FakeNode): string => `redis://127.0.0.1:${port}`;

/** Runs `body` with a cache over two fake nodes of a cluster. The nodes listed in `standalone` are not part of it. */
async function withCache(
  standalone: readonly number[],
  open: (nodes: readonly FakeNode[]) => Cache,
  body: (cache: Cache, nodes: readonly FakeNode[], cluster: FakeCluster) => Promise<void>,
): Promise<void> {
  const cluster = await FakeCluster.start(2);
  const { nodes } = cluster;
  cluster.agree(cluster.first());
  for (const place of standalone) {
    nodes[place].mode = 'standalone';
    nodes[place].topology = undefined;
  }
  for (const node of nodes) node.answer = () => HIT;
  const cache = open(nodes);
  try {
    await body(cache, nodes, cluster);
  } finally {
    cache.close();
    await cluster.stop();
  }
}

/** Returns the error that the cache gives for a read, if any. */
async function problemOf(cache: Cache): Promise<ClientError | undefined> {
  try {
    await cache.peek('k');
    return undefined;
  } catch (error) {
    assert.ok(error instanceof ClientError);
    return error;
  }
}

test('the client finds the whole cluster from any node, and from a list that contains a dead node', async () => {
  const dead = 'redis://127.0.0.1:1';
  for (const open of [
    ([, r]: readonly FakeNode[]) => createCache({ url: urlOf(r), ...PATIENT }),
    (nodes: readonly FakeNode[]) => createCache({ nodes: nodes.map(urlOf), ...PATIENT }),
    ([, r]: readonly FakeNode[]) => createCache({ nodes: [urlOf(r), dead], ...PATIENT }),
  ]) {
    await withCache([], open, async (cache, [p, r]) => {
      await cache.ready();
      assert.equal(await cache.get('k'), 'v');
      assert.deepEqual([p.asked, r.asked], [['LEASE.GET k NOLEASE'], []]);
      assert.equal(cache.stats().cluster?.clusterId, 'fake');
      assert.equal((await cache.explain('k')).place?.primary, `127.0.0.1:${p.port}`);
    });
  }
});

test('the first reads of a process wait until the kind of the servers is known', async () => {
  const cluster = await FakeCluster.start(2);
  cluster.agree(cluster.first());
  for (const node of cluster.nodes) node.answer = () => HIT;
  const time = new ManualTime();
  const options = { serializer: jsonSerializer, leaseMs: 5_000 };
  const random = new Random(1);
  const server = { port: cluster.nodes[0].port, time, random };
  const discovery = new Discovery(
    { ...options, servers: [server], reads: 'primary', time, random },
    recordingListener([]),
  );
  try {
    let value: unknown;
    const read = discovery.engine.read('k', 'lease', 200, returnAnswer).then((answer) => {
      value = answer.value;
    });
    // Far less time passes than the read may wait.
    time.advance(1);
    await eventually(() => {
      time.advance(0);
      return value !== undefined;
    }, 'the read is answered');
    await read;
    assert.equal(value, 'v');
    assert.ok(discovery.engine instanceof ClusterRouter, 'later calls go straight to the router');
  } finally {
    discovery.close();
    await cluster.stop();
  }
});

test('standalone nodes form a ring, for which stats() and explain() report no cluster', async () => {
  await withCache(
    [0, 1],
    (nodes) => createCache({ nodes: nodes.map(urlOf), ...PATIENT }),
    async (cache, [p, r]) => {
      for (let i = 0; p.asked.length === 0 || r.asked.length === 0; i++) await cache.get(`k:${i}`);
      for (let i = 0; i < 20; i++) assert.equal(await cache.get(`k:${i}`), 'v');
      assert.equal(cache.stats().cluster, undefined);
      assert.equal((await cache.explain('k')).place, undefined);
    },
  );
});

test('an unreachable node is reported once, by its address, however often the client tries to connect', async () => {
  for (const standalone of [[], [0, 1]]) {
    await withCache(
      standalone,
      (nodes) => createCache({ nodes: nodes.map(urlOf), reads: 'any', ...PATIENT }),
      async (cache, nodes) => {
        const told: string[] = [];
        cache.on('reachable', ({ node, problem }) => told.push(`${node} ${problem !== undefined}`));
        for (let i = 0; nodes.some(({ asked }) => asked.length === 0); i++) await cache.get(`k:${i}`);
        for (const node of nodes) {
          await node.stop();
          await eventually(() => told.at(-1) === `127.0.0.1:${node.port} true`, 'it is told');
          // The client makes several attempts to reconnect in this time.
          await new Promise((resolve) => setTimeout(resolve, 300));
        }
        assert.deepEqual(
          told,
          nodes.map(({ port }) => `127.0.0.1:${port} true`),
        );
      },
    );
  }
});

test('standalone and cluster nodes in one list are refused, whichever answers first', async () => {
  for (const standalone of [0, 1]) {
    await withCache(
      [standalone],
      (nodes) => createCache({ nodes: nodes.map(urlOf), ...PATIENT }),
      async (cache, nodes) => {
        let problem: ClientError | undefined;
        cache.on('reachable', (event) => {
          if (event.problem !== undefined) problem = event.problem as ClientError;
        });
        await eventually(() => problem?.code === 'UNSUPPORTED_SERVER', 'it is told');
        const of = `Nuthatch cluster (127.0.0.1:${nodes[1 - standalone].port}) with other servers (127.0.0.1:${nodes[standalone].port})`;
        assert.ok(problem?.message.includes(of), problem?.message);
        assert.equal((await problemOf(cache))?.code, 'UNSUPPORTED_SERVER');
        await assert.rejects(cache.ready(), /List either nodes of one cluster or standalone servers/);
        // Reads still work, by running the loader.
        assert.equal(await cache.getOrLoad('k', () => 'loaded'), 'loaded');
      },
    );
  }
});

test('nodes of two clusters in one list are refused, even if one cluster is created later', async () => {
  for (const isLate of [false, true]) {
    await withCache(
      [],
      (nodes) => {
        nodes[1].topology = undefined;
        return createCache({ nodes: nodes.map(urlOf), ...PATIENT, invalidationDeadline: '50ms' });
      },
      async (cache, nodes, cluster) => {
        const problems: ClientError[] = [];
        cache.on('reachable', (event) => {
          if (event.problem !== undefined) problems.push(event.problem as ClientError);
        });
        if (isLate) {
          await cache.ready();
          assert.equal(await cache.get('k'), 'v');
        }
        nodes[1].topology = cluster.first('other');
        await eventually(() => problems.some(({ message }) => /several/.test(message)), 'it is told');
        const problem = await problemOf(cache);
        assert.equal(problem?.code, 'UNSUPPORTED_SERVER');
        for (const part of [`fake (127.0.0.1:${nodes[0].port})`, `other (127.0.0.1:${nodes[1].port})`])
          assert.ok(problem.message.includes(part), problem.message);
        const deleted = assert.rejects(cache.delete('k'), { code: 'INVALIDATION_PENDING' });
        await eventually(() => cache.stats().pendingInvalidations === 1, 'nobody is asked to delete');
        await assert.rejects(cache.ready(), /List nodes of one cluster only/);
        assert.equal(await cache.getOrLoad('k', () => 'loaded'), 'loaded');
        await deleted;
        // The connection stays open, as it does when a name leads to the right address again.
        for (const node of nodes) node.answer = ([command]) => (command === 'UNLINK' ? ':1\r\n' : HIT);
        nodes[1].topology = nodes[0].topology;
        await eventually(() => cache.stats().pendingInvalidations === 0, 'the cluster is used again');
      },
    );
  }
});

test('a delete that is made before the cluster is known stays pending, and is sent when it is', async () => {
  await withCache(
    [],
    (nodes) => {
      for (const node of nodes) node.topology = undefined;
      return createCache({ nodes: nodes.map(urlOf), ...PATIENT });
    },
    async (cache, nodes, cluster) => {
      const deleted = cache.delete('k');
      await eventually(() => cache.stats().pendingInvalidations === 1, 'it is pending');
      nodes[0].answer = (words) => (words[0] === 'UNLINK' ? ':1\r\n' : HIT);
      cluster.agree(cluster.first());
      await deleted;
      assert.ok(nodes[0].asked.includes('UNLINK k'));
      assert.equal(cache.stats().pendingInvalidations, 0);
    },
  );
});
