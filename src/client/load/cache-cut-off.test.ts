/**
 * Tests reads from a primary that is cut off. It still grants load leases and reports its state, but stores nothing.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { eventually, ManualTime } from '../../engines/connection/fake-server.testkit.js';
import { throwProblems } from '../../engines/errors/option-problems.js';
import { ClusterRouter } from '../../engines/routing/cluster/cluster-router.js';
import { array, FakeCluster, type FakeNode } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { nuthatchClusterKind } from '../../engines/routing/cluster/nuthatch-cluster.js';
import { fixedSource } from '../../engines/routing/engine-source.js';
import { Cache } from '../cache.js';
import { CacheCore } from '../cache-core.js';
import { timePasses, withCache, withCluster } from '../on-engines/cluster-stage.testkit.js';
import { type CacheBehavior, resolveBehavior } from '../options/cache-options.js';
import { RETENTION_MS } from './unstored-values.pure.js';

const CUT_OFF = '-CUTOFF this node may not write at present\r\n';
const DOWN = '-CLUSTERDOWN this node has lost its write lease\r\n';
/** How long ago the stale value on the fake node expired. */
const STALE_MS = 60_000;

interface Stage {
  readonly cache: Cache;
  readonly node: FakeNode;
  readonly time: ManualTime;
  /** The value in the database, and the number of queries for it. */
  readonly row: { value: unknown; asked: number };
  isCutOff: boolean;
  /** The time since which the node may have missed acknowledged writes. */
  cutOffMs: number;
  /** The stale value that the node holds, if any. */
  stale: string | undefined;
  read(): Promise<unknown>;
}

async function withCutOff(
  body: (stage: Stage) => Promise<void>,
  behavior: CacheBehavior = {},
): Promise<void> {
  const cluster = await FakeCluster.start(1);
  cluster.agree(cluster.first());
  const [node] = cluster.nodes;
  const time = new ManualTime();
  const problems: string[] = [];
  const resolved = resolveBehavior({ deadline: '10s', ...behavior }, problems);
  throwProblems(problems);
  const seeds = [{ port: node.port, time, random: new Random(1) }];
  const ofCluster = {
    kind: nuthatchClusterKind,
    seeds,
    reads: 'primary' as const,
    time,
    random: new Random(1),
  };
  const cache = new Cache(
    new CacheCore(
      resolved,
      (host, options) => fixedSource(new ClusterRouter({ ...options, ...ofCluster }, host)),
      time,
      1,
    ),
  );
  const row = { value: { at: 1 } as unknown, asked: 0 };
  const load = (): unknown => {
    row.asked++;
    return row.value;
  };
  const stage: Stage = {
    cache,
    node,
    time,
    row,
    isCutOff: true,
    cutOffMs: time.now() - 250,
    stale: undefined,
    read: () => cache.getOrLoad('k', load),
  };
  let tokens = 0;
  node.answer = ([command]) => {
    const more = stage.isCutOff ? [time.now() - stage.cutOffMs] : [];
    if (command === 'LEASE.GET') {
      const token = `token-${++tokens}`;
      return stage.stale === undefined
        ? array('load', token, 5_000, ...more)
        : array('refresh', stage.stale, STALE_MS, 0, token, ...more);
    }
    if (command === 'LEASE.FILL') return stage.isCutOff ? CUT_OFF : ':1\r\n';
    return stage.isCutOff && command !== 'LEASE.FAIL' ? DOWN : ':1\r\n';
  };
  try {
    let isReady = false;
    cache.ready().then(() => {
      isReady = true;
    });
    await timePasses(time, () => isReady, 'the cache is ready');
    await body(stage);
  } finally {
    cache.close();
    await cluster.stop();
  }
}

const asked = ({ node }: Stage, command: string): number =>
  node.asked.filter((words) => words.startsWith(`${command} `)).length;

