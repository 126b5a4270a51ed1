/**
 * Knows the session of one connection, which is its role, search path, settings and temporary objects, and asks for it when necessary.
 *
 *      ┌──────── a statement may have changed the session, the question has failed, or its answer is too old ────────┐
 *      v                                                                                                             │
 *   unknown ──ask──> asking ──the answer──> known ──a statement sets a custom setting──> partly known ───────────────┘
 *                      ^                                                                      │
 *                      └─────────────────────────────────ask──────────────────────────────────┘
 *
 * A question is sent in order with the application's statements, so its answer describes the session of the next one.
 */
import type { Client } from 'pg';
import { assert } from '../../base/index.js';
import { hostTime } from '../../engines/index.js';
import type { TextDescription } from '../analysis/query-text.pure.js';
import { ANY_SETTING } from '../analysis/settings.pure.js';
import type { DescribedText } from '../pools/described-texts.js';
import { MAX_UNREACHED_MS } from '../pools/known-servers.js';
import { asOwnWork, runOutside } from '../pools/query-contexts.js';
import type { SessionQuestion } from '../pools/sent-query.js';
import { type SessionFacts, SessionQuery } from '../pools/session-facts.js';
import {
  mentionsPath,
  type PoolSettings,
  setsOnlyLocally,
  settingsSetBy,
} from '../pools/session-settings.pure.js';
import type { OwnQueries } from './own-queries.js';
import { internalsOf } from './pg-internals.js';

/** Reloading the server's configuration changes a session without any statement, so an answer is not used for longer than this. */
const MAX_AGE_MS = 30_000;
/** A server has a new identity after each restart. */
const MAX_SERVERS = 64;
const RESETS_ALL = /^\s*(?:reset|discard)\s+all\b/i;

/** What the connections of a pool share. */
export interface SessionSource {
  readonly settings: PoolSettings;
  /** For each server, this has the time of the latest question that it has answered. */
  readonly reachedMs: Map<string, number>;
  /** Receives the server that has answered a question through a pooler, if the pool has also reached another one. */
  onMoved(server: string): void;
}

export class ConnectionSession {
  readonly #client: Client;
  readonly #queries: OwnQueries;
  readonly #settings: PoolSettings;
  readonly #source: SessionSource;
  #state: 'unknown' | 'asking' | 'known' | 'partly known' = 'unknown';
  /** The latest question. It stays even if its answer no longer holds. */
  #question: SessionQuestion | undefined;
  #askedMs = 0;
  /** True if the end of the current transaction, or a rollback to a savepoint, may change the session again. */
  #mayRevert = false;
  /** How long a setting lasts whose name is not known, if a statement has made one. The connection cannot be asked for that. */
  #unnamedSetting: 'transaction' | 'session' | undefined;
  /** Once this is true, each question lists the temporary objects. */
  #hasTemporarySchema = false;

  constructor(client: Client, queries: OwnQueries, source: SessionSource) {
    this.#client = client;
    this.#queries = queries;
    this.#settings = source.settings;
    this.#source = source;
  }

