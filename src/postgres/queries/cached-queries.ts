/**
 * Answers the reads of caching pools from the cache. docs/internals/cached-queries.md has the rules.
 *
 *   is the cache current? ──> the verdict ──> does it pay? ──> the session ──> the cache ──> a hit
 *            │ no                 │ passes         │ no            │ unusable      │ a miss
 *            └────────────────────┴────────────────┴───────────────┴─> database    └──> probe, query, store
 *
 * A miss runs on the connection that its caller already holds, so it never waits for the pool. Its caller gets its own result or
 * error straight from that connection. The loader resolves to undefined unless the result may be shared, and every other caller then
 * sends the query itself.
 */
import type { LoaderContext } from '../../client/adapter-api.js';
import type { Cache, CachedQueryStats } from '../../client/index.js';
import { within } from '../../engines/index.js';
import type { OwnQuery } from '../analysis/analysis.pure.js';
import type { Catalog } from '../catalog/catalog.pure.js';
import type { Follower } from '../follower/follower.js';
import { extendHash, PASSED, SeenKeys } from '../pools/seen-keys.pure.js';
import type { QuerySource, SessionFacts } from '../pools/sent-query.js';
import type { Tracker } from '../pools/tracker.js';
import type { Effect } from './effects.pure.js';
import * as reasons from './pass-reasons.pure.js';
import { type Account, costOfMiss, MAX_COST, nextQueryMs } from './payoff.pure.js';
import { checkOf } from './result-check.js';
import { ResultTags } from './result-tags.js';
import { digestOf, type Read, Statements } from './statements.js';
import { encodeResult, MAX_RESULT_LENGTH, type RawResult } from './stored-results.pure.js';
import { effectOfNew, Verdicts } from './verdicts.js';
import { WriteWaits } from './write-waits.js';

const TOO_LARGE = reasons.tooLarge(MAX_RESULT_LENGTH);
/** The caller of a hit waits this long at most for the option `verify`. */
const MAX_CHECK_MS = 30_000;

/** One call that may use the cache. */
export interface Admission {
  readonly read: Read;
  /** The parameters as they are sent, in JSON. */
  readonly values: string;
  readonly account: Account;
  /** See `SeenKeys`. */
  readonly usedMs: number | undefined;
}

/** The connection of a call. Exactly one of `serve`, `run` and `pass` is called, and answers the caller. */
export interface QueryConnection {
  readonly source: QuerySource;
  readonly session: SessionFacts;
  readonly parameters: readonly unknown[];
  /** The call does not wait longer than this for the cache, or for another caller. */
  readonly maxWaitMs: number;
  /** Resolves to undefined if the statement fails. */
  ask(statement: OwnQuery): Promise<string | undefined>;
  serve(result: RawResult): void;
  /** Sends the query. It resolves to undefined if that has failed, or if the session has changed in the meantime. */
  run(): Promise<RawResult | undefined>;
  /** Sends the query without answering the caller. It resolves to undefined if that has failed. */
  reload(): Promise<RawResult | undefined>;
  pass(effect: Effect): void;
}

/** What happens to one call between its look-up and its answer. */
interface Lookup extends Admission {
  readonly connection: QueryConnection;
  readonly key: string;
  /** True once the connection has been told how to answer the caller. */
  isDecided: boolean;
}

export class CachedQueries {
  readonly statements = new Statements();
  readonly writes: WriteWaits;
  readonly #follower: Follower;
  readonly #tracker: Tracker;
  readonly #results: Cache;
  readonly #tags: ResultTags;
  readonly #verdicts: Verdicts;
  readonly #seen = new SeenKeys();
  readonly #sessionDigests = new WeakMap<SessionFacts, string>();

  /** @param results The part of the cache that holds the results. */
  constructor(follower: Follower, tracker: Tracker, results: Cache) {
    this.#follower = follower;
    this.#tracker = tracker;
    this.#results = results;
    this.#tags = new ResultTags(follower, tracker.probes, results);
    this.writes = new WriteWaits(follower);
    this.#verdicts = new Verdicts(tracker.analyses, () => follower.around);
    follower.countQueries = () => this.counts();
  }

  now(): number {
    return this.#follower.around.now();
  }

