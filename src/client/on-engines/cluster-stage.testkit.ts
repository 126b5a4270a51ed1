/** Sets up a cluster router that is connected to a fake cluster with one shard. */

import assert from 'node:assert/strict';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import { Random } from '../../base/index.js';
import { ALL_VALUES } from '../../engines/changes/interest.testkit.js';
import { ManualTime } from '../../engines/connection/fake-server.testkit.js';
import type { Answer } from '../../engines/drivers/answer.js';
import { type ReadMode, returnAnswer } from '../../engines/drivers/engine.js';
import { PendingTags } from '../../engines/drivers/pending-tags.pure.js';
import { recordingListener } from '../../engines/drivers/recording-listener.testkit.js';
import type { ClientError } from '../../engines/errors/errors.js';
import { ClusterRouter } from '../../engines/routing/cluster/cluster-router.js';
import type { ReadsFrom } from '../../engines/routing/cluster/cluster-routes.pure.js';
import { FakeCluster, type FakeNode } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { nuthatchClusterKind } from '../../engines/routing/cluster/nuthatch-cluster.js';
import { fixedSource } from '../../engines/routing/engine-source.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import type { Topology } from '../../topology/index.js';
import { Cache } from '../cache.js';
import { CacheCore } from '../cache-core.js';
import { type CacheBehavior, resolveBehavior } from '../options/cache-options.js';

export const KEY = 'k';

export interface Stage {
  readonly engine: ClusterRouter;
  readonly cluster: FakeCluster;
  /** `p` is the primary, and `r` is its replica. */
  readonly p: FakeNode;
  readonly r: FakeNode;
  readonly time: ManualTime;
  readonly pendingTags: PendingTags;
  readonly told: string[];
  readonly sinceMs: number[];
  read(mode?: ReadMode): Promise<Answer>;
  /** Advances time until the condition holds. */
  passes(until: () => boolean, what: string): Promise<void>;
}

/**
 * How much faster than real time the test's clock may run. If it ran faster, all deadlines would pass while a busy machine
 * delays the replies.
 */
const SPEED = 5;
const MAX_WAIT_MS = 30_000;

/** Advances time, a little in each turn of the loop, until the condition holds. */
export async function timePasses(time: ManualTime, until: () => boolean, what: string): Promise<void> {
  const startMs = performance.now();
  for (let passedMs = 0; !until(); ) {
    const elapsedMs = performance.now() - startMs;
    assert.ok(elapsedMs < MAX_WAIT_MS, `it did not happen: ${what}`);
    if (passedMs > elapsedMs * SPEED) {
      await sleep(1);
    } else {
      passedMs++;
      time.advance(1);
      await turn();
    }
  }
}

export interface StageOptions {
  readonly reads?: ReadsFrom;
  readonly tracks?: boolean;
  /** Returns the first topology. By default, `p` is the primary of the only shard. */
  readonly first?: (cluster: FakeCluster) => Topology;
}

/** Runs `body` with a primary and a replica, both of which answer every read with a miss. */
export async function withCluster(
  body: (stage: Stage) => Promise<void>,
  { reads = 'primary', tracks = false, first = (cluster) => cluster.first() }: StageOptions = {},
): Promise<void> {
  const cluster = await FakeCluster.start(2);
  const time = new ManualTime();
  const told: string[] = [];
  const sinceMs: number[] = [];
  cluster.agree(first(cluster));
  const pendingTags = new PendingTags();
  const options = {
    serializer: jsonSerializer,
    leaseMs: 5_000,
    near: tracks ? ALL_VALUES : undefined,
    pendingTags,
  };
  const seeds = cluster.nodes.map(({ port }) => ({ port, time, random: new Random(1) }));
  const engine = new ClusterRouter(
    { ...options, kind: nuthatchClusterKind, seeds, reads, time, random: new Random(1) },
    recordingListener(told, sinceMs),
  );
  const passes: Stage['passes'] = (until, what) => timePasses(time, until, what);
  try {
    let isReady = false;
    const ready = engine.ready().then(() => {
      isReady = true;
    });
    await passes(() => isReady, 'the engine is ready');
    await ready;
    const read = (mode: ReadMode = 'lease'): Promise<Answer> => engine.read(KEY, mode, 200, returnAnswer);
    const [p, r] = cluster.nodes;
    await body({ engine, cluster, p, r, time, pendingTags, told, sinceMs, read, passes });
  } finally {
    engine.close();
    await cluster.stop();
  }
}

/** Runs `body` with a whole cache, whose deadline is too long to matter. */
export async function withCache(
  stage: Stage,
  behavior: CacheBehavior,
  body: (cache: Cache) => Promise<void>,
): Promise<void> {
  const { time, p } = stage;
  const random = new Random(1);
  const router = {
    kind: nuthatchClusterKind,
    seeds: [{ port: p.port, time }],
    reads: 'primary',
    time,
    random,
  } as const;
  const core = new CacheCore(
    resolveBehavior({ deadline: '10s', ...behavior }, []),
    (listener, options) => fixedSource(new ClusterRouter({ ...options, ...router }, listener)),
    time,
    1,
  );
  const cache = new Cache(core);
  try {
    await lateOutcome(stage, cache.ready());
    await body(cache);
  } finally {
    await lateOutcome(stage, cache.close());
  }
}

export interface Outcome<T> {
  readonly value?: T;
  readonly error?: ClientError;
}

/** The outcome of a promise that settles while time stands still. */
export function outcome<T>(promise: Promise<T>): Promise<Outcome<T>> {
  return promise.then(
    (value) => ({ value }),
    (error: ClientError) => ({ error }),
  );
}

/** The outcome of a promise that settles while time passes. */
export async function lateOutcome<T>(
  { passes }: Pick<Stage, 'passes'>,
  promise: Promise<T>,
): Promise<Outcome<T>> {
  let settled: Outcome<T> | undefined;
  void outcome(promise).then((end) => {
    settled = end;
  });
  await passes(() => settled !== undefined, 'a call is settled');
  return settled!;
}
