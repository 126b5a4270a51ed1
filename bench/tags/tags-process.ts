/** The process whose cache is measured. */
import { type Cache, createCache } from '#layers/client';
import { cpuMs } from '../proc.js';
import { answerAsChild } from '../processes.js';
import type { TagsBenchOptions } from './main.js';

export const kinds = ['no tags', 'a common tag', 'a tag each'] as const;
type Kind = (typeof kinds)[number];

export const BULK_TAGS = 1_000;

export const sides = ['client', 'server'] as const;
/** The CPU time of one call, in µs. */
type Turn = Readonly<Record<(typeof sides)[number], number>>;

export interface Question extends TagsBenchOptions {
  readonly port: number;
  readonly serverPids: readonly number[];
}

export interface Answer {
  readonly reads: readonly { readonly atOnce: number; readonly turns: Record<Kind, Turn[]> }[];
  readonly deleteMs: readonly number[];
  /** The CPU time for each tag, when BULK_TAGS unused tags are deleted together. */
  readonly bulk: readonly Turn[];
}

const KEYS = Array.from({ length: 1_000 }, (_, i) => `k${i}`);
const VALUE = 'x'.repeat(62);
const AT_ONCE = 64;
const DELETES = 9;
const BULKS_PER_ROUND = 10;

const tagsOf: Record<Kind, (key: string) => string[]> = {
  'no tags': () => [],
  'a common tag': () => ['common'],
  'a tag each': (key) => [`of ${key}`],
};

answerAsChild(import.meta.url, async (question: Question): Promise<Answer> => {
  const cache = createCache({
    url: `redis://127.0.0.1:${question.port}`,
    ...{ prefix: 'bench:', ttl: '1h', deadline: '10s', near: false, earlyRefresh: false },
  });
  const reads = [await measureReads(cache, question, 1), await measureReads(cache, question, AT_ONCE)];
  const deleteMs = await measureDeletes(cache, question.entries);
  const bulk = await measureBulkDeletes(cache, question);
  await cache.close();
  return { reads, deleteMs, bulk };
});

async function measureReads(
  cache: Cache,
  { serverPids, rounds, ms }: Question,
  atOnce: number,
): Promise<Answer['reads'][number]> {
  const turns: Record<Kind, Turn[]> = { 'no tags': [], 'a common tag': [], 'a tag each': [] };
  const parts = kinds.map((kind) => ({ kind, part: cache.part(`${kind}:`) }));
  for (const { kind, part } of parts)
    await inBatches(KEYS, AT_ONCE, (key) => part.set(key, VALUE, { tags: tagsOf[kind](key) }));
  // The first round is the warm-up.
  for (let round = 0; round <= rounds; round++) {
    for (const { kind, part } of parts) {
      const endTurn = beginTurn(serverPids);
      let count = 0;
      for (const endMs = performance.now() + ms; performance.now() < endMs; count += KEYS.length)
        await inBatches(KEYS, atOnce, async (key) => {
          if ((await part.get(key)) !== VALUE) throw new Error(`${kind}: ${key} is missing`);
        });
      if (round > 0) turns[kind].push(endTurn(count));
    }
  }
  return { atOnce, turns };
}

async function measureDeletes(cache: Cache, entries: number): Promise<number[]> {
  const keys = Array.from({ length: entries }, (_, i) => `many:${i}`);
  const deleteMs: number[] = [];
  for (let i = 0; i < DELETES; i++) {
    await inBatches(keys, AT_ONCE, (key) => cache.set(key, VALUE, { tags: ['many'] }));
    const startMs = performance.now();
    await cache.deleteByTag('many');
    deleteMs.push(performance.now() - startMs);
    const left = await cache.getMany(keys.slice(0, AT_ONCE));
    if (left.some((value) => value !== undefined)) throw new Error('a value with a deleted tag was found');
  }
  return deleteMs;
}

async function measureBulkDeletes(cache: Cache, { serverPids, rounds }: Question): Promise<Turn[]> {
  const turns: Turn[] = [];
  // The first round is the warm-up.
  for (let round = 0; round <= rounds; round++) {
    const tags = Array.from({ length: BULKS_PER_ROUND * BULK_TAGS }, (_, i) => `row:${round}:${i}`);
    const endTurn = beginTurn(serverPids);
    await inBatches(tags, BULK_TAGS, (tag) => cache.deleteByTag(tag));
    if (round > 0) turns.push(endTurn(tags.length));
  }
  return turns;
}

/** Returns a function that divides the CPU time since this call by a number of calls. */
function beginTurn(serverPids: readonly number[]): (count: number) => Turn {
  const serverUs = (): number => serverPids.reduce((sum, pid) => sum + cpuMs(pid), 0) * 1_000;
  const before = { client: ownCpuUs(), server: serverUs() };
  return (count) => ({
    client: (ownCpuUs() - before.client) / count,
    server: (serverUs() - before.server) / count,
  });
}

function ownCpuUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

async function inBatches(
  keys: readonly string[],
  atOnce: number,
  work: (key: string) => Promise<unknown>,
): Promise<void> {
  for (let at = 0; at < keys.length; at += atOnce) await Promise.all(keys.slice(at, at + atOnce).map(work));
}
