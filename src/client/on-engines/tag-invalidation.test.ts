import assert from 'node:assert/strict';
import { beforeEach, test } from 'vitest';
import { ManualTime } from '../../engines/connection/fake-server.testkit.js';
import { silentListener } from '../../engines/drivers/engine.js';
import type { InvalidationKind } from '../../engines/drivers/invalidation-kind.pure.js';
import type { TagState } from '../../engines/drivers/redis/tags/tag-format.js';
import {
  type CheckedTags,
  TagTracker,
  type TagTrackerParts,
} from '../../engines/drivers/redis/tags/tag-invalidation.js';
import type { OpenedTag, TagCommands, TagStateCallback } from '../../engines/drivers/redis/tags/tag-keys.js';
import { ClientError } from '../../engines/errors/errors.js';
import type { TimeSource } from '../../engines/time/time-source.js';

const END_MS = 100_000;
const LIFE_MS = 60_000;

/** Imitates the tag commands of a server that has its own clock. Each reply takes some time. */
class TagServer implements TagCommands {
  readonly time: ManualTime;
  readonly tags = new Map<string, TagState>();
  readonly aheadMs = 5_000_000;
  reads = 0;
  failure: ClientError | undefined;

  constructor(time: ManualTime) {
    this.time = time;
  }

  async read(tag: string, _deadlineMs: number, saw: TagStateCallback): Promise<TagState | undefined> {
    this.reads++;
    const state = this.tags.get(tag);
    await Promise.resolve();
    if (this.failure !== undefined) throw this.failure;
    saw(state, false);
    return state;
  }

  lifetime(tag: string): never {
    assert.fail(tag);
  }

  async open(
    tag: string,
    generation: string,
    _neededMs?: number,
    _deadlineMs?: number,
    isKnown = false,
  ): Promise<OpenedTag> {
    const changedMs = isKnown ? this.#nowMs : 0;
    const state = this.tags.get(tag) ?? { generation, changedMs, expiries: 0, expiredMs: [] };
    this.tags.set(tag, state);
    return { state, nowMs: this.#nowMs };
  }

  async change(
    tag: string,
    generation: string,
    _neededMs: number,
    kind: InvalidationKind,
  ): Promise<TagState> {
    const before = this.tags.get(tag);
    const changedMs = this.#nowMs;
    const state =
      kind === 'expire' && before !== undefined
        ? { ...before, changedMs, expiries: before.expiries + 1, expiredMs: [...before.expiredMs, changedMs] }
        : { generation, changedMs, expiries: 0, expiredMs: [] };
    this.tags.set(tag, state);
    return state;
  }

  get #nowMs(): number {
    return Math.floor(this.time.now() + this.aheadMs);
  }
}

let time: ManualTime;
let server: TagServer;
let told: (string | undefined)[];

/** Creates the tag tracker of one process. */
function newStates(clock: TimeSource = time): TagTracker {
  return new TagTracker({
    time: clock,
    at: (_tag, ms, call) => call(server, ms),
    changed: (tag) => told.push(tag),
  });
}

beforeEach(() => {
  time = new ManualTime();
  server = new TagServer(time);
  told = [];
});

async function stored(states: TagTracker, ...tags: string[]): Promise<string> {
  return (await states.open(tags, LIFE_MS, END_MS)).header;
}

test('a change that follows the opening of a tag does not count against it, even if both replies arrive together', async () => {
  const tracker = newStates();
  const [opened] = await Promise.all([
    tracker.open(['a'], LIFE_MS, END_MS),
    tracker.change('a', 'expire', LIFE_MS),
  ]);
  assert.equal(opened.unchangedSinceMs, Number.NEGATIVE_INFINITY);
  assert.equal((await tracker.check(opened.header, END_MS)).staleMs, 0);
});

test('once a process has replaced the lost key of a tag, the later loads of the other processes are stored', async () => {
  const [first, second] = [newStates(), newStates()];
  for (const tracker of [first, second]) await stored(tracker, 'a');
  server.tags.clear();
  time.advance(100);
  const replacedMs = time.now();
  assert.equal((await first.open(['a'], LIFE_MS, END_MS)).unchangedSinceMs, replacedMs);
  time.advance(100);
  const { unchangedSinceMs } = await second.open(['a'], LIFE_MS, END_MS);
  assert.ok(unchangedSinceMs >= replacedMs, 'an earlier load may have missed a change');
  assert.ok(unchangedSinceMs < replacedMs + 10, 'a later load has not');
});

