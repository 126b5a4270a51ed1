/** Runs the conformance suite on a hash ring of several nodes in memory. */
import { testEngine } from './conformance.js';
import { memoryWorld } from './memory-world.js';

const traits = { freesOnClose: true, readsPlainly: true, tracks: true };

testEngine('memory of three nodes', memoryWorld('a', 'b', 'c'), traits);
