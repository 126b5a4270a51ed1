/**
 * Each mutant disables one rule of docs/internals/following-postgres.md by overriding the method that applies it. A test that
 * still passes with the mutant does not protect the rule.
 */
import { type Mutant, override } from '../client/mutant.testkit.js';
import { Catalog, Table } from './catalog/catalog.pure.js';
import { ALL, UNFOLLOWED } from './catalog/tags.pure.js';
import { LoaderCatalog } from './coordination/loader-catalog.js';
import { SharedCatalog } from './coordination/shared-catalog.js';
import { SharedKeys } from './coordination/shared-keys.js';
import { SharedNames } from './coordination/shared-names.js';
import { SharedSecret } from './coordination/shared-secret.js';
import { ServerRules } from './database/server-rules.pure.js';
import { ElectionRules } from './election/election.pure.js';
import { Lookout } from './election/lookout.js';
import { Follower } from './follower/follower.js';
import { FollowerRun } from './follower/follower-run.js';
import { CatalogKeeper } from './log/catalog-keeper.js';
import { Changes } from './log/changes.pure.js';
import { Batch, LogBuffer } from './log/log-buffer.pure.js';
import { LogReader } from './log/log-reader.js';
import { OtherCommits } from './log/other-commits.pure.js';
import { SchemaChecks } from './log/schema-checks.js';
import { Waits } from './log/visibility-waits.js';
import { FollowedLoads } from './reads/followed-loads.js';
import { AddressWatch } from './trust/address-watch.js';
import { Marks } from './trust/marks.js';
import { Trust } from './trust/trust.pure.js';

function withoutDeleting(omitted: string): Mutant {
  return override(
    SharedKeys,
    'deleteTags',
    (original) =>
      function (this: SharedKeys, tags) {
        return original.call(
          this,
          tags.filter((tag) => tag !== omitted),
        );
      },
  );
}

