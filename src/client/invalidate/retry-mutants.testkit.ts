/** Each mutant disables one rule for the retries of a `deleteMany`. A test that still passes with it does not protect the rule. */
import { override } from '../mutant.testkit.js';
import { BatchedKeys } from './batched-keys.js';
import { Invalidator } from './invalidator.js';
import { Region } from './region-invalidator.js';

export const mutants = {
  retriesKeysSingly: override(Invalidator, 'retryMany', () => () => {}),
  forwardsKeysSingly: override(
    Region,
    'deleteMany',
    () =>
      function (this: Region, names) {
        for (const name of names) this.invalidate(name, 'delete');
      },
  ),
  bypassesOnlyFailedKeys: override(Invalidator, 'isPending', () => Invalidator.prototype.isRetried),
  undoesLaterWrites: override(
    BatchedKeys,
    'add',
    (add) =>
      function (this: BatchedKeys, batch, keys) {
        this.unwritten.delete = () => false;
        add.call(this, batch, keys, new Set(keys));
      },
  ),
};
