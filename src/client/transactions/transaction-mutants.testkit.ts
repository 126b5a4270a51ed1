/** Each mutant disables one rule of `cache.transaction`. */

import { TransactionReads } from '../load/transaction-reads.js';
import { override } from '../mutant.testkit.js';
import { CollectedChanges } from '../write/collected-changes.js';
import { Transaction } from './open-transaction.js';

export const mutants = {
  usesCache: override(
    TransactionReads,
    'load',
    () =>
      function (this: TransactionReads, name, request) {
        return this.getOrLoad.read(name, request);
      },
  ),
  sendsAtOnce: override(
    Transaction,
    'changesOf',
    (changesOf) =>
      function (this: Transaction, core) {
        const changes = changesOf.call(this, core);
        changes.invalidateKey = (...given) => core.invalidator.invalidateKey(...given);
        return changes;
      },
  ),
  storesSets: override(
    Transaction,
    'changesOf',
    (changesOf) =>
      function (this: Transaction, core) {
        return Object.assign(changesOf.call(this, core), { set: core.writer.set.bind(core.writer) });
      },
  ),
  dropsAfterError: override(
    Transaction,
    'endAfterError',
    (end) =>
      function (this: Transaction) {
        for (const changes of this.collected.values()) changes.keys.clear();
        return end.call(this);
      },
  ),
  sendsAfterNested: override(CollectedChanges, 'moveTo', () => CollectedChanges.prototype.send),
  collectsAfterEnd: override(
    Transaction,
    'nearestOpen',
    () =>
      function (this: Transaction) {
        return this;
      },
  ),
  startsLazyQueryOutside: override(
    Transaction,
    'run',
    (run) =>
      async function <T>(this: Transaction, work: () => T | PromiseLike<T>): Promise<T> {
        const [result] = (await run.call(this, () => [work()])) as [T];
        return result;
      },
  ),
  getsInvalidatedValues: override(TransactionReads, 'isInvalidated', () => () => false),
  storesOuterValue: override(TransactionReads, 'keepOuterUnstored', () => () => {}),
};
