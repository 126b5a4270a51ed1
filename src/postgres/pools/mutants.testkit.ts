/** Each mutant disables one rule of docs/internals/tracking-queries.md. Most of those of rules 2 to 6 are in ../analysis. */
import { override } from '../../client/mutant.testkit.js';
import { probeOf } from '../analysis/probe.pure.js';
import { CatalogKeeper } from '../log/catalog-keeper.js';
import { ConnectionSession } from '../pg/connection-session.js';
import { NamedSettings } from '../pg/named-settings.js';
import { TrackedClient } from '../pg/tracked-client.js';
import { TrackedPool } from '../pg/tracked-pool.js';
import { Analyses } from './analyses.js';
import { KnownServers } from './known-servers.js';
import { LoaderRows } from './loader-rows.js';
import { QueryContext } from './query-contexts.js';
import { Tenants } from './tenants.js';
import { Tracker } from './tracker.js';

export const trackingMutants = {
  /** Rule 5 */
  probesMembersAfterwards(): () => void {
    const undo = [
      override(LoaderRows, 'earlyFindingsOf', () => () => undefined)(),
      override(
        LoaderRows,
        'lateProbeOf',
        () =>
          ({ analysis, parameters }) =>
            probeOf(analysis, parameters, true),
      )(),
    ];
    return () => void undo.map((one) => one());
  },
  /** Rule 7 */
  keepsSession: override(ConnectionSession, 'forget', () => () => {}),
  /** Rule 8 */
  leavesCallbacksUnbound: override(TrackedPool, 'bind', () => (callback) => callback),
  /** Rule 9 */
  borrowsNothing: override(QueryContext, 'borrowFrom', () => () => {}),
  trustsAnyWait: override(QueryContext, 'isExplained', () => () => true),
  /** Rule 10 */
  storesEverything: override(Tracker, 'whyNotStored', () => () => undefined),
  storesPlainTransactions: override(TrackedClient, 'mayReadPrivateRows', () => () => false),
  /** Rule 11 */
  ignoresDefinitions: override(
    CatalogKeeper,
    'checkDefinitions',
    (original) =>
      async function (this: CatalogKeeper, isNeeded) {
        if (this.catalog.definitions === undefined) await original.call(this, isNeeded);
      },
  ),
  keepsAnalyses: override(Analyses, 'isCurrent', () => () => true),
  /** Rule 12 */
  sharesRowsOfBatch: override(Tracker, 'tablesLeftToKeys', () => () => []),
  trustsBatch: override(
    Tracker,
    'tablesLeftToKeys',
    () => (queries) => queries.flatMap(({ analysis }) => analysis.uses),
  ),
  /** Rule 13 */
  analyzesEachText: override(Analyses, 'generalOf', () => (text) => ({
    text,
    parametersOf: (given) => given,
  })),
  /** Rule 14 */
  trustsAnyServer: override(KnownServers, 'isFollowed', () => () => true),
  /** Rule 15 */
  keepsNoConnection: override(TrackedPool, 'keepConnection', () => () => {}),
  /** Rule 16 */
  ignoresClockParameters: override(Tracker, 'isGivenClock', () => () => false),
  /** Rule 17 */
  sharesAcrossSessions: override(Tracker, 'whyPrivate', () => () => undefined),
  sharesPlainValues: override(Tracker, 'privacyOfPlain', () => () => undefined),
  asksForNoNames: override(NamedSettings, 'ask', () => () => false),
  trustsSourceCode: override(Tracker, 'readerOfSettings', () => () => undefined),
};

/** Leaves a part out of the shapes of names. */
const ignores = (part: RegExp, instead = 'NULL') =>
  override(Tenants, 'shapesQuery', (original) => (...given) => {
    const query = original(...given);
    return { ...query, text: query.text.replace(part, instead) };
  });

/** These break rule 18, and give a tenant an analysis that only holds for another one. */
export const tenantMutants = {
  ignoresColumnOrder: ignores(/ROW\(attnum, attname/, 'ROW(attnum'),
  ignoresTypes: ignores(/atttypid::text/),
  ignoresOwnTypes: ignores(/t\.oid::text/g),
  ignoresCollations: ignores(/attcollation/),
  ignoresIndexes: ignores(/indkey\[0\].*indisvalid/),
  ignoresPrivileges: ignores(/has_column_privilege\(.*?\)/),
  ignoresUsage: ignores(/has_schema_privilege\(.*?\)/),
  ignoresPolicies: ignores(/NOT relrowsecurity/, 'true'),
  ignoresRules: ignores(/NOT relhasrules/, 'true'),
  ignoresFunctions: ignores(/(?<=FROM pg_proc p WHERE)/, ' false AND'),
  ignoresOperators: ignores(/o\.classid = 'pg_operator'::regclass/),
  ignoresOverloads: ignores(/classid IN \(.*?\)/g),
  ignoresQualifiers: override(Tenants, 'placeInText', () => () => -1),
  sharesHiddenTables: override(Tenants, 'hasHiddenTables', () => () => false),
  sharesFunctions: override(Tenants, 'readsThroughFunctions', () => () => false),
  sharesUnfollowedTables: override(Tenants, 'areFollowed', () => () => true),
  keepsAnswers: override(Tenants, 'isCurrent', () => () => true),
  keepsShapes: override(Tenants, 'hasSameTables', () => () => true),
  trustsDescriptions: override(Tenants, 'isAsDescribed', () => async () => true),
};

/** Sets how long loads wait for analyses and probes, until the result is called. By default, a busy machine changes no outcome. */
export function setTrackerWait(ms = 60_000): () => void {
  return override(Tracker, 'maxWaitMs', () => () => ms)();
}