test('a value is current until one of its tags is expired, and counts as deleted when one is deleted or lost', async () => {
  const [mine, others] = [newStates(), newStates()];
  const header = await stored(mine, 'a', 'b');
  const staleMs = async (value: string): Promise<number> => (await mine.check(value, END_MS)).staleMs;
  assert.equal(await staleMs(header), -1);
  await others.change('a', 'expire', LIFE_MS);
  time.advance(70);
  await others.change('b', 'expire', LIFE_MS);
  time.advance(30);
  const { staleMs: expiredMs, newHeader }: CheckedTags = await mine.check(header, END_MS);
  assert.equal(expiredMs, 100, 'since the first of them');
  assert.equal(await staleMs(newHeader), -1, 'what it says from now on');
  const later = await stored(mine, 'a', 'b');
  assert.equal(later, newHeader);
  await others.change('b', 'delete', LIFE_MS);
  assert.equal(await staleMs(later), Number.POSITIVE_INFINITY);
  const last = await stored(mine, 'a');
  server.tags.delete('a');
  assert.equal(await staleMs(last), Number.POSITIVE_INFINITY);
  await stored(others, 'a');
  assert.equal(await staleMs(last), Number.POSITIVE_INFINITY, 'also when the tag is used again');
});

for (const kind of ['delete', 'expire'] as const) {
  test(`a process that has never seen a tag finds out when another process called ${kind} on it`, async () => {
    const others = newStates();
    await stored(others, 'a');
    time.advance(1_000);
    const changedMs = time.now();
    await others.change('a', kind, LIFE_MS);
    time.advance(20);
    const { unchangedSinceMs } = await newStates().open(['new', 'a'], LIFE_MS, END_MS);
    assert.ok(unchangedSinceMs >= changedMs && unchangedSinceMs < time.now(), `${unchangedSinceMs}`);
  });
}

test('a change made while this process was suspended is noticed, although its monotonic clock had stopped', async () => {
  await newStates().change('a', 'delete', LIFE_MS);
  const beganMs = time.now();
  const states = newStates({ now: () => beganMs, leaseNow: () => time.now(), later: () => assert.fail() });
  time.advance(2_000);
  await newStates().change('a', 'delete', LIFE_MS);
  time.advance(1_000);
  assert.ok((await states.open(['a'], LIFE_MS, END_MS)).unchangedSinceMs > beganMs);
});

test('clients with and without their own key prefix can read the same tags', async () => {
  const at: TagTrackerParts['at'] = (tag, ms, call) =>
    call(
      {
        read: (name, deadlineMs, saw) => server.read(`p:${name}`, deadlineMs, saw),
        open: (name, generation) => server.open(`p:${name}`, generation),
        change: () => assert.fail(tag),
        lifetime: () => assert.fail(tag),
      },
      ms,
    );
  const prefixed = new TagTracker({ time, at, changed: () => {}, keyPrefix: 'p:' });
  const [mine, theirs] = [await stored(newStates(), 'p:a'), await stored(prefixed, 'a')];
  assert.equal(mine, theirs);
  assert.equal((await prefixed.check(mine, END_MS)).staleMs, -1);
  const other = await stored(newStates(), 'a');
  assert.equal((await prefixed.check(other, END_MS)).staleMs, Number.POSITIVE_INFINITY, 'out of its reach');
});

test('reads in the same tick share one request for a tag, and later reads send a new one', async () => {
  const states = newStates();
  const header = await stored(states, 'a');
  await Promise.all([states.check(header, END_MS), states.check(header, END_MS)]);
  assert.equal(server.reads, 1);
  await states.check(header, END_MS);
  assert.equal(server.reads, 2);
  server.failure = new ClientError('DEADLINE', 'no answer');
  await assert.rejects(states.check(header, END_MS), { code: 'NODE_DOWN', message: /tag 'a' .*no answer/ });
});

test('a reported write to a tag drops values from the near cache only if the tag has changed', async () => {
  const states = newStates();
  assert.equal(states.isTag('a'), false, 'a key, as far as this process knows');
  await stored(states, 'a');
  const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  assert.equal(states.isTag('a'), true);
  assert.equal(states.isRereading, true);
  await turn();
  assert.deepEqual([told, states.isRereading], [[], false], 'it only lives longer');
  await newStates().change('a', 'delete', LIFE_MS);
  states.isTag('a');
  await turn();
  assert.deepEqual(told, ['a']);
  server.failure = new ClientError('DEADLINE', 'no answer');
  states.isTag('a');
  await turn();
  assert.deepEqual(told, ['a', 'a'], 'nobody knows');
});

test('in a cluster, values with tags stay in the near cache only while all nodes are trusted', async () => {
  const states = newStates();
  const listener = states.wrapListener(silentListener);
  listener.onUntrusted(1);
  assert.deepEqual([told, states.areReported], [[], false], 'no tag was used yet');
  listener.onTrusted(0, 1);
  await stored(states, 'a');
  assert.equal(states.areReported, true);
  listener.onUntrusted(2);
  assert.deepEqual([told, states.areReported], [[undefined], false]);
  states.left([2]);
  assert.equal(states.areReported, true);
});
