/** Counts what single calls create and send. The calls run one at a time, so that each pays for its own socket writes. */
import { createHook } from 'node:async_hooks';
import { createRequire } from 'node:module';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { GCProfiler, getHeapStatistics } from 'node:v8';
import type { Cache } from 'nuthatch';
import { ask } from '#test/harness/node-info.js';
import { answerAsChild } from '../processes.js';
import { sum } from '../statistics.js';
import { product } from '../web/database.js';

export interface Question {
  readonly checkout: string;
  readonly port: number;
  readonly warmUpRounds: number;
}

/** The averages for one call. */
export interface Counts {
  readonly promises: number;
  readonly timers: number;
  readonly writes: number;
  readonly scripts: number;
  readonly bytes: number;
}

export type Answer = Record<CallName, Counts>;
export type CallName = keyof typeof calls;

/** On Valkey, the client remembers that it has deleted this many keys, as it would if each were read again at once. */
const KEYS = 400;
const value = product(1, 1, 1);
const load = async () => value;

/** Each round makes these calls in this order, for all keys. */
const calls = {
  delete: (cache: Cache, id: number) => cache.delete(`product:${id}`),
  reload: (cache: Cache, id: number) => cache.getOrLoad(`product:${id}`, load, { ttl: '1h' }),
  deleteByTag: (cache: Cache, id: number) => cache.deleteByTag(`row:${id}`),
  'reload of a composed value': (cache: Cache, id: number) =>
    cache.getOrLoad(`page:${id}`, () => cache.getOrLoad(`row:${id}`, load, { tags: [`row:${id}`] })),
};

answerAsChild<Question, Answer>(import.meta.url, async ({ checkout, port, warmUpRounds }) => {
  const { createCache } = createRequire(join(checkout, 'package.json'))(
    'nuthatch',
  ) as typeof import('nuthatch');
  const answer: Partial<Answer> = {};
  const names = Object.keys(calls) as CallName[];
  for (const pair of [names.slice(0, 2), names.slice(2)]) {
    await using cache = createCache({ url: `redis://127.0.0.1:${port}`, ttl: '1h', deadline: '10s' });
    await cache.ready();
    const measureEach = async <T>(measure: (run: () => Promise<void>) => Promise<T>): Promise<T[]> => {
      const results: T[] = [];
      for (const name of pair)
        results.push(
          await measure(async () => {
            for (let id = 0; id < KEYS; id++) await calls[name](cache, id);
            await cache.settled();
          }),
        );
      return results;
    };
    for (let round = 0; round < warmUpRounds; round++) await measureEach((run) => run());
    const [bytes, scripts] = [await measureEach(bytesOf), await measureEach((run) => scriptsOf(run, port))];
    for (const [at, events] of (await measureEach(eventsOf)).entries())
      answer[pair[at]] = { ...events, bytes: bytes[at], scripts: scripts[at] };
  }
  return answer as Answer;
});

/** The promises include those of the caller's `await`, and of the loader. */
async function eventsOf(run: () => Promise<void>): Promise<Omit<Counts, 'bytes' | 'scripts'>> {
  const counts: Record<string, number> = { PROMISE: 0, Timeout: 0, writes: 0 };
  const hook = createHook({ init: (_id, type) => void counts[type]++ }).enable();
  const { write } = Socket.prototype;
  Socket.prototype.write = function (this: Socket, ...given: unknown[]): boolean {
    counts.writes++;
    return Reflect.apply(write, this, given);
  };
  await run();
  hook.disable();
  Socket.prototype.write = write;
  return { promises: counts.PROMISE / KEYS, timers: counts.Timeout / KEYS, writes: counts.writes / KEYS };
}

async function bytesOf(run: () => Promise<void>): Promise<number> {
  const profiler = new GCProfiler();
  profiler.start();
  const before = getHeapStatistics().used_heap_size;
  await run();
  const grown = getHeapStatistics().used_heap_size - before;
  const freed = profiler
    .stop()
    .statistics.map((gc) => gc.beforeGC.heapStatistics.usedHeapSize - gc.afterGC.heapStatistics.usedHeapSize);
  return (grown + sum(freed)) / KEYS;
}

async function scriptsOf(run: () => Promise<void>, port: number): Promise<number> {
  const total = async (): Promise<number> => {
    const info = String(await ask(port, 'INFO', 'commandstats'));
    return sum([...info.matchAll(/^cmdstat_eval(?:sha)?:calls=(\d+)/gm)].map(([, count]) => Number(count)));
  };
  const before = await total();
  await run();
  return ((await total()) - before) / KEYS;
}
