/**
 * Runs random concurrent requests, invalidations and evictions against the Next.js handlers of two instances. No request
 * may receive data that an invalidation had replaced before the request began.
 *
 * Each tag has a version in a database. A function returns the version of its tag, and a page contains the results of two
 * functions. As in Next.js, a call joins a call of the same function that is in flight on its instance.
 */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { test } from 'vitest';
import { openHandler } from '#src/adapters/next/create-cache-handler.js';
import { cachedCall, requestPage, revalidate, type Served } from '#src/adapters/next/next-world.testkit.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { Seeded } from '../harness/seeded.js';
import { skipFor } from '../harness/skip.js';
import { countConfirmedHits, withWorkingSet } from './confirmed-hits.js';
import type { ModelEngine } from './engines.js';

const TAGS = ['a', '_N_T_/b', '_N_T_/c'];
const EVICTED = ['clock', ...TAGS.map((tag) => `tag:${tag}`), 'tag:_any_path_', 'stale:a', 'use:a'];
const WORKERS = 6;
const STEPS = 150;

/** MODEL_RUNS sets the number of runs, and MODEL_SEED the first seed. */
export function testNextModel(
  name: string,
  start: () => Promise<ModelEngine>,
  runs: number,
  skip: string | false = false,
): void {
  test(`${name}: the Next.js handlers never serve what was invalidated`, skipFor(skip), async (t) => {
    const engine = await start();
    t.onTestFinished(() => engine.stop());
    const firstSeed = Number(process.env['MODEL_SEED'] ?? 1);
    const hits = await withWorkingSet(engine, async () => {
      for (let run = 0; run < Number(process.env['MODEL_RUNS'] ?? runs); run++)
        await checkHandlers(engine, firstSeed + run);
    });
    console.log(`${hits} confirmed hits`);
  });
}

async function checkHandlers(engine: ModelEngine, seed: number): Promise<void> {
  await engine.reset();
  const random = new Seeded(seed);
  const pick = <T>(items: readonly T[]): T => items[random.uint32() % items.length];
  const pause = (): Promise<unknown> => pick([nextTurn, nextTurn, () => sleep(1), () => sleep(3)])();
  const instances = [0, 1].map((index) => ({
    handler: openHandler({ ...engine.storage(index, false).options, deadline: '10s' }),
    calls: new Map<string, Promise<Served>>(),
  }));
  const written = new Map(TAGS.map((tag) => [tag, 0]));
  /** The latest version whose invalidation has been acknowledged, of any kind and without a stale period. */
  const [outdated, expired] = [new Map(written), new Map(written)];
  const seen = { fresh: 0, stale: 0, rendered: 0 };

  const call = ({ handler, calls }: (typeof instances)[0], tag: string): Promise<Served> => {
    const query = async (): Promise<string> => {
      const version = written.get(tag);
      await pause();
      return String(version);
    };
    const running =
      calls.get(tag) ??
      cachedCall(handler, tag, [tag], query, { replacesStale: true }).finally(() => calls.delete(tag));
    calls.set(tag, running);
    return running;
  };

  const request = async (): Promise<void> => {
    const [instance, tags] = [pick(instances), [pick(TAGS), pick(TAGS)]];
    const before = { fresh: new Map(outdated), stale: new Map(expired) };
    const { text, source } = await requestPage(
      instance.handler,
      tags.join(),
      tags,
      async () => {
        const first = await call(instance, tags[0]);
        await pause();
        return `${first.text} ${(await call(instance, tags[1])).text}`;
      },
      { replacesStale: pick([false, true]) },
    );
    seen[source]++;
    // Next.js itself gives the result of a call in flight to a later request, so only cached pages are checked.
    if (source === 'rendered') return;
    for (const [i, version] of text.split(' ').map(Number).entries()) {
      const least = before[source].get(tags[i]) as number;
      assert.ok(
        version >= least,
        `seed ${seed}: a ${source} page has version ${version} of ${tags[i]}, not ${least}`,
      );
    }
  };

  const change = async (): Promise<void> => {
    const [tag, expire] = [pick(TAGS), pick([undefined, undefined, 3_600])];
    const version = (written.get(tag) as number) + 1;
    written.set(tag, version);
    await revalidate(pick(instances).handler, tag, expire);
    for (const acknowledged of expire === undefined ? [outdated, expired] : [outdated])
      acknowledged.set(tag, Math.max(version, acknowledged.get(tag) as number));
  };

  const evict = (): Promise<unknown> => pick(instances).handler.cache.delete(`next1:${pick(EVICTED)}`);

  try {
    for (const { handler } of instances)
      await eventually(() => succeeds(handler.cache.ready()), 'the cache is ready');
    const work = async (): Promise<void> => {
      for (let step = 0; step < STEPS; step++) {
        const drawn = random.uint32() % 100;
        await (drawn < 6 ? change() : drawn < 8 ? evict() : request());
        if (drawn % 2 === 0) await pause();
      }
    };
    await Promise.all(Array.from({ length: WORKERS }, work));
    assert.ok(seen.fresh > seen.rendered / 4, `too few pages were cached: ${JSON.stringify(seen)}`);
  } finally {
    await Promise.all(instances.map(({ handler }) => handler.cache.close()));
    for (const { handler } of instances) countConfirmedHits(engine, handler.cache);
  }
}
