/** A short run of the model test (model-test.ts). The long tests run it on all engines, with more sequences. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { test } from 'vitest';
import { Cache } from '#layers/client';
import { mutants } from '#src/client/invalidate/retry-mutants.testkit.js';
import { mutants as nestedMutants } from '#src/client/load/nested-mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { methodCommands } from './commands.js';
import { testComposedModel } from './composed-model.js';
import { memoryEngine, nodeEngine } from './engines.js';
import { runSequence, testModel } from './model-test.js';
import { type Loading, type Storing, setups } from './options.js';
import { checkPendingDeletes } from './pending-deletes-model.js';
import { getOrLoad } from './read-commands.js';
import { checkRepeatedDeletes } from './repeated-deletes-model.js';
import type { World } from './world.js';

test('the model test has a command for every public member of a cache', () => {
  const members = Object.getOwnPropertyNames(Cache.prototype).filter((name) => name !== 'constructor');
  assert.deepEqual(Object.keys(methodCommands).sort(), members.sort());
});

test('a deleteMany that runs again undoes no later write of its cache', () => checkRepeatedDeletes(100));

test('a deleteMany that is retried leaves no stale value, at home or in a region', () =>
  checkPendingDeletes(25));

for (const [name, mutant] of Object.entries(mutants)) {
  test(`the model of a retried deleteMany detects the mutant ${name}`, async (t) => {
    // The keys of adapters have no marks, so these rules are all that protects them.
    t.onTestFinished(nestedMutants.ignoresMarks());
    t.onTestFinished(mutant());
    await assert.rejects(checkPendingDeletes(50, false), /AssertionError/);
  });
}

// Random sequences rarely read a value just before it expires.
test('a key is loaded again after its early refresh has failed, because that error is not shared', async (t) => {
  const engine = await memoryEngine();
  t.onTestFinished(() => engine.stop());
  const [setup] = fc.sample(
    setups.filter(({ hasRegion, caches: [first] }) => {
      return !hasRegion && first.errorTtl === '1m' && !first.staleWhileRevalidate && !first.staleIfError;
    }),
    { seed: 1, numRuns: 1 },
  );
  const storing: Storing = { tags: [], isShortLived: true, zeroTtl: undefined, kind: 'integer' };
  let hasRefreshed = false;
  const run = async (_: object, world: World): Promise<void> => {
    const view = world.view(0, 0);
    const read = async (outcome: Loading['outcome']): Promise<void> => {
      const loading: Loading = { tags: [], hasManyTags: false, delayMs: 4, outcome };
      await getOrLoad(world, view, { key: 'a', storing, loading });
      await sleep(1);
    };
    await read('value');
    while (view.cache.stats().loadErrors === 0) await read('error');
    // The value may have expired before a read could refresh it.
    hasRefreshed = view.cache.stats().misses === 1;
    while (hasRefreshed && view.cache.stats().misses === 1) await read('value');
  };
  const refreshes = () =>
    runSequence(engine, '', setup, [{ check: () => true, run }]).then(() => hasRefreshed);
  await eventually(refreshes, 'an early refresh has failed');
});

testModel('memory', memoryEngine, 20);
testModel('a node', nodeEngine, 10);
testComposedModel('two independent nodes', () => nodeEngine(2), 5);
