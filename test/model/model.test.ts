/** A short run of the model test (model-test.ts). The long tests run it on all engines, with more sequences. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Cache } from '#layers/client';
import { methodCommands } from './commands.js';
import { testComposedModel } from './composed-model.js';
import { memoryEngine, nodeEngine } from './engines.js';
import { testModel } from './model-test.js';
import { checkRepeatedDeletes } from './repeated-deletes-model.js';

test('the model test has a command for every public member of a cache', () => {
  const members = Object.getOwnPropertyNames(Cache.prototype).filter((name) => name !== 'constructor');
  assert.deepEqual(Object.keys(methodCommands).sort(), members.sort());
});

test('a deleteMany that runs again undoes no later write of its cache', () => checkRepeatedDeletes(100));

testModel('memory', memoryEngine, 20);
testModel('a node', nodeEngine, 10);
testComposedModel('two independent nodes', () => nodeEngine(2), 5);
