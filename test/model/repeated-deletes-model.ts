/**
 * The model test of a `deleteMany` that runs again because the server has lost its barrier. On the real servers of
 * model-test.ts that is rare, and the model there lets a further round delete any value.
 *
 * Here, one cache makes random writes on virtual time without awaiting them, while a slow server keeps losing its barriers.
 * The sums of the increments and the final values must equal those of a Map that executes each call at once, wherever the
 * call is waiting when a further round begins.
 *
 * MODEL_RUNS sets the number of sequences, and MODEL_SEED the seed.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { UNCHECKED_MS } from '#layers/store';
import { CacheWorld, read } from '#src/client/cache-world.testkit.js';

const KEYS = ['a', 'b', 'c'];
/** Only a round that takes this long checks whether its barrier is still up. */
const ANSWER_MS = UNCHECKED_MS;
const LONGEST_SEQUENCE_MS = 60_000;

interface Step {
  readonly method: 'increment' | 'set' | 'setMany' | 'delete' | 'deleteMany';
  /** A method for a single key uses the first one. */
  readonly keys: readonly string[];
  readonly combineWithin: number;
  readonly losesBarriers: boolean;
  readonly pauseMs: number;
}

const anyStep: fc.Arbitrary<Step> = fc.record({
  method: fc.oneof(fc.constantFrom('increment', 'deleteMany'), fc.constantFrom('set', 'setMany', 'delete')),
  keys: fc.shuffledSubarray(KEYS, { minLength: 2 }),
  combineWithin: fc.constantFrom(0, ANSWER_MS / 2, 1_000),
  losesBarriers: fc.boolean(),
  pauseMs: fc.constantFrom(0, ANSWER_MS / 2, ANSWER_MS, 3 * ANSWER_MS),
});

export function checkRepeatedDeletes(runs: number): Promise<void> {
  return fc.assert(fc.asyncProperty(fc.array(anyStep, { minLength: 2 }), fc.boolean(), runSteps), {
    numRuns: Number(process.env['MODEL_RUNS'] ?? runs),
    seed: Number(process.env['MODEL_SEED'] ?? 1),
    includeErrorInReport: true,
  });
}

async function runSteps(steps: readonly Step[], sendsKeysSingly: boolean): Promise<void> {
  const world = new CacheWorld();
  const { barriers } = world.memory.leases;
  barriers.hasLoaders = true;
  world.answerMs = ANSWER_MS;
  const cache = world.cache({ ttl: '1h', ...(sendsKeysSingly && { connection: { maxPendingCalls: 4 } }) });
  const model = new Map<string, number>();

  const call = async ({ method, keys, combineWithin }: Step, value: number): Promise<unknown> => {
    const [key] = keys;
    switch (method) {
      case 'increment': {
        const sum = (model.get(key) ?? 0) + 1;
        model.set(key, sum);
        return assert.equal(await cache.increment(key, 1, { combineWithin }), sum);
      }
      case 'set':
        model.set(key, value);
        return cache.set(key, value);
      case 'setMany':
        for (const each of keys) model.set(each, value);
        return cache.setMany(new Map(keys.map((each) => [each, value])));
      case 'delete':
        model.delete(key);
        return cache.delete(key);
      case 'deleteMany':
        for (const each of keys) model.delete(each);
        return cache.deleteMany(keys);
    }
  };

  const calls: Promise<unknown>[] = [];
  const errors: unknown[] = [];
  for (const [index, step] of steps.entries()) {
    calls.push(call(step, 100 * (index + 1)).catch((error) => errors.push(error)));
    if (step.losesBarriers) barriers.clear();
    if (step.pauseMs > 0) await world.pass(step.pauseMs);
  }
  await read(world, Promise.all(calls), LONGEST_SEQUENCE_MS);
  assert.ifError(errors[0]);
  world.answerMs = 0;
  assert.deepEqual(
    await read(world, cache.getMany(KEYS)),
    KEYS.map((key) => model.get(key)),
  );
}
