/** A read that waits for a load in another process continues when its key is woken, or after a timeout. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { TimeSource } from '../../engines/time/time-source.js';
import { LoadWaiters } from './load-waiters.js';

/** More wake-ups than LoadWaiters remembers. */
const MANY = 2_000;

class World implements TimeSource {
  readonly waiters = new LoadWaiters();
  readonly #timers = new Set<() => void>();

  now(): number {
    return 0;
  }

  later(run: () => void): { cancel(): void } {
    this.#timers.add(run);
    return { cancel: () => void this.#timers.delete(run) };
  }

  get timers(): number {
    return this.#timers.size;
  }

  /** Makes all sleeping reads time out. */
  fire(): void {
    for (const run of [...this.#timers]) run();
  }

  /** Returns whether a read that was sent at the sequence number `since` would skip its sleep. */
  async isOver(key: string, since: number): Promise<boolean> {
    let over = false;
    void this.waiters.sleep(key, since, 100, this).then(() => {
      over = true;
    });
    await undefined;
    await undefined;
    return over;
  }
}

test('waking a key ends the waits for that key and no others', async () => {
  const world = new World();
  const { waiters } = world;
  const ended: string[] = [];
  for (const [name, key] of ['a1', 'a2', 'b'].map((text) => [text, text[0] as string] as const)) {
    void waiters.sleep(key, waiters.sequence, 100, world).then(() => ended.push(name));
  }
  waiters.wake('a');
  await undefined;
  assert.deepEqual(ended, ['a1', 'a2']);
  assert.equal(world.timers, 1);
  world.fire();
  await undefined;
  assert.deepEqual(ended, ['a1', 'a2', 'b']);
  assert.equal(world.timers, 0);
});

test('a wake-up between sending a read and receiving its answer is not lost', async () => {
  const world = new World();
  const since = world.waiters.sequence;
  world.waiters.wake('a');
  assert.equal(await world.isOver('a', since), true);
  assert.equal(await world.isOver('b', since), false);
  assert.equal(await world.isOver('a', world.waiters.sequence), false);
});

test('a wake-up is remembered for a read in flight even if another read of the key is sleeping', async () => {
  const world = new World();
  const since = world.waiters.sequence;
  void world.waiters.sleep('a', since, 100, world);
  world.waiters.wake('a');
  assert.equal(await world.isOver('a', since), true);
});

test('after wakeAll, no read that was sent earlier goes to sleep', async () => {
  const world = new World();
  const { waiters } = world;
  const since = waiters.sequence;
  const sleep = waiters.sleep('a', since, 100, world);
  waiters.wakeAll();
  assert.equal(await sleep, 'interrupted');
  assert.equal(await world.isOver('b', since), true);
  assert.equal(await world.isOver('b', waiters.sequence), false);
});

test('a read that is older than the oldest remembered wake-up does not sleep, but a newer one does', async () => {
  const world = new World();
  const { waiters } = world;
  const since = waiters.sequence;
  for (let i = 0; i < MANY; i++) waiters.wake(`key:${i}`);
  assert.equal(await world.isOver('a', since), true);
  assert.equal(await world.isOver(`key:${MANY - 1}`, waiters.sequence - 1), true);
  assert.equal(await world.isOver('key:0', waiters.sequence), false);
  assert.equal(await world.isOver('a', waiters.sequence), false);
});

test('the wake-ups of other keys never count as the end of a load', async () => {
  const world = new World();
  const { waiters } = world;
  const since = waiters.sequence;
  for (let i = 0; i < 5_000; i++) waiters.wake(`other:${i}`);
  assert.equal(await waiters.sleep('a', since, 100, world), 'interrupted');
  assert.equal(await waiters.sleep('other:4999', since, 100, world), 'woken');
});
