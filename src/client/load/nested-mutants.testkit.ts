/**
 * Each mutant disables one rule for values that are built from other values (nested-reads.ts and drivers/barriers.ts). A test
 * that still passes with the mutant does not protect the rule.
 */
import { Barrier, Barriers } from '../../engines/drivers/barriers.js';
import { KeyMarks } from '../../engines/drivers/key-marks.js';
import { override } from '../mutant.testkit.js';
import { NestedReads } from './nested-reads.js';

const { inherit } = NestedReads.prototype;

export const mutants = {
  raisesNoBarrier: override(Barriers, 'raiseFor', () => () => {}),
  ignoresLostBarrier: override(Barrier, 'mayHaveLeakedSince', () => () => false),
  ignoresBarriers: override(NestedReads, 'passBarriers', () => async () => {}),
  /** A loader then takes every key for its own, and reads it like any other caller. */
  readsAsUsual: override(NestedReads, 'loads', () => () => true),
  inheritsNoTags: override(NestedReads, 'withInherited', () => (_key, own) => own),
  ignoresLostTags: override(
    NestedReads,
    'withInherited',
    (withInherited) =>
      function (this: NestedReads, key, own) {
        const { isStale } = this;
        const tags = withInherited.call(this, key, own);
        this.isStale = isStale;
        return tags;
      },
  ),
  dropsTagsThatDoNotFit: override(NestedReads, 'widen', () => () => []),
  tagsSpareGroups: override(KeyMarks, 'invalidateGroupOf', () => () => undefined),
  marksNoKeys: override(NestedReads, 'markKeys', () => () => undefined),
  extendsNoMarks: override(NestedReads, 'extendMarks', () => () => undefined),
  ignoresMarks: override(KeyMarks, 'followUp', () => async () => {}),
  ignoresLostMarks: override(KeyMarks, 'reset', () => async () => {}),
  prefixesSpareDependents: override(KeyMarks, 'deleteDependents', () => async () => {}),
  ignoresLostContext: override(NestedReads, 'passToRunning', () => () => {}),
  storesStaleParts: override(
    NestedReads,
    'inherit',
    () =>
      function (this: NestedReads, prefix, given, lineage, name) {
        inherit.call(this, prefix, given, lineage && { ...lineage, isStale: false }, name);
      },
  ),
};
