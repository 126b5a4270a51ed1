/** Each mutant disables one rule of GuardedWrites. */
import { override } from '../../client/mutant.testkit.js';
import { GuardedWrites } from './guarded-writes.js';

export const mutants = {
  forgetsMisses: override(GuardedWrites, 'noteMiss', () => async () => {}),
  ignoresMarks: override(GuardedWrites, 'isMarked', () => async () => false),
  takesWritesForDeletes: override(GuardedWrites, 'isMarked', () => async () => true),
  trustsMarksAlone: override(GuardedWrites, 'latestTicket', () => () => undefined),
};
