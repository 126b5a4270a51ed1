/** Each mutant disables one rule of the analysis. The examples in test/postgres/analysis-examples.ts must catch all of them. */
import { override } from '../../client/mutant.testkit.js';
import { KEY_TYPE_BY_OID } from './built-ins.pure.js';
import { Conditions } from './conditions.pure.js';
import { FunctionRules } from './functions.pure.js';
import { Narrowing } from './narrowing.pure.js';
import { Run } from './rows.pure.js';
import { Expansion, Scope } from './scope.pure.js';
import { Survey } from './survey.pure.js';

export const mutants = {
  // Whatever is not understood widens.
  omitsUnreachedTables: override(Expansion, 'addUnreached', () => () => {}),
  acceptsUnknownNodes: override(Survey, 'rejectUnknown', () => () => {}),
  acceptsSystemColumns: override(Survey, 'checkColumn', () => () => {}),
  // Only a plain equality narrows a table.
  acceptsAnyOperator: override(Conditions, 'isEquality', () => (node) => node.has('opno')),
  takesOrForAnd: override(Conditions, 'ofAlternatives', () => (parts) => parts.flat()),
  ignoresCollations: override(Narrowing, 'isExact', () => () => true),
  narrowsByAnyColumn: override(Narrowing, 'keyTypeOf', () => (_, column) => KEY_TYPE_BY_OID.get(column.type)),
  // A filter moves only where that cannot change the result.
  narrowsPreservedSide: override(Conditions, 'filteredEntries', () => (_, sides) => sides.flat()),
  takesAnyFilterForStrict: override(Conditions, 'requiredBy', () => (_, scope) => [...scope.entries]),
  rejectsInsideOfAnySubquery: override(
    Conditions,
    'withoutEffect',
    (original) =>
      function (this: Conditions, rejected, filtered) {
        const inner = filtered.flatMap(({ subquery }) => subquery?.entries ?? []);
        return [...original.call(this, rejected, filtered), ...inner];
      },
  ),
  takesFirstBranch: override(
    Scope,
    'originOfBranches',
    (original) =>
      function (this: Scope, number) {
        const origin = original.call(this, number);
        return origin && { ...origin, columns: origin.columns.slice(0, 1) };
      },
  ),
  ignoresBarriers: override(Scope, 'letsFiltersIn', () => () => true),
  ignoresAggregatesInExists: override(Conditions, 'createsRows', () => () => false),
  // The probe must see every row.
  probesHiddenRows: override(Narrowing, 'mayProbe', () => () => true),
  ignoresOverflow: override(Run, 'overflowOf', () => () => undefined),
  continuesAfterFailedStep: override(Run, 'earlierFailure', () => () => undefined),
  ignoresDepartures: override(Run, 'membersOf', () => () => ({ values: [] })),
  // Only native functions are trusted.
  believesImmutable: override(
    FunctionRules,
    'isTrusted',
    (original) => (facts) => facts.isImmutable || original(facts),
  ),
  ignoresClockStrings: override(Survey, 'noteConversion', () => () => {}),
  // The settings of the session are part of the result.
  ignoresSettings: override(Survey, 'noteSetting', () => () => {}),
};
