/**
 * What a driver knows of the history of its server (see history.ts).
 *
 * If the driver notices each change of server, it reads INFO ahead of its first command on a connection, and then once a second
 * while it is in use. Replies arrive in order, so the history is known by the time of that command's reply, and no read waits
 * for it. In all other cases, such as with the application's cluster client, each script asks the server itself.
 *
 *   unknown ── INFO ──> known ── the replication ID changes, INFO fails, or the connection breaks ──> unknown
 *      └── INFO is denied or lacks the IDs ──> hidden, and nothing is checked ── after a growing pause ──> INFO
 */
import { DoublingPauses } from '../../../../base/index.js';
import type { Reply } from '../../../../resp/index.js';
import { replyToString } from '../../../connection/reply-text.js';
import { utf8Text } from '../../../connection/string-decoders.js';
import { ReplyFailure } from '../../../errors/errors.js';
import { warnOnce } from '../../../errors/warnings.js';
import { leaseClock, leftMs } from '../../../time/time-source.js';
import { ID_DIGITS, infoScript } from '../lua/history.js';
import type { RedisDriverParts } from '../redis-driver-parts.js';
import type { ScriptCalls } from '../script-calls.js';
import { type Histories, READING_MS, VALID } from './histories.js';
import { type History, historyIdIn, isStampOf, parseHistory } from './history.js';

/** The server logs each denial, so these pauses grow as in denial-retries.ts. */
const FIRST_PAUSE_MS = 2_000;
const MAX_PAUSE_MS = 600_000;
const NEVER = Number.NEGATIVE_INFINITY;
const NO_ARGUMENTS: readonly string[] = [];
const HIDDEN =
  'The server does not show its replication ID, so a restart or a failover can bring deleted values back. Allow INFO for your user, with the ACL rule +info. To accept the risk, set keepAfterFailover: true.';

/** The error with which a script asks for a verdict (see lua/history.ts). */
export interface Doubt {
  /** The stamp of the server, and the one that the script has found. The latter is empty if the value has none. */
  readonly present: string;
  readonly found: string;
  readonly highestAgeMs: number;
}

export interface Verdict {
  readonly doubt: Doubt;
  /** The time for which the value has been stale, or VALID. */
  readonly staleMs: number;
}

/** Calls a script whose arguments end with `last`. */
export type HistoryCall<R> = (last: readonly string[], deadlineMs: number) => Promise<R>;

export interface JudgedLease<R> {
  ageMs(): number;
  /** Returns the result of the call if the load lease is from an earlier history. */
  refuse(): R;
}

export class ServerHistory {
  /** The history as of the reply that is being handled. It is undefined while that is unknown or not checked. */
  current: History | undefined;
  /** False if the cache keeps its values after a failover, or if the server hides its history. */
  isChecked: boolean;
  readonly #isWanted: boolean;
  readonly #parts: RedisDriverParts;
  readonly #scripts: ScriptCalls;
  readonly #histories: Histories;
  readonly #now: () => number;
  readonly #pauses = new DoublingPauses(FIRST_PAUSE_MS, MAX_PAUSE_MS);
  /** When the next reading is due. */
  #dueMs = NEVER;
  #readings = 0;
  /** True if scripts see another history than the connection does, as behind a proxy that answers INFO itself. Only the latter is then used. */
  #isProxied = false;
  /** The reading through a script that is in flight for each history. */
  readonly #lookups = new Map<string, Promise<History | undefined>>();