  /** The complete facts, if they still hold. */
  get known(): SessionFacts | undefined {
    if (this.#state !== 'known' || this.#isOld()) return undefined;
    const facts = this.#question?.answer;
    assert(facts !== undefined, 'a known session has an answer');
    return facts.settingsVersion === this.#settings.version ? facts : undefined;
  }

  /** The latest answer, even if it no longer holds. */
  get latest(): SessionFacts | undefined {
    return this.#question?.answer;
  }

  /** The question that describes at least the role and the search path of the next statement, if there is one. */
  get question(): SessionQuestion | undefined {
    return this.#state === 'unknown' ? undefined : this.#question;
  }

  /** Returns true if the facts are still those of an earlier answer, however old it is. */
  isUnchanged(facts: SessionFacts): boolean {
    return this.#state === 'known' && this.#question?.answer === facts;
  }

  /** Resolves to the complete facts, and rejects if the connection cannot tell. Nothing else may be sent until then. */
  async find(isInTransaction: boolean): Promise<SessionFacts> {
    const facts = this.known ?? (await answerOf(this.#ask(isInTransaction)));
    // The first question has only found a temporary schema. The next one lists what is in it.
    return facts.temporary === null ? answerOf(this.#ask(isInTransaction)) : facts;
  }

  /** Call this before a read that a loader may use. It sends a question ahead of that read, if one is needed. */
  askBeforeRead(isInLoader: boolean, setsSettings: boolean, isInTransaction: boolean): void {
    // A loader may borrow any read, but other callers pay for the question only once.
    const isAsked = isInLoader ? this.#isEnoughForLoader(setsSettings) : this.#question !== undefined;
    if (!isAsked) this.#ask(isInTransaction);
  }

  /** Watches the custom settings that a statement sets. Returns true if keys may lack one of them. */
  watchSettings(
    text: string,
    { maySetSettings, mayChangeSession }: DescribedText,
    parameters: readonly unknown[],
    isInTransaction: boolean,
  ): boolean {
    const hasEnded =
      this.#unnamedSetting === 'transaction' || (this.#unnamedSetting && RESETS_ALL.test(text));
    if (hasEnded && !isInTransaction) this.#unnamedSetting = undefined;
    if (mayChangeSession) this.#settings.setsPath ||= [text, ...parameters].some(mentionsPath);
    if (!maySetSettings) return false;
    const names = settingsSetBy(text, parameters);
    for (const name of names) this.#settings.watch(name);
    if (names.includes(ANY_SETTING) && this.#unnamedSetting !== 'session')
      this.#unnamedSetting = setsOnlyLocally(text) ? 'transaction' : 'session';
    return names.some((name) => !this.#settings.isInKeys(name));
  }

  /** Call this for each statement of the application, after any question that precedes it. */
  onSent({ kind, mayChangeSession }: TextDescription, setsSettings: boolean): void {
    if (mayChangeSession || (kind !== 'read' && this.#mayRevert)) this.forget();
    else if (setsSettings && this.#state !== 'unknown') this.#state = 'partly known';
  }

  forget(): void {
    this.#state = 'unknown';
    this.#mayRevert = true;
  }

  /** A statement that only sets the tenant needs no settings itself. Any function can change one, so the reads that use them always ask. */
  #isEnoughForLoader(setsSettings: boolean): boolean {
    if (this.#state === 'unknown' || this.#isOld()) return false;
    return setsSettings || (this.#state !== 'partly known' && !this.#settings.areRead);
  }

  #isOld(): boolean {
    const { latest } = this;
    const nowMs = hostTime.now();
    if (nowMs - this.#askedMs >= MAX_AGE_MS) return true;
    if (latest === undefined || !this.#isBehindPooler(latest)) return false;
    return nowMs - (this.#source.reachedMs.get(latest.server) ?? this.#askedMs) >= MAX_UNREACHED_MS;
  }

  /** A pooler reveals itself at the login, where it has to invent the ID of the server's process. */
  #isBehindPooler({ processId }: SessionFacts): boolean {
    return processId !== internalsOf(this.#client).processID;
  }

  #ask(isInTransaction: boolean): SessionQuestion {
    const query = new SessionQuery(this.#settings, {
      listsTemporary: this.#hasTemporarySchema,
      hasUnnamedSetting:
        this.#unnamedSetting === 'session' || (this.#unnamedSetting === 'transaction' && isInTransaction),
    });
    const question: SessionQuestion = { answer: undefined, inFlight: undefined };
    const send = (resolve: () => void): void =>
      this.#queries.send([query], (error, text) => {
        question.answer = error === undefined ? query.factsIn(text) : undefined;
        question.error = error;
        question.inFlight = undefined;
        this.#onAnswer(question);
        resolve();
      });
    this.#state = 'asking';
    this.#question = question;
    this.#askedMs = hostTime.now();
    this.#mayRevert &&= isInTransaction;
    question.inFlight = runOutside(() => asOwnWork(() => new Promise<void>(send)));
    return question;
  }

  #onAnswer(question: SessionQuestion): void {
    assert(this.#question !== undefined, 'an answer follows a question');
    this.#hasTemporarySchema ||= question.answer?.temporary === null;
    if (question !== this.#question) return;
    if (question.answer !== undefined && this.#isBehindPooler(question.answer))
      this.#noteReached(question.answer.server);
    if (!question.answer?.temporary) this.#state = 'unknown';
    else if (this.#state === 'asking') this.#state = 'known';
  }

  #noteReached(server: string): void {
    const { reachedMs } = this.#source;
    if (reachedMs.size >= MAX_SERVERS) reachedMs.clear();
    if (reachedMs.set(server, this.#askedMs).size > 1) this.#source.onMoved(server);
  }
}

async function answerOf(question: SessionQuestion): Promise<SessionFacts> {
  await question.inFlight;
  if (question.answer !== undefined) return question.answer;
  throw question.error ?? new Error('PostgreSQL has described the session in an unknown form.');
}
