/** Runs the conformance suite on a hash ring of several nodes in memory. */
import { testEngine } from './conformance.js';
import { deprecatedMemoryWorld, memoryWorld } from './memory-world.js';

const traits = { freesOnClose: true, readsPlainly: true, tracks: true };

testEngine('memory of three nodes', memoryWorld('a', 'b', 'c'), traits);
testEngine('the deprecated engines over memory', deprecatedMemoryWorld('a', 'b', 'c'), {
  ...traits,
  isDeprecated: true,
});
