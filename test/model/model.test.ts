/** A short run of the model test (model-test.ts). The long tests run it on all engines, with more sequences. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Cache } from '#layers/client';
import { mutants } from '#src/client/invalidate/retry-mutants.testkit.js';
import { methodCommands } from './commands.js';
import { testComposedModel } from './composed-model.js';
import { memoryEngine, nodeEngine } from './engines.js';
import { testModel } from './model-test.js';
import { checkPendingDeletes } from './pending-deletes-model.js';
import { checkRepeatedDeletes } from './repeated-deletes-model.js';

test('the model test has a command for every public member of a cache', () => {
  const members = Object.getOwnPropertyNames(Cache.prototype).filter((name) => name !== 'constructor');
  assert.deepEqual(Object.keys(methodCommands).sort(), members.sort());
});

test('a deleteMany that runs again undoes no later write of its cache', () => checkRepeatedDeletes(100));

test('a deleteMany that is retried leaves no stale value, at home or in a region', () =>
  checkPendingDeletes(25));

for (const [name, mutant] of Object.entries(mutants)) {
  test(`the model of a retried deleteMany detects the mutant ${name}`, async (t) => {
    t.onTestFinished(mutant());
    await assert.rejects(checkPendingDeletes(50, false), /AssertionError/);
  });
}

testModel('memory', memoryEngine, 20);
testModel('a node', nodeEngine, 10);
testComposedModel('two independent nodes', () => nodeEngine(2), 5);
