/** Each mutant disables one rule of docs/internals/tracking-queries.md. Most of those of rules 2 to 6 are in ../analysis. */
import { override } from '../../client/mutant.testkit.js';
import { probeOf } from '../analysis/probe.pure.js';
import { CatalogKeeper } from '../log/catalog-keeper.js';
import { ConnectionSession } from '../pg/connection-session.js';
import { TrackedPool } from '../pg/tracked-pool.js';
import { Analyses } from './analyses.js';
import { KnownServers } from './known-servers.js';
import { LoaderRows } from './loader-rows.js';
import { QueryContext } from './query-contexts.js';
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
  trustsSourceCode: override(Tracker, 'readerOfSettings', () => () => undefined),
};

/** Sets how long loads wait for analyses and probes, until the result is called. By default, a busy machine changes no outcome. */
export function setTrackerWait(ms = 60_000): () => void {
  return override(Tracker, 'maxWaitMs', () => () => ms)();
}
