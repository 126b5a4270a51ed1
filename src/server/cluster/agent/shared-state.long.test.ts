import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { newSharedMemory, type SharedLease, SharedState, type SharedWords } from './shared-state.js';

/** The nth lease: each field identifies it. */
function nth(n: number): SharedLease {
  return { shard: n, epoch: n * 2 ** 40 + n, deadlineMs: n * 1e6 + n / 7 };
}

/** Memory where a schedule decides how many stores of the writer happen between loads of the reader. */
class Interleaved {
  readonly #words: number[] = [];
  readonly #stores: (readonly [word: number, value: number])[] = [];
  readonly #schedule: number[];
  #done = 0;
  /** Number of stores before the nth lease was complete. */
  readonly #ends: number[] = [0];

  constructor(leases: number, schedule: readonly number[]) {
    this.#schedule = [...schedule];
    const writer = new SharedState({ load: () => 0, store: (...store) => void this.#stores.push(store) });
    for (let n = 1; n <= leases; n++) {
      writer.writeLease(nth(n), n);
      this.#ends.push(this.#stores.length);
    }
  }

  /** For the reader. */
  get words(): SharedWords {
    return {
      load: (word) => {
        this.#go(this.#schedule.pop() ?? 0);
        return this.#words[word] ?? 0;
      },
      store: () => assert.fail('a reader does not write the lease'),
    };
  }

  /** Leases written without interruption. */
  get written(): number {
    return this.#ends.findLastIndex((end) => end <= this.#done);
  }

  #go(stores: number): void {
    for (const [word, value] of this.#stores.slice(this.#done, this.#done + stores)) {
      this.#words[word] = value;
    }
    this.#done = Math.min(this.#done + stores, this.#stores.length);
  }
}

test('whatever the writer does between two loads, a reader gets one consistent lease, and never an outdated one', () => {
  let retried = 0;
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 12 }),
      fc.array(fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 12 })), { maxLength: 80 }),
      (leases, schedule) => {
        const memory = new Interleaved(leases, schedule);
        const shared = new SharedState(memory.words);
        for (let look = 0; look < 12; look++) {
          const before = memory.written;
          if (!shared.readLease()) {
            retried++;
            continue;
          }
          const n = shared.number;
          assert.ok(
            n >= before && n <= memory.written,
            `read lease ${n}, although lease ${before} was written before`,
          );
          const { shard, epoch, deadlineMs, jumpsKnown } = shared;
          if (n === 0) assert.equal(deadlineMs, Number.NEGATIVE_INFINITY);
          else assert.deepEqual({ shard, epoch, deadlineMs }, nth(n));
          assert.equal(jumpsKnown, n);
        }
      },
    ),
    { numRuns: 500 },
  );
  assert.ok(retried < 2_000, 'readers rarely give up');
});

test('both threads share: the lease, clock jumps, heartbeats, received bytes', () => {
  const memory = newSharedMemory();
  const [worker, main] = [new SharedState(memory), new SharedState(memory)];
  assert.ok(main.readLease());
  assert.equal(main.deadlineMs, Number.NEGATIVE_INFINITY);
  worker.writeLease({ shard: 3, epoch: 2 ** 50 + 1, deadlineMs: 1234.5 }, 0);
  assert.ok(main.readLease());
  assert.deepEqual([main.shard, main.epoch, main.deadlineMs], [3, 2 ** 50 + 1, 1234.5]);
  worker.writeLease(undefined, -1);
  assert.ok(main.readLease());
  assert.deepEqual([main.deadlineMs, main.jumpsKnown], [Number.NEGATIVE_INFINITY, -1]);
  main.jumps = 2 ** 31 - 1;
  main.heartbeat();
  main.heartbeat();
  assert.deepEqual([worker.jumps, worker.heartbeats], [2 ** 31 - 1, 2]);
});