export const mutants = {
  /** Rule 1 */
  invalidatesBeforeVisible: override(Waits, 'untilVisible', () => async () => {}),
  /** Rule 2 */
  ignoresReplicas: override(Waits, 'untilReplayed', () => async () => {}),
  assumesSameReplicas: override(LoaderCatalog, 'coversReplicas', () => () => true),
  /** Rule 3 */
  usesAnyColumn: override(Table, 'hasOldValue', () => () => true),
  ignoresMissingValues: override(
    Changes,
    'addRow',
    (original) =>
      function (this: Changes, row, catalog) {
        original.call(this, { ...row, valuesOf: (column) => row.valuesOf(column) ?? [] }, catalog);
      },
  ),
  omitsNewValues: override(
    Changes,
    'addRow',
    (original) =>
      function (this: Changes, row, catalog) {
        original.call(this, { ...row, newValuesOf: () => [] }, catalog);
      },
  ),
  omitsDepartures: withoutDeleting('101:-'),
  omitsArrivals: withoutDeleting('101:+'),
  ignoresOldProcesses: override(CatalogKeeper, 'noteProcess', () => () => false),
  /** Rule 4 */
  spellsWithString: override(Table, 'keyTypeOf', () => () => 'text'),
  /** Rule 5 */
  followsAnyTable: override(Catalog, 'canFollow', () => () => true),
  keepsUnfollowedValues: withoutDeleting(UNFOLLOWED),
  /** Rule 6 */
  ignoresSchemaChanges: override(Catalog, 'differences', () => () => []),
  keepsFirstCatalog: override(LoaderCatalog, 'current', (original) => {
    const first = new WeakMap<LoaderCatalog, Catalog | undefined>();
    return async function (this: LoaderCatalog) {
      first.set(this, first.get(this) ?? (await original.call(this)));
      return first.get(this);
    };
  }),
  confirmsWithoutCatalog: override(CatalogKeeper, 'checkIfAltered', () => async () => {}),
  /** Rule 7 */
  trustsNewTableAtOnce: override(CatalogKeeper, 'mustHold', () => async () => false),
  trustsNewSlotAtOnce: override(Waits, 'untilOlderTransactionsEnd', () => async () => {}),
  /** Rule 8 */
  confirmsOnReceipt: override(LogBuffer, 'isIdle', () => () => true),
  /** Rule 9 */
  trustsForever: override(
    Trust,
    'isTrusted',
    () =>
      function (this: Trust) {
        return this.confirmedNumber > 0;
      },
  ),
  trustsNearCacheForever: () => {
    const original = Object.getOwnPropertyDescriptor(Follower.prototype, 'nearUntilMs') as PropertyDescriptor;
    Object.defineProperty(Follower.prototype, 'nearUntilMs', { get: () => Number.POSITIVE_INFINITY });
    return () => void Object.defineProperty(Follower.prototype, 'nearUntilMs', original);
  },
  /** Rule 10 */
  skipsTheLog: override(
    Trust,
    'send',
    (original) =>
      function (this: Trust, nowMs) {
        const number = original.call(this, nowMs);
        this.confirm({ number, checkAgeMs: 0 }, nowMs);
        return number;
      },
  ),
  /** Rule 11 */
  keepsSlotWhenStuck: override(ElectionRules, 'isStuck', () => () => false),
  keepsLogWithoutLimit: override(ServerRules, 'holdsTooMuchLog', () => () => false),
  /** Rule 12 */
  keepsValuesAfterGap: withoutDeleting(ALL),
  /** Rule 13 */
  ignoresKeepalives: override(LogBuffer, 'isIdle', () => () => false),
  /** Rule 14 */
  actsAsStandby: override(ServerRules, 'wouldActAsStandby', () => () => false),
  /** Rule 15 */
  ignoresTruncation: override(Changes, 'addTruncation', () => () => {}),
  collectsWithoutLimit: override(Changes, 'isTooLarge', () => () => false),
  /** Rule 16 */
  nestsWithoutBarriers: override(FollowedLoads, 'mayUseHits', () => async () => true),
  /** Rule 17 */
  trustsRestoredCache: override(CatalogKeeper, 'hasRolledBack', () => () => false),
  toleratesOtherCatalog: override(CatalogKeeper, 'isContradicted', () => () => false),
  sharesWithRival: override(FollowerRun, 'checkForRival', () => () => {}),
  startsBesideRival: override(CatalogKeeper, 'findsRivalAtStart', () => async () => false),
  /** Rule 18 */
  leavesNearCacheBehind: override(FollowerRun, 'catchUpNear', () => async () => {}),
  /** Rule 19 */
  keepsFirstServer: override(AddressWatch, 'check', () => async () => {}),
  confirmsOnAnyServer: override(AddressWatch, 'leadsTo', () => async () => true),
  keepsTrustAfterSwitch: override(Trust, 'revoke', () => () => {}),
  toleratesOtherReader: override(CatalogKeeper, 'hasRival', () => () => false),
  acceptsAnyStandby: override(Waits, 'isOfOtherPrimary', () => async () => false),
  /** Rule 20 */
  forgetsFormerServer: override(AddressWatch, 'watchFormerServers', () => async () => {}),
  /** Rule 21 */
  checksForEveryMark: override(SchemaChecks, 'mayShare', () => () => false),
  sharesAnyCheck: override(
    SchemaChecks,
    'mayShare',
    () =>
      ({ maxCheckAgeMs }) =>
        maxCheckAgeMs > 0,
  ),
  hidesAgeOfCheck: override(SchemaChecks, 'ageAt', () => () => 0),
  /** Rule 22 */
  asksForCheckOnce: override(Marks, 'needsNewCheck', (original) => {
    const asking = new WeakSet<Marks>();
    return function (this: Marks) {
      if (!original.call(this)) asking.delete(this);
      else if (!asking.has(this)) return Boolean(asking.add(this));
      return false;
    };
  }),
  obeysLastMark: override(
    Batch,
    'addAll',
    (original) =>
      function (this: Batch, later) {
        original.call(this, later);
        this.maxCheckAgeMs = later.maxCheckAgeMs;
      },
  ),
  /** Rule 23 */
  forgetsEarlierParts: override(
    LogBuffer,
    'receive',
    (original) =>
      function (this: LogBuffer, message, catalog) {
        if (message.kind === 'begin') original.call(this, { kind: 'abort', xid: message.xid }, catalog);
        original.call(this, message, catalog);
      },
  ),
  /** Rule 24 */
  checksAfterMarks: override(OtherCommits, 'mayPrecede', () => () => true),
  missesOtherCommits: override(OtherCommits, 'mayPrecede', () => () => false),
  /** Rule 25 */
  staysAwake: override(Marks, 'mayDoze', () => () => false),
  /** Rule 26 */
  pollsAlways: override(Lookout, 'isAlarmed', () => () => true),
  ignoresSignsOfLife: override(SharedKeys, 'signOfLife', (original) => {
    const last = new Map<string, string | undefined>();
    return async function (this: SharedKeys, role) {
      last.set(role, last.get(role) ?? (await original.call(this, role)));
      return last.get(role);
    };
  }),
  /** Rule 27 */
  forgetsUnmarkedWrites: override(LogReader, 'coverUnmarkedWrites', () => () => {}),
  /** Rule 28 */
  sharesNoCatalog: override(SharedCatalog, 'share', () => async () => {}),
  asksOutOfTurn: override(SharedKeys, 'takeTurn', () => async () => true),
  losesTurn: override(SharedKeys, 'renewTurn', () => async () => {}),
  /** Rule 29 */
  trustsAnyDescriptions: override(SharedCatalog, 'addsUp', () => () => true),
  keepsFirstNames: override(
    SharedNames,
    'versionOf',
    (original) =>
      function (this: SharedNames) {
        return original.call(this, '');
      },
  ),
  takesNamesOfAnyDatabase: override(SharedNames, 'versionOf', () => (version) => version.replace(' ', '')),
  /** Rule 30 */
  keepsOwnSecret: override(SharedSecret, 'obtain', () => async () => {}),
} satisfies Record<string, Mutant>;

export type MutantName = keyof typeof mutants;