  counts(): CachedQueryStats {
    const { unconfirmedWrites } = this.writes;
    return { ...this.statements.counts(), reloads: this.#tags.reloads.counts(), unconfirmedWrites };
  }

  /** Returns true if `judge` should be called before `obstacleOf`. An analysis takes about ten queries, so a first call gets none. */
  needsVerdict(read: Read): boolean {
    const catalog = this.#follower.catalog.latest;
    const verdict = this.#verdicts.of(read, catalog);
    if (verdict === undefined) return catalog !== undefined && read.statement.counts.passed > 0;
    return verdict.pass !== undefined && this.now() >= verdict.untilMs;
  }

  judge(read: Read, source: QuerySource, session: SessionFacts): void {
    const catalog = this.#follower.catalog.latest;
    if (catalog !== undefined) this.#verdicts.judge(read, source, session, catalog);
  }

  /** Returns why no call of a read may use the cache at the moment. */
  obstacleOf(read: Read): reasons.Pass | undefined {
    const verdict = this.#verdicts.of(read, this.#follower.catalog.latest);
    if (verdict?.pass !== undefined) return verdict.pass;
    if (!this.isCurrent()) return reasons.BEHIND;
    return verdict === undefined ? reasons.NEW : undefined;
  }

  effectOf(read: Read): Effect {
    return this.#verdicts.of(read, this.#follower.catalog.latest)?.effect ?? effectOfNew(read.text);
  }

  /** Decides whether a call is worth a look-up. This needs no session, so a statement that is off costs no further query. */
  admit(read: Read, values: string): Admission | reasons.Pass {
    const nowMs = this.now();
    const hash = extendHash(read.hash, values);
    const usedMs = this.#seen.usedMs(hash);
    const account = usedMs === undefined ? read.statement.newKeys : read.statement.repeatedKeys;
    const isAdmitted = account.admits(nowMs);
    this.#seen.note(hash, isAdmitted ? nowMs : PASSED);
    if (isAdmitted) return { read, values, account, usedMs };
    return read.statement.unstored ?? (usedMs === undefined ? reasons.RARELY_REPEATED : reasons.OFTEN_MISSED);
  }

  lookUp({ read, values, account, usedMs }: Admission, connection: QueryConnection): void {
    const key = digestOf(this.digestOfSession(connection.session) + read.digest + values);
    const lookup: Lookup = { read, values, account, usedMs, connection, key, isDecided: false };
    const obstacle = this.obstacleOfSession(connection.session);
    if (obstacle !== undefined) return void this.#pass(lookup, obstacle);
    const timer = Number.isFinite(connection.maxWaitMs)
      ? this.#follower.around.time.later(() => onValue(undefined), connection.maxWaitMs, true)
      : undefined;
    const onValue = (value: unknown): void => {
      timer?.cancel();
      if (!lookup.isDecided) this.#serve(lookup, value);
    };
    this.#results
      .getOrLoad(key, (context) => this.#load(lookup, context as LoaderContext))
      .then(onValue, () => onValue(undefined));
  }

  // The next four methods are public so that mutants can override them.

  isCurrent(): boolean {
    return this.#follower.isTrusted() && !this.writes.isBehind();
  }

  obstacleOfSession({ hasTemporarySchema, server }: SessionFacts): reasons.Pass | undefined {
    if (hasTemporarySchema) return reasons.TEMPORARY;
    return this.#tracker.servers.isFollowed(server) === true ? undefined : reasons.SERVER;
  }

  digestOfSession(session: SessionFacts): string {
    let digest = this.#sessionDigests.get(session);
    if (digest === undefined) {
      digest = digestOf(JSON.stringify(session.signature));
      this.#sessionDigests.set(session, digest);
    }
    return digest;
  }

  /** The analysis is of no use if the reader had announced another catalog when the load lease was granted. */
  isAnnounced(catalog: Catalog, announced: Catalog | undefined): boolean {
    return catalog === announced;
  }

  #pass(lookup: Lookup, pass: reasons.Pass): void {
    lookup.isDecided = true;
    this.statements.countPass(lookup.read.statement, pass);
    lookup.connection.pass(this.effectOf(lookup.read));
  }

  #serve(lookup: Lookup, value: unknown): void {
    const { statement } = lookup.read;
    const result = statement.resultIn(value);
    if (result === undefined) return void this.#pass(lookup, statement.unstored ?? reasons.UNANSWERED);
    lookup.isDecided = true;
    lookup.account.onHit(statement.queryMs);
    this.statements.countUse(statement, 'served');
    const { verifier, around } = this.#follower;
    const { read, key, connection } = lookup;
    if (!verifier?.isDue()) return void connection.serve(result);
    let isServed = false;
    // The connection belongs to its next caller as soon as this one has its result.
    const reload = async (): Promise<RawResult | undefined> => (isServed ? undefined : connection.reload());
    const check = verifier.check(checkOf(read.statement, () => this.#results.peek(key), reload));
    void within(around.time, Math.min(connection.maxWaitMs, MAX_CHECK_MS), check).then(() => {
      isServed = true;
      connection.serve(result);
    });
  }

  async #load(lookup: Lookup, context: LoaderContext): Promise<string | undefined> {
    const { read, account, usedMs, connection } = lookup;
    const { text, statement } = read;
    const { source, session, parameters } = connection;
    const catalog = this.#follower.catalog.latest;
    if (lookup.isDecided || !context.mayBeStored || catalog === undefined) return undefined;
    const query = { text, parameters, source };
    const isWorthPlan = usedMs !== undefined || this.#tracker.analyses.isKnown(query, session);
    const plan = isWorthPlan ? this.#verdicts.plan(query, session, catalog) : reasons.NEW;
    if ('label' in plan) {
      account.onMiss(1, this.now());
      if (plan !== reasons.NEW) statement.unstored = plan;
      return void this.#pass(lookup, plan);
    }
    lookup.isDecided = true;
    this.statements.countUse(statement, 'missed');
    const announced = this.#follower.catalog.current();
    const startMs = this.now();
    const tagsOf = await this.#tags.prepare({
      key: lookup.key,
      query: statement.query,
      plan,
      catalog,
      usedMs: usedMs === PASSED ? undefined : usedMs,
      slowMs: this.#tracker.maxWaitMs() / 2,
      ask: connection.ask,
    });
    const sentMs = this.now();
    const result = await connection.run();
    const endMs = this.now();
    const stored = result && encodeResult(result);
    const isTooLarge = result !== undefined && stored === undefined;
    account.onMiss(isTooLarge ? MAX_COST : costOfMiss(usedMs, sentMs - startMs, endMs - sentMs), endMs);
    statement.queryMs = nextQueryMs(statement.queryMs, endMs - sentMs);
    statement.unstored = isTooLarge ? TOO_LARGE : undefined;
    if (isTooLarge) statement.lastPass = TOO_LARGE;
    if (stored === undefined || !this.isAnnounced(catalog, await announced)) return undefined;
    const tags = tagsOf(result as RawResult, context.tags);
    if (tags === undefined) return undefined;
    context.tags = tags;
    return stored;
  }
}
