/** Runs the conformance suite on memory and on a standalone node. test/long also runs it on clusters. */
import { testEngine } from './conformance.js';
import { deprecatedMemoryWorld, memoryWorld } from './memory-world.js';
import { startNuthatchWorld } from './nuthatch-world.js';

const traits = { freesOnClose: true, readsPlainly: true, tracks: true };

testEngine('memory of this process', memoryWorld('one'), traits);
testEngine('memory of three nodes', memoryWorld('a', 'b', 'c'), traits);
testEngine('the deprecated engines over memory', deprecatedMemoryWorld('a', 'b', 'c'), traits);
testEngine('a Nuthatch node', startNuthatchWorld, traits);
