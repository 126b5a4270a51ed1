/** Each mutant disables one rule of docs/internals/cached-queries.md. */
import { override } from '../../client/mutant.testkit.js';
import { CachingClient } from '../pg/caching-client.js';
import { CallQueue } from '../pg/call-queue.js';
import { TrackedClient } from '../pg/tracked-client.js';
import { TrackedPool } from '../pg/tracked-pool.js';
import { CachedQueries } from './cached-queries.js';
import { LOADER, TRANSACTION } from './pass-reasons.pure.js';
import { Account } from './payoff.pure.js';
import { ResultTags } from './result-tags.js';
import { Verdicts } from './verdicts.js';
import { WriteWaits } from './write-waits.js';

const ignoresObstacle = (ignored: unknown) =>
  override(
    CachingClient,
    'obstacleOf',
    (original) =>
      function (this: CachingClient, call, read) {
        const obstacle = original.call(this, call, read);
        return obstacle === ignored ? undefined : obstacle;
      },
  );

export const queryMutants = {
  /** Rule 1 */
  ignoresOrder: override(CallQueue, 'take', () => (start) => start()),
  /** Rule 2 */
  cachesDoubts: override(
    Verdicts,
    'planOf',
    (original) =>
      function (this: Verdicts, { analysis, parameters }, source, catalog) {
        const doubts = { functions: [], timeParameters: [], readsSettings: false };
        return original.call(this, { analysis: { ...analysis, ...doubts }, parameters }, source, catalog);
      },
  ),
  /** Rule 3 */
  cachesInTransactions: ignoresObstacle(TRANSACTION),
  cachesInLoaders: ignoresObstacle(LOADER),
  /** Rule 4 */
  sharesAcrossSessions: override(CachedQueries, 'digestOfSession', () => () => ''),
  trustsAnySession: override(CachedQueries, 'obstacleOfSession', () => () => undefined),
  /** Rule 5 */
  keepsSession: override(TrackedClient, 'forgetSession', () => () => {}),
  /** Rule 6 */
  usesOldCatalog: override(CachedQueries, 'isAnnounced', () => () => true),
  /** Rule 7 */
  omitsDefinitions: override(ResultTags, 'withDefinitions', () => (tags) => [...tags]),
  /** Rule 14 */
  probesAfterQuery: override(
    CachedQueries,
    'lookUp',
    (original) =>
      function (this: CachedQueries, admission, connection) {
        let result: ReturnType<typeof connection.run> | undefined;
        const run = (): typeof result & object => (result ??= connection.run());
        const ask: typeof connection.ask = (probe) => run().then(() => connection.ask(probe));
        original.call(this, admission, { ...connection, run, ask });
      },
  ),
  trustsAnyResult: override(ResultTags, 'keyPositionOf', () => () => 0),
  /** Rule 8 */
  waitsForOthers: override(
    CachedQueries,
    'lookUp',
    (original) =>
      function (this: CachedQueries, admission, connection) {
        original.call(this, admission, { ...connection, maxWaitMs: Number.POSITIVE_INFINITY });
      },
  ),
  /** Rule 9 */
  skipsWaits: override(WriteWaits, 'wait', () => () => undefined),
  missesChainedCommits: override(
    CachingClient,
    'takeCommitted',
    (original) =>
      function (this: CachingClient, isInTransaction) {
        return isInTransaction ? undefined : original.call(this, isInTransaction);
      },
  ),
  /** Rule 10 */
  waitsWithConnection: override(TrackedPool, 'query', () => (query, given) => query(...given)),
  /** Rule 11 */
  alwaysWaits: override(WriteWaits, 'isSlow', () => () => false),
  /** Rule 12 */
  missesOwnWrites: override(WriteWaits, 'isBehind', () => () => false),
  trustsForever: override(
    CachedQueries,
    'isCurrent',
    () =>
      function (this: CachedQueries) {
        return !this.writes.isBehind();
      },
  ),
  /** Rule 13 */
  neverTurnsOff: override(Account, 'admits', () => () => true),
};

/** Sets how long writes wait for the cache, until the result is called. By default, a busy machine changes no outcome. */
export function setWriteWait(ms = 60_000): () => void {
  return override(WriteWaits, 'maxWaitMs', () => () => ms)();
}
