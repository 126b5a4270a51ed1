/** Each mutant disables one rule of docs/internals/cached-queries.md. */

import { AdapterMemory } from '../../client/adapter-api.js';
import { waitsForRefusedLoads } from '../../client/load/contention-mutant.testkit.js';
import { override } from '../../client/mutant.testkit.js';
import { analyze } from '../analysis/analysis.pure.js';
import { Channel } from '../channel/channel.js';
import { Protocol } from '../channel/protocol.pure.js';
import { UnreadTables } from '../channel/unread-tables.pure.js';
import { AlterationWatch } from '../pg/alteration-watch.js';
import { CachedCall } from '../pg/cached-call.js';
import { CachingClient } from '../pg/caching-client.js';
import { CallQueue } from '../pg/call-queue.js';
import { ClientCall } from '../pg/client-call.js';
import { ConnectionSession } from '../pg/connection-session.js';
import { OwnQueries } from '../pg/own-queries.js';
import type { TrackedClient } from '../pg/tracked-client.js';
import { TrackedPool } from '../pg/tracked-pool.js';
import { TrackedSource } from '../pg/tracked-source.js';
import { Analyses } from '../pools/analyses.js';
import { KnownServers } from '../pools/known-servers.js';
import { Tenants } from '../pools/tenants.js';
import { AnnouncedCatalog } from './announced-catalog.js';
import { CachedQueries } from './cached-queries.js';
import { ClearWatch } from './clear-watch.js';
import { LOADER, TRANSACTION } from './pass-reasons.pure.js';
import { Account } from './payoff.pure.js';
import { ResultKeys } from './result-keys.js';
import { ResultStore } from './result-store.js';
import { ResultTags } from './result-tags.js';
import { Verdicts } from './verdicts.js';
import { WriteWaits } from './write-waits.js';

const ignoresObstacle = (ignored: unknown) =>
  override(
    CachedCall,
    'obstacle',
    (original) =>
      function (this: CachedCall) {
        const obstacle = original.call(this);
        return obstacle === ignored ? undefined : obstacle;
      },
  );

export const queryMutants = {
  /** Rule 1. Only calls overlap. Two loans of one connection would lose a tree, which causes a needless load instead of a wrong row. */
  ignoresOrder(): () => void {
    const borrowed = new WeakSet<CallQueue>();
    /** The number of calls that are running out of turn. */
    const overtaking = new WeakMap<CallQueue, number>();
    const undo = [
      override(
        TrackedSource as unknown as { prototype: { lend(tracked: TrackedClient): void } },
        'lend',
        (original) =>
          function (this: unknown, tracked) {
            borrowed.add(tracked.calls);
            original.call(this, tracked);
          },
      )(),
      override(
        CallQueue,
        'take',
        (original) =>
          function (this: CallQueue, start) {
            if (this.isFree || borrowed.has(this)) return original.call(this, start);
            overtaking.set(this, (overtaking.get(this) ?? 0) + 1);
            start();
          },
      )(),
      override(
        CallQueue,
        'end',
        (original) =>
          function (this: CallQueue, answer) {
            const count = overtaking.get(this) ?? 0;
            borrowed.delete(this);
            if (count === 0) return original.call(this, answer);
            overtaking.set(this, count - 1);
            answer();
          },
      )(),
      // Otherwise, the calls that overlap would end the caching.
      isolationMutants.trustsSubclasses(),
    ];
    return () => void undo.map((one) => one());
  },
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
  sharesAcrossSessions: override(ResultKeys, 'digestOfSession', () => () => ''),
  trustsAnySession: override(CachedQueries, 'obstacleOfSession', () => () => undefined),
  /** Rule 5 */
  keepsSession: override(ConnectionSession, 'forget', () => () => {}),
  /** Rule 6 */
  usesOldCatalog: override(CachedQueries, 'isAnnounced', () => () => true),
  /** Rule 7 */
  /** Rule 14 */
  probesAfterQuery: override(
    CachedQueries,
    'answer',
    (original) =>
      function (this: CachedQueries, call, read) {
        const [run, ask] = [call.run.bind(call), call.ask.bind(call)];
        let result: ReturnType<typeof run> | undefined;
        call.run = (session) => (result ??= run(session));
        call.ask = (probe) => call.run(call.latestSession as never).then(() => ask(probe));
        original.call(this, call, read);
      },
  ),
  trustsAnyResult: override(ResultTags, 'keyPositionOf', () => () => 0),
  /** Rule 8 */
  waitsForOthers: override(CachedQueries, 'maxWaitMs', () => () => Number.POSITIVE_INFINITY),
  /** Rule 9 */
  skipsWaits: override(WriteWaits, 'wait', () => (_, flag) => void flag?.lower()),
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
  missesOwnWrites(): () => void {
    const undo = [override(WriteWaits, 'holdReads', () => () => {})(), channelMutants.raisesNoFlags()];
    return () => void undo.map((one) => one());
  },
  trustsForever: override(CachedQueries, 'isCurrent', () => () => true),
  /** Rule 13 */
  neverTurnsOff: override(Account, 'admits', () => () => true),
};

/** These give one user the rows of another. */
export const isolationMutants = {
  /** Rule 4 */
  sharesAcrossDatabases: override(ResultKeys, 'databaseOf', () => () => ''),
  sharesAcrossDeclarations: override(ResultKeys, 'declarationsOf', () => () => ''),
  sharesAcrossTunings: override(ResultKeys, 'tuningOf', () => () => ''),
  trustsSubclasses: override(AlterationWatch, 'isHarmless', () => () => true),
  /** Rule 15 */
  storesPrivateResults: override(Verdicts, 'whyPrivate', () => () => undefined),
  servesPrivateSessions: override(ResultKeys, 'hasPrivateState', () => () => false),
  exploresNothing: override(CachedQueries, 'isExplored', () => () => true),
};

