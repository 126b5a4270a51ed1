/** Runs the conformance suite on memory and on a standalone node. The long tests run it on all other engines. */
import { testEngine } from './conformance.js';
import { memoryWorld } from './memory-world.js';
import { startNuthatchWorld } from './nuthatch-world.js';

const traits = { freesOnClose: true, readsPlainly: true, tracks: true };

testEngine('memory of this process', memoryWorld('one'), traits);
testEngine('a Nuthatch node', startNuthatchWorld, { ...traits, confirmsHits: true });
