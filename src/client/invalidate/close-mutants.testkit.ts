/** Each mutant disables one rule that keeps an invalidation from being dropped. */
import { override } from '../mutant.testkit.js';
import { HeldInvalidations } from './held-invalidations.js';
import { Invalidator } from './invalidator.js';

export const mutants = {
  closesAtOnce: override(Invalidator, 'drain', () => async () => {}),
  ignoresTransactions: override(HeldInvalidations, 'released', () => async () => {}),
  dropsFailedClear: override(Invalidator, 'retryClear', () => () => {}),
};
