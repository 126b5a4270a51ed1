/** Checks the cached queries of an ORM, for the programs of guide-programs.ts. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { followed, MAX_ATTEMPTS, peer, writer } from './guide-check.mjs';

export type Tracking = Pick<typeof followed, 'track' | 'stats'>;
type Read = () => PromiseLike<unknown>;

interface Queries {
  /** `byKey` returns all columns of the post 1. */
  readonly reads: Record<'list' | 'relation' | 'count', Read> & {
    byKey(): PromiseLike<{ title: string } | null | undefined>;
  };
  /** These set the title of the post 1. */
  readonly writes: Record<'single' | 'transaction', (title: string) => PromiseLike<unknown>>;
}

/** A write waits for this long at most, which a busy machine can exceed. */
const MAX_WAIT_MS = 250;
const untracked: Tracking = { track: (pool) => pool, stats: () => assert.fail() };

/**
 * Asserts that the reads are served from the cache with the results of a plain pool, and that a second instance reads each write at
 * once. Returns the three instances of the ORM that it has opened.
 */
export async function checkQueries<Orm>(
  open: (tracking: Tracking) => Orm | Promise<Orm>,
  queriesOf: (orm: Orm) => Queries,
): Promise<Orm[]> {
  const orms = [await open(untracked), await open(followed), await open(peer)];
  const [plain, first, second] = orms.map(queriesOf);
  const readAll = async ({ reads }: Queries): Promise<string> => {
    const results: unknown[] = [];
    for (const read of Object.values(reads)) results.push(await read());
    // This also shows the classes of values, such as Date, Buffer and those of the ORM's entities.
    return inspect(results, { depth: null });
  };
  const expected = await readAll(plain);
  for (const value of [
    /2024-02-29T18:29:59\.123Z/,
    /'ü', null/,
    /9007199254740993/,
    /00 ff 80|0, 255, 128/,
    /Bob of/,
  ])
    assert.match(expected, value);
  await warm(followed, async () => assert.equal(await readAll(first), expected));

  // No query can read the tables while they are locked.
  const locker = await writer.connect();
  await locker.query('BEGIN; LOCK public.posts, public.users, billing.users');
  const whileLocked = await Promise.race([readAll(first), sleep(20_000, 'blocked', { ref: false })]);
  await locker.query('ROLLBACK').finally(() => locker.release());
  assert.equal(whileLocked, expected);

  for (const [name, write] of Object.entries(first.writes))
    for (let attempt = 0; ; attempt++) {
      assert.ok(attempt < MAX_ATTEMPTS, 'Every write was too slow.');
      await warm(peer, second.reads.byKey);
      const [title, startMs] = [`${name} ${attempt}`, performance.now()];
      await write(title);
      if (performance.now() - startMs < MAX_WAIT_MS) {
        assert.equal((await second.reads.byKey())?.title, title);
        break;
      }
      await untilWritesWait();
    }
  assert.equal(await readAll(second), await readAll(plain));
  return orms;
}

/** Repeats a read until the cache answers all of its queries. */
async function warm(tracking: Tracking, read: Read): Promise<void> {
  const counts = () => tracking.stats().cachedQueries ?? { served: 0, missed: 0, passed: 0 };
  for (let attempt = 0; attempt < 4 * MAX_ATTEMPTS; attempt++) {
    const before = counts();
    await read();
    const { served, missed, passed } = counts();
    if (served > before.served && missed === before.missed && passed === before.passed) return;
    if (passed > before.passed) await sleep(25);
  }
  assert.fail(`The reads are not cached: ${inspect(counts(), { depth: null })}`);
}

/** After a write has waited in vain, the next ones wait only once a mark has come back in time. */
async function untilWritesWait(): Promise<void> {
  for (let startMs = Number.NEGATIVE_INFINITY; performance.now() - startMs >= MAX_WAIT_MS; ) {
    startMs = performance.now();
    await followed.caughtUp();
  }
}