test('the loader runs once per second, however many reads there are', async () => {
  await withCutOff(
    async (stage) => {
      const { cache, row, time, read } = stage;
      for (let i = 0; i < 10; i++) assert.deepEqual(await read(), { at: 1 });
      assert.equal(row.asked, 1);
      assert.equal(cache.stats().keptHits, 9);
      assert.equal(asked(stage, 'LEASE.GET'), 10, 'the node is asked each time');
      assert.equal(cache.stats().near?.entries, 0, 'the value is not in the near cache');
      row.value = { at: 2 };
      time.advance(RETENTION_MS - 1);
      assert.deepEqual(await read(), { at: 1 });
      time.advance(1);
      assert.deepEqual(await read(), { at: 2 });
      assert.equal(row.asked, 2);
      await eventually(() => asked(stage, 'LEASE.FAIL') >= 10, 'unused load leases are released');
    },
    { near: { maxBytes: '1mb' } },
  );
});

test('readers do not share one value object', async () => {
  await withCutOff(async ({ read, row }) => {
    await read();
    const value = (await read()) as { at: number };
    value.at = 7;
    assert.deepEqual(await read(), { at: 1 });
    assert.equal(row.asked, 1);
  });
});

test('once the node accepts fills again, unstored values are no longer served', async () => {
  await withCutOff(async (stage) => {
    const { cache, row, read } = stage;
    await read();
    stage.isCutOff = false;
    row.value = { at: 2 };
    assert.deepEqual(await read(), { at: 2 });
    assert.equal(cache.stats().keptHits, 0);
    await eventually(() => cache.stats().fills === 1, 'it is stored');
  });
});

test("an unstored value is loaded again if it may be older than the node's data", async () => {
  await withCutOff(async (stage) => {
    const { time, row, read } = stage;
    await read();
    row.value = { at: 2 };
    time.advance(100);
    assert.deepEqual(await read(), { at: 1 });
    stage.cutOffMs = time.now() - 99;
    assert.deepEqual(await read(), { at: 2 });
  });
});

test('a value is not reused after a miss at a replica, whose primary may have acknowledged a delete', async () => {
  for (const miss of [array('miss', 250), array('stale', '"old"', STALE_MS, 0, 0, 250)]) {
    await withCluster((stage) =>
      withCache(stage, {}, async (cache) => {
        stage.p.answer = () => DOWN;
        stage.r.answer = () => miss;
        for (const row of [1, 2, 3]) assert.equal(await cache.getOrLoad('k', () => row), row);
        assert.equal(stage.r.asked.length, 3);
      }),
    );
  }
});

test('an unstored value is discarded when this process changes or invalidates its key', async () => {
  const changes: readonly ((cache: Cache) => Promise<unknown>)[] = [
    (cache) => cache.delete('k'),
    (cache) => cache.expire('k'),
    (cache) => cache.deleteByPrefix('k'),
    (cache) => cache.set('k', 0),
    (cache) => cache.writeThrough('k', () => 0),
  ];
  for (const change of changes) {
    await withCutOff(
      async ({ cache, row, time, read }) => {
        await read();
        assert.deepEqual(await read(), { at: 1 });
        row.value = { at: 2 };
        let isOver = false;
        const ended = change(cache).then(
          () => assert.fail('it cannot be acknowledged'),
          () => {
            isOver = true;
          },
        );
        const behind = read();
        await eventually(() => {
          if (!isOver) time.advance(25);
          return isOver;
        }, 'nobody acknowledges it');
        await ended;
        assert.deepEqual(
          await behind,
          { at: 2 },
          'a read that was started during the change sees the new value',
        );
        row.value = { at: 3 };
        assert.deepEqual(await read(), { at: 3 }, 'so does a later read');
      },
      { invalidationDeadline: '100ms' },
    );
  }
});

test('a stale value is served while it is refreshed, and later reads receive the unstored new value', async () => {
  await withCutOff(
    async (stage) => {
      const { row, read } = stage;
      stage.stale = '{"at":0}';
      assert.deepEqual(await read(), { at: 0 });
      await eventually(() => asked(stage, 'LEASE.FILL') === 1, 'the value is refreshed in the background');
      for (let i = 0; i < 5; i++) assert.deepEqual(await read(), { at: 1 });
      assert.equal(row.asked, 1);
    },
    { staleWhileRevalidate: '5m' },
  );
});

test('a `notFound` result is remembered like any other unstored value', async () => {
  await withCutOff(async ({ cache }) => {
    let loads = 0;
    const read = (): Promise<unknown> =>
      cache.getOrLoad('none', (context) => {
        loads++;
        return context.notFound();
      });
    assert.equal(await read(), undefined);
    assert.equal(await read(), undefined);
    assert.equal(loads, 1);
  });
});