  constructor(parts: RedisDriverParts, scripts: ScriptCalls, histories: Histories, isWanted: boolean) {
    this.#parts = parts;
    this.#scripts = scripts;
    this.#histories = histories;
    this.#now = leaseClock(parts.time);
    this.#isWanted = isWanted;
    this.isChecked = isWanted;
    if (parts.isCluster === true) histories.sources.add(this.#survey);
  }

  /** Reads the history if that is due. The reply arrives before that of the next command, which is for `key`. */
  update(key: string, nowMs = this.#parts.time.now()): void {
    if (nowMs < this.#dueMs || !this.#isWanted) return;
    const { current } = this;
    const { caller, readsDirectly, mayLag } = this.#parts;
    // A replica can be promoted at any moment, and its connections stay open.
    const isLasting = current?.isPrimary !== false || mayLag === true;
    this.#dueMs = isLasting ? nowMs + READING_MS : NEVER;
    this.#readings++;
    const options = { deadlineMs: READING_MS, decode: utf8Text, failed: this.#failed, canWait: true };
    if (readsDirectly !== true)
      void this.#scripts.run(infoScript, key, [], { ...options, take: this.#takeProbe });
    else if (current === undefined) void caller.call(['INFO'], { ...options, take: this.#takeAll });
    else void caller.call(['INFO', 'replication'], { ...options, take: this.#takeId });
  }

  /** Returns true if a fill under a load lease with this stamp needs no check on the server. */
  confirms(key: string, stamp: string | undefined): boolean {
    if (stamp === undefined) return true;
    const history = this.#certain(key);
    return history !== undefined && isStampOf(stamp, history);
  }

  /** Returns true if the history is known, and cannot have brought back a value that is at most this old. */
  predates(highestAgeMs: number): boolean {
    const { current } = this;
    return current !== undefined && (current.beganEmpty || highestAgeMs < this.#now() - current.beganMs);
  }

  /** Returns the arguments that end the call of a script with the piece `serverHistory`. */
  argumentsFor(key: string, verdict?: Verdict): readonly string[] {
    if (!this.#isWanted) return NO_ARGUMENTS;
    const isCertain = this.#certain(key) !== undefined || (this.#isProxied && this.current !== undefined);
    const given = (isCertain || !this.isChecked ? '' : '?') + (this.current?.stamp ?? '');
    if (verdict === undefined) return [`@${given}`];
    return [`@${given} ${verdict.doubt.present},${verdict.doubt.found} ${verdict.staleMs}`];
  }

  /** The arguments for the script that stores a value without a load. They make it mark that value. */
  get putArguments(): readonly string[] {
    return this.#isWanted ? ['@'] : NO_ARGUMENTS;
  }

  /** Runs a script, and runs it again with a verdict if it asks for one. Pass `lease` if that verdict is on a load lease. */
  run<R>(key: string, deadlineMs: number, call: HistoryCall<R>, lease?: JudgedLease<R>): Promise<R> {
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const failed = async (error: unknown): Promise<R> => {
      const doubt = doubtIn(error);
      if (doubt === undefined) throw error;
      const verdict = await this.judge(
        key,
        { ...doubt, highestAgeMs: lease?.ageMs() ?? doubt.highestAgeMs },
        endMs,
      );
      if (lease !== undefined && verdict.staleMs !== VALID) return lease.refuse();
      return call(this.argumentsFor(key, verdict), leftMs(endMs, time)).catch(failed);
    };
    return call(this.argumentsFor(key), deadlineMs).catch(failed);
  }

  async judge(key: string, doubt: Doubt, endMs: number): Promise<Verdict> {
    const { present, found, highestAgeMs } = doubt;
    const id = present.slice(0, ID_DIGITS);
    this.#isProxied ||= this.current?.isPrimary === true && this.current.id !== id;
    const history = await this.find(key, id, leftMs(endMs, this.#parts.time));
    if (history === undefined) return { doubt, staleMs: found === '' ? VALID : 0 };
    return { doubt, staleMs: await this.#histories.judge(found || undefined, highestAgeMs, history, endMs) };
  }

  /** Resolves to the history with this ID, which the server of `key` has just reported, or to a later one. */
  async find(key: string, id: string, deadlineMs: number): Promise<History | undefined> {
    const known = this.#histories.known(id) ?? (this.current?.id === id ? this.current : undefined);
    if (known !== undefined) return known;
    // Only the callers for which the first lookup has found the right history can share it.
    const shared = await this.#lookups.get(id)?.catch(() => undefined);
    if (shared?.id === id) return shared;
    const lookup = this.read(key, deadlineMs);
    this.#lookups.set(id, lookup);
    return lookup.finally(() => this.#lookups.delete(id));
  }

  /** Asks the server of a key for its history. Resolves to undefined if the server hides it. */
  read(key: string | Uint8Array, deadlineMs: number): Promise<History | undefined> {
    const options = { deadlineMs, decode: utf8Text, take: this.#parse, canWait: true };
    return this.#scripts.run(infoScript, key, [], options);
  }

  /** Makes the next command read the history again. Call this when the roles in the cluster may have changed. */
  readAgain(): void {
    if (this.isChecked) this.#dueMs = NEVER;
  }

  /** The next connection may be to a different server. */
  disconnected(): void {
    this.current = undefined;
    this.isChecked = this.#isWanted;
    this.#isProxied = false;
    this.#dueMs = NEVER;
  }

  close(): void {
    this.#histories.sources.delete(this.#survey);
  }

  /** Returns the history if a command that is sent now can rely on it without a check on the server. */
  #certain(key: string): History | undefined {
    this.update(key);
    return this.#readings === 0 ? this.current : undefined;
  }

  readonly #survey = async (deadlineMs: number): Promise<(History | undefined)[]> => {
    const { caller, keysOfPrimaries } = this.#parts;
    if (keysOfPrimaries === undefined)
      return [await caller.call(['INFO'], { deadlineMs, decode: utf8Text, take: this.#parse })];
    const keys = await keysOfPrimaries(deadlineMs);
    return Promise.all(keys.map((key) => this.read(key, deadlineMs).catch(() => undefined)));
  };

  readonly #parse = (reply: Reply<string>): History | undefined => {
    const history = parseHistory(replyToString(reply), this.#now());
    return history && this.#histories.add(history);
  };

  readonly #takeAll = (reply: Reply<string>): void => {
    this.#readings--;
    this.current = this.#parse(reply);
    this.#setChecked(this.current !== undefined);
    if (this.current?.isPrimary === false && this.#parts.mayLag !== true) this.#dueMs = NEVER;
  };

  readonly #takeId = (reply: Reply<string>): void => {
    this.#readings--;
    if (historyIdIn(replyToString(reply)) !== this.current?.id) this.#forget();
  };

  /** Finds out whether scripts may ask for the history, so that they do not fill the server's log of denials. */
  readonly #takeProbe = (reply: Reply<string>): void => {
    this.#readings--;
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#setChecked(this.#parse(reply) !== undefined);
  };

  readonly #failed = (error: unknown): void => {
    this.#readings--;
    this.#forget();
    if (error instanceof ReplyFailure && !error.retryable) this.#setChecked(false);
  };

  #setChecked(isChecked: boolean): void {
    this.isChecked = isChecked;
    if (isChecked) this.#pauses.reset();
    else {
      this.#dueMs = this.#parts.time.now() + this.#pauses.nextMs();
      warnOnce({ code: 'FAILOVERS_UNSEEN', message: HIDDEN });
    }
  }

  #forget(): void {
    const wasKnown = this.current !== undefined;
    this.#isProxied = false;
    this.current = undefined;
    this.#dueMs = NEVER;
    if (wasKnown) this.#parts.onHistoryChanged?.();
  }
}

/** Extracts the question from the error with which a script asks for a verdict. */
export function doubtIn(error: unknown): Doubt | undefined {
  if (!(error instanceof ReplyFailure) || error.replyCode !== 'HISTORY') return undefined;
  const [present, found, ageMs] = error.reply.slice(error.replyCode.length + 1).split(',');
  return { present, found, highestAgeMs: Number(ageMs) };
}
