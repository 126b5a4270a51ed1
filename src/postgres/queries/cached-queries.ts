/**
 * Answers the reads of caching pools from the cache. docs/internals/cached-queries.md has the rules.
 *
 *   the verdict ──> is the cache current? ──> does it pay? ──> the session ──> the cache ──> a hit
 *        │ passes            │ no                  │ no            │ unusable      │ a miss
 *        └───────────────────┴─────────────────────┴───────────────┴─> database    └──> probe, query, store
 *
 * A miss runs on the connection that its caller already holds, so it never waits for the pool. Its caller gets its own result or
 * error straight from that connection. Unless the result may be shared, every other caller then sends the query itself.
 */
import type { Cache, CachedQueryStats } from '../../client/index.js';
import { within } from '../../engines/index.js';
import type { Catalog } from '../catalog/catalog.pure.js';
import type { Follower } from '../follower/follower.js';
import { runOutside } from '../pools/query-contexts.js';
import { extendHash, PASSED, SeenKeys } from '../pools/seen-keys.pure.js';
import type { SessionFacts } from '../pools/session-facts.js';
import { TUNABLE_SETTINGS } from '../pools/session-settings.pure.js';
import type { Tracker } from '../pools/tracker.js';
import type { Effect } from './effects.pure.js';
import * as reasons from './pass-reasons.pure.js';
import { type Account, costOfMiss, MAX_COST, nextQueryMs } from './payoff.pure.js';
import type { QueryCall } from './query-call.js';
import { checkOf } from './result-check.js';
import { ResultKeys } from './result-keys.js';
import { lookUp, type Turn } from './result-store.js';
import { ResultTags } from './result-tags.js';
import { type Read, Statements } from './statements.js';
import { encodeResult, MAX_RESULT_LENGTH } from './stored-results.pure.js';
import {
  type CalledFunctions,
  effectOfNew,
  functionsIn,
  type MissPlan,
  type Verdict,
  Verdicts,
} from './verdicts.js';
import { WriteWaits } from './write-waits.js';

const TOO_LARGE = reasons.tooLarge(MAX_RESULT_LENGTH);
/** The caller of a hit waits this long at most for the option `verify`. */
const MAX_CHECK_MS = 30_000;

/** Says that a call is worth a look-up. */
interface Admission {
  readonly account: Account;
  /** See `SeenKeys`. */
  readonly usedMs: number | undefined;
}

/** A call that has found no result, and whose turn it is to store one. */
interface OwnMiss extends Admission {
  readonly call: QueryCall;
  readonly read: Read;
  readonly verdict: Verdict;
  readonly session: SessionFacts;
  readonly key: string;
  readonly turn: Turn;
}

export class CachedQueries {
  readonly statements = new Statements();
  readonly writes: WriteWaits;
  readonly #follower: Follower;
  readonly #tracker: Tracker;
  readonly #results: Cache;
  readonly #keys: ResultKeys;
  readonly #tags: ResultTags;
  readonly #verdicts: Verdicts;
  readonly #seen = new SeenKeys();

  /** @param results The part of the cache that holds the results. */
  constructor(follower: Follower, tracker: Tracker, results: Cache) {
    this.#follower = follower;
    this.#tracker = tracker;
    this.#results = results;
    this.#keys = new ResultKeys(tracker.servers);
    this.#tags = new ResultTags(follower, tracker.probes, results);
    this.writes = new WriteWaits(follower);
    this.#verdicts = new Verdicts(tracker.analyses, () => follower.around);
    follower.countQueries = () => this.counts();
  }

