/** Runs the common test suite of all engines on a Nuthatch cluster. */
import { startClusterWorld } from './cluster-world.js';
import { testEngine } from './conformance.js';

testEngine('a Nuthatch cluster', startClusterWorld, {
  freesOnClose: true,
  readsPlainly: true,
  tracks: true,
  confirmsHits: true,
});