/** These keep too much or too little when a definition changes. */
export const definitionMutants = {
  /** Rule 7 */
  omitsDefinitions: override(Analyses, 'isPlain', () => () => true),
  findsNothingPlain: override(Analyses, 'isPlain', () => () => false),
  /** Rule 13 */
  analyzesAtOnce: override(Verdicts, 'callsBetweenAnalyses', () => () => 0),
};

/** These concern an application with many tenants. All but the first break rule 13, so that its statements never warm up. */
export const tenancyMutants = {
  /** Rule 18 of tracking-queries.md */
  keepsTablesOfModel: override(
    Tenants,
    'derive',
    () =>
      ({ outline, facts }, _tenant, catalog) =>
        analyze(outline, facts, catalog),
  ),
  chargesPendingAnalyses: override(CachedQueries, 'isCharged', () => () => true),
  confusesKeysOfTenants: override(CachedQueries, 'hashInSession', () => (hash) => hash),
  analyzesEachTenant: override(Tenants, 'find', () => () => undefined),
  waitsForSecondCall: override(Analyses, 'hasOtherSchemas', () => () => false),
};

/** These let the application notice the library. */
export const disturbanceMutants = {
  /** Rule 16 */
  opensTransactions: override(
    OwnQueries,
    'ask',
    (original) =>
      async function (this: OwnQueries, ...statements) {
        await original.call(this, { text: 'BEGIN', values: [] });
        const answer = await original.call(this, ...statements);
        this.send([{ text: 'ROLLBACK', values: [] }], () => {});
        return answer;
      },
  ),
  abandonsOwnQueries: override(OwnQueries, 'liftTimeout', () => () => {}),
  waitsWhileBorrowing: override(
    KnownServers,
    'borrow',
    () =>
      function (this: KnownServers, source, work) {
        return source.use(async (spare) => ((await this.isFollowed(spare.server)) ? work(spare) : undefined));
      },
  ),
  /** Rule 17 */
  spendsTimeLimit: override(ClientCall, 'silentMs', () => () => Number.POSITIVE_INFINITY),
  /** Rule 18 */
  waitsForRefusedLoads,
};

/** These break the rules for hits from memory and for flags. The rules of the protocol itself have theirs in the simulator. */
export const channelMutants = {
  /** Rule 19 */
  raisesNoFlags: override(WriteWaits, 'raise', () => () => undefined),
  flagsOnlyCommits: override(CachingClient, 'mayCommit', () => (reach) => reach.commits),
  ignoresFlags: override(CachedQueries, 'flagsOn', () => () => []),
  flagsLate: override(TrackedPool, 'raiseEarly', () => () => {}),
  /** Rule 6 */
  keepsAnnouncement: override(AnnouncedCatalog, 'forget', () => () => {}),
  remembersWithoutGrant: override(AnnouncedCatalog, 'mayRemember', () => () => true),
  withdrawsSilently: override(Channel, 'dropEverywhere', () => () => undefined),
  /** Rule 20 */
  keepsOvertakenResults: override(AdapterMemory, 'stamp', () => () => Number.POSITIVE_INFINITY),
  recallsWithoutGrant: override(ResultStore, 'mayRecall', () => () => true),
  /** Rule 21 */
  forgetsNothing: override(CachedQueries, 'forget', () => () => undefined),
  watchesNoClears: override(
    ClearWatch,
    'check',
    () =>
      async function (this: ClearWatch) {
        this.untilMs = Number.POSITIVE_INFINITY;
      },
  ),
  /** Rule 22 */
  skipsAnyPool: override(TrackedPool, 'mayBeSkipped', () => () => true),
  trustsBusyConnections: override(
    TrackedPool,
    'sharedSession',
    () =>
      function (this: TrackedPool) {
        return [...this.members][0].caching.session;
      },
  ),
  /** Rule 23 */
  forgetsUnpublished: override(WriteWaits, 'invalidateUnfollowed', () => async () => {}),
};

/** These break rule 24, on the tables that nobody reads from the cache. */
export const standingMutants = {
  marksEveryWrite: override(Protocol, 'needsMark', () => () => true),
  neverAsks: override(Protocol, 'askToLower', () => () => {}),
  standsBesideLoaders: override(
    Protocol,
    'mayHaveLoaders',
    (original) =>
      function (this: Protocol, nowMs) {
        return original.call(this, nowMs) && false;
      },
  ),
  takesLocksForRows: override(
    WriteWaits,
    'wait',
    (original) =>
      function (this: WriteWaits, write, flag) {
        return original.call(this, write === 'lock' ? 'rows' : write, flag);
      },
  ),
};

/** Lets flags stand after this many writes, however often reads ask for their end, until the result is called. */
export function setStandingPause(writes: number): () => void {
  const undo = (['firstPause', 'maxPause'] as const).map((name) =>
    override(UnreadTables, name, () => () => writes)(),
  );
  return () => undo.forEach((one) => void one());
}

/** Sets how long a read waits for a flag, until the result is called. */
export function setReadWait(ms: number): () => void {
  return override(Channel, 'readWaitMs', () => () => ms)();
}

/** Sets how long writes wait for the cache, until the result is called. By default, a busy machine changes no outcome. */
export function setWriteWait(ms = 60_000): () => void {
  return override(WriteWaits, 'maxWaitMs', () => () => ms)();
}