  counts(): CachedQueryStats {
    const { unconfirmedWrites } = this.writes;
    return { ...this.statements.counts(), reloads: this.#tags.reloads.counts(), unconfirmedWrites };
  }

  /** Answers a call. If anything in the library fails, the caller gets the answer of the database. */
  answer(call: QueryCall, read: Read): void {
    this.#read(call, read).catch((error) => {
      call.finish(this.#effectOf(read));
      this.#follower.around.warn(
        `The query ${read.statement.query} was not cached because of an error: ${error}`,
      );
    });
  }

  /** Up to its first `await`, this runs synchronously, so a call that may not wait is sent at once. */
  async #read(call: QueryCall, read: Read): Promise<void> {
    const { source } = call;
    const { statement } = read;
    const { verifier, around } = this.#follower;

    if (this.#verdicts.isNeeded(read, this.#catalog)) {
      const session = call.mayWait ? await call.session() : call.latestSession;
      const catalog = this.#catalog;
      if (session && catalog) runOutside(() => this.#verdicts.judge(read, source, session, catalog));
    }
    const verdict = this.#verdicts.of(read, this.#catalog);
    if (verdict?.pass !== undefined) return this.#pass(call, read, verdict.pass);
    if (!this.isCurrent()) return this.#pass(call, read, reasons.BEHIND);
    if (verdict === undefined) return this.#pass(call, read, reasons.NEW);
    const obstacle = call.obstacle();
    if (obstacle !== undefined) return this.#pass(call, read, obstacle);

    // This needs no session, so a statement that is off costs no further query.
    const values = call.convertParameters();
    if (values === undefined) return this.#pass(call, read, reasons.CALL);
    const admission = this.#admit(read, values);
    if ('label' in admission) return this.#pass(call, read, admission);

    const session = await call.session();
    if (session === undefined) return this.#pass(call, read, reasons.UNANSWERED);
    const lateObstacle = call.obstacle() ?? this.obstacleOfSession(session);
    if (lateObstacle !== undefined) return this.#pass(call, read, lateObstacle);
    const { functions } = verdict;
    if (functions && !this.isExplored(functions, call, session))
      return this.#explore(call, read, functions, session);

    const key = this.#keys.keyOf({ read, values, source, session, callsFunctions: functions !== undefined });
    const maxWaitMs = this.maxWaitMs(call, session);
    const { value, turn } = await lookUp(this.#results, key, maxWaitMs, around.time);
    if (turn !== undefined)
      return this.#miss({ ...admission, call, read, verdict, session, key, turn }).finally(() => turn.end());
    const result = statement.resultIn(value);
    if (result === undefined) return this.#pass(call, read, statement.unstored ?? reasons.UNANSWERED);

    admission.account.onHit(statement.queryMs);
    this.statements.countUse(statement, 'served');
    if (verifier?.isDue()) {
      const check = checkOf(
        statement,
        () => this.#results.peek(key),
        () => call.reload(),
      );
      await within(around.time, Math.min(maxWaitMs, MAX_CHECK_MS), verifier.check(check));
    }
    call.serve(result);
  }

  async #miss(miss: OwnMiss): Promise<void> {
    const { call, read, session, key, turn, account, usedMs } = miss;
    const { statement } = read;
    const { now } = this.#follower.around;
    const plan = this.#planOf(miss);
    if ('label' in plan) {
      account.onMiss(1, now());
      if (plan !== reasons.NEW) statement.unstored = plan;
      return this.#pass(call, read, plan);
    }

    this.statements.countUse(statement, 'missed');
    const announced = this.#follower.catalog.current();
    const startMs = now();
    const tagsOf = await this.#tags.prepare({
      key,
      query: statement.query,
      plan,
      usedMs: usedMs === PASSED ? undefined : usedMs,
      slowMs: this.#tracker.maxWaitMs() / 2,
      ask: (probe) => call.ask(probe),
    });
    const sentMs = now();
    const result = await call.run(session);
    const endMs = now();
    call.finish('none');

    const stored = result && encodeResult(result);
    const isTooLarge = result !== undefined && stored === undefined;
    account.onMiss(isTooLarge ? MAX_COST : costOfMiss(usedMs, sentMs - startMs, endMs - sentMs), endMs);
    statement.queryMs = nextQueryMs(statement.queryMs, endMs - sentMs);
    statement.unstored = isTooLarge ? TOO_LARGE : undefined;
    if (isTooLarge) statement.lastPass = TOO_LARGE;
    if (result === undefined || stored === undefined) return;
    const tags = this.isAnnounced(plan.catalog, await announced) ? tagsOf(result, turn.tags) : undefined;
    if (tags !== undefined) turn.end({ stored, tags });
  }

  /**
   * Finds the names of the settings that can change the result of a statement with functions. PostgreSQL lists those of an extension
   * only after it has loaded its library, so the connection is asked just after it has run the statement. The caller does not wait for that.
   */
  async #explore(
    call: QueryCall,
    read: Read,
    functions: CalledFunctions,
    session: SessionFacts,
  ): Promise<void> {
    const { source } = call;
    for (const name of functions.namedSettings) source.settings.watch(name);
    this.statements.countPass(read.statement, reasons.NEW);
    const listed = (await call.run(session)) && call.ask(TUNABLE_SETTINGS);
    call.finish('none');
    if (source.settings.addTunable(await listed)) functions.exploredBy.add(source);
  }

  // The next five methods are public so that mutants can override them.

  isCurrent(): boolean {
    return this.#follower.isTrusted() && !this.writes.isBehind();
  }

  obstacleOfSession({ hidesNames, server }: SessionFacts): reasons.Pass | undefined {
    if (hidesNames) return reasons.TEMPORARY;
    return this.#tracker.servers.isFollowed(server) === true ? undefined : reasons.SERVER;
  }

  isExplored({ exploredBy }: CalledFunctions, { source }: QueryCall, session: SessionFacts): boolean {
    return exploredBy.has(source) && session.settingsVersion === source.settings.version;
  }

  /** A caller that waits for another one gets its whole time limit afterwards, so it fails a little later than without the cache. */
  maxWaitMs(call: QueryCall, session: SessionFacts): number {
    return Math.min(call.timeoutMs, session.timeoutMs) / 2;
  }

  /** The analysis is of no use if the reader had announced another catalog when the load lease was granted. */
  isAnnounced(catalog: Catalog, announced: Catalog | undefined): boolean {
    return catalog === announced;
  }

  get #catalog(): Catalog | undefined {
    return this.#follower.catalog.latest;
  }

  #effectOf(read: Read): Effect {
    return this.#verdicts.of(read, this.#catalog)?.effect ?? effectOfNew(read.text);
  }

  #pass(call: QueryCall, read: Read, pass: reasons.Pass): void {
    this.statements.countPass(read.statement, pass);
    call.finish(this.#effectOf(read));
  }

  #admit(read: Read, values: string): Admission | reasons.Pass {
    const nowMs = this.#follower.around.now();
    const hash = extendHash(read.hash, values);
    const usedMs = this.#seen.usedMs(hash);
    const account = usedMs === undefined ? read.statement.newKeys : read.statement.repeatedKeys;
    const isAdmitted = account.admits(nowMs);
    this.#seen.note(hash, isAdmitted ? nowMs : PASSED);
    if (isAdmitted) return { account, usedMs };
    return read.statement.unstored ?? (usedMs === undefined ? reasons.RARELY_REPEATED : reasons.OFTEN_MISSED);
  }

  #planOf({
    call: { source, parameters },
    read,
    verdict,
    session,
    usedMs,
  }: OwnMiss): MissPlan | reasons.Pass {
    const query = { text: read.text, parameters, source };
    const catalog = this.#catalog;
    const isWorthPlan = usedMs !== undefined || this.#tracker.analyses.isKnown(query, session);
    if (catalog === undefined || !isWorthPlan) return reasons.NEW;
    const plan = this.#verdicts.plan(query, session, catalog);
    if ('label' in plan || verdict.functions || !plan.analysis.callsFunctions) return plan;
    // The verdict comes from another role or search path, under which the statement calls no function. This key lacks their inputs.
    read.statement.verdict = { ...verdict, functions: functionsIn(plan) };
    return reasons.NEW;
  }
}
