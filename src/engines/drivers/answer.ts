/**
 * An `Answer` is the result of reading a key from an engine. It is a discriminated union on `status`, and this file has
 * one constructor for each status.
 *
 *   status   entry         what the reader should do
 *   hit      fresh         use the value
 *   refresh  stale         load a new value, since the reader has been granted the load lease
 *   stale    stale         use the value or wait; another process is refreshing it, or no load lease was requested
 *   load     none          load the value, since the reader has been granted the load lease
 *   wait     none          wait, since another process is loading the value
 *   failed   stale or none report the error of a load that has just failed in another process
 *   miss     none          nothing, since no load lease was requested
 *
 * At run time, every answer has the same fifteen fields in the same order. V8 therefore gives all answers the same
 * hidden class, which keeps the code that reads them monomorphic. A field that does not apply holds 0, '' or undefined,
 * and its type says so. Always create answers with the functions in this file.
 */
import type { HitConfirmer } from '../changes/hit-confirmer.js';

export type Answer =
  | HitAnswer
  | RefreshAnswer
  | StaleAnswer
  | LoadAnswer
  | WaitAnswer
  | FailedAnswer
  | MissAnswer;

/** The kinds of answer that a read can receive. */
export type AnswerStatus = 'hit' | 'refresh' | 'stale' | 'load' | 'wait' | 'failed' | 'miss';

/** The key has a fresh entry. */
export interface HitAnswer extends WithEntry, WithoutLease, WithoutError, Origin {
  readonly status: 'hit';
}

/** The reader should refresh the key's entry. The entry is stale, unless the read mode was `early`. */
export interface RefreshAnswer extends WithEntry, GrantedLease, WithoutError, Origin {
  readonly status: 'refresh';
}

/** The key has a stale entry. Another process is refreshing it, or the reader did not request the load lease. */
export interface StaleAnswer extends WithEntry, ForeignLease, WithoutError, Origin {
  readonly status: 'stale';
}

/** The key has no entry, and the reader should load it. */
export interface LoadAnswer extends WithoutEntry, GrantedLease, WithoutError, Origin {
  readonly status: 'load';
}

/** The key has no entry, and another process is loading it. */
export interface WaitAnswer extends WithoutEntry, ForeignLease, WithoutError, Origin {
  readonly status: 'wait';
}

/** The most recent load of the key has just failed. The key may still have a stale entry. */
export interface FailedAnswer extends Entry, WithoutLease, Origin {
  readonly status: 'failed';
  readonly isThere: boolean;
  /** The error of the failed load, as the process that ran the loader reported it. */
  readonly error: string;
}

/** The key has no entry, and the reader did not request the load lease. */
export interface MissAnswer extends WithoutEntry, WithoutLease, WithoutError, Origin {
  readonly status: 'miss';
}

/** The entry that is stored under a key. */
export interface Entry {
  /** The decoded value. It is undefined if the entry records that the loader found nothing. */
  readonly value: unknown;
  /** The size of the serialized value. */
  readonly valueBytes: number;
  /**
   * For a hit, this is the time until the value becomes stale or expires, or Infinity if it never does. For a stale
   * value, it is the time since the value became stale.
   */
  readonly ms: number;
  /**
   * Roughly how long a load takes, or 0 if that is unknown. An early refresh has to start at least `2 * loadMs` before
   * the value becomes stale.
   */
  readonly loadMs: number;
}

interface WithEntry extends Entry {
  readonly isThere: true;
}

interface WithoutEntry {
  readonly isThere: false;
  readonly value: undefined;
  readonly valueBytes: 0;
  readonly ms: 0;
  readonly loadMs: 0;
}

interface GrantedLease {
  /** The token to pass to `fill`. If it is undefined, the reader should load the value but not store it. */
  readonly token: string | undefined;
  /** The duration of the load lease that was granted, or 0 if the server does not report it. See also `hasNoRoom`. */
  readonly leaseMs: number;
  readonly holder: 0;
}

interface ForeignLease {
  readonly token: undefined;
  /** The time until the other process's load lease expires, or 0 if no process holds a load lease. */
  readonly leaseMs: number;
  /** A number that identifies the load which the reader waits for, or 0 if the server does not report it. */
  readonly holder: number;
}

interface WithoutLease {
  readonly token: undefined;
  readonly leaseMs: 0;
  readonly holder: 0;
}

interface WithoutError {
  readonly error: '';
}

/** Where and when an answer was read. */
interface Origin {
  /** The stamp that `EngineListener.stamp` returned when the answer was read, or `UNTRACKED`. */
  readonly stamp: number;
  /** The number of the node that sent the answer. */
  readonly node: number;
  /**
   * This field is set only in a cluster, when the answer comes from a replica or from a primary without a write lease.
   * Such an answer may miss changes that were acknowledged in the last `staleMs` milliseconds, so it must not enter the
   * near cache. Its entry reaches the cache only if it is known to be current, or if `reads` allows replicas (cluster-read.ts).
   */
  readonly staleMs: number | undefined;
  /**
   * The names of the value's tags, or undefined if they are unknown. An engine reports them only with a hit that may
   * enter the near cache, or that a loader reads. If a loader reads a `failed` answer, these are the tags of the error.
   */
  readonly tags: readonly string[] | undefined;
  /**
   * This field is set if the near cache wants the key's value, and the server can prove later hits on it. With a load lease, it
   * means that the fill can be kept. If the stamp of a hit is UNTRACKED, the server would track the key if it were read again at once.
   */
  readonly confirmer: HitConfirmer | undefined;
}

const NO_ENTRY: Entry = { value: undefined, valueBytes: 0, ms: 0, loadMs: 0 };

/** Takes the fields of the entry as separate arguments, so that a hit allocates nothing but the answer. */
export function hitAnswer(
  value: unknown,
  valueBytes: number,
  ms: number,
  loadMs: number,
  stamp: number,
  node: number,
  staleMs?: number,
  tags?: readonly string[],
  confirmer?: HitConfirmer,
): HitAnswer {
  // Hits need their own literal. The answers to misses live long, so on a cold cache V8 decides to allocate all later objects of
  // their literal in the old generation. There, each hit would keep its value alive until a full garbage collection.
  return {
    status: 'hit',
    isThere: true,
    value,
    valueBytes,
    ms,
    loadMs,
    token: undefined,
    leaseMs: 0,
    holder: 0,
    error: '',
    stamp,
    node,
    staleMs,
    tags,
    confirmer,
  } as HitAnswer;
}

export function refreshAnswer(
  entry: Entry,
  token: string | undefined,
  leaseMs: number,
  stamp: number,
  node: number,
  staleMs?: number,
  confirmer?: HitConfirmer,
): RefreshAnswer {
  return answerWith('refresh', entry, stamp, node, staleMs, { token, leaseMs, confirmer });
}

export function staleAnswer(
  entry: Entry,
  leaseMs: number,
  stamp: number,
  node: number,
  staleMs?: number,
  holder = 0,
): StaleAnswer {
  return answerWith('stale', entry, stamp, node, staleMs, { leaseMs, holder });
}

export function loadAnswer(
  token: string | undefined,
  leaseMs: number,
  stamp: number,
  node: number,
  staleMs?: number,
  confirmer?: HitConfirmer,
): LoadAnswer {
  return answerWith('load', undefined, stamp, node, staleMs, { token, leaseMs, confirmer });
}

export function waitAnswer(
  leaseMs: number,
  stamp: number,
  node: number,
  staleMs?: number,
  holder = 0,
): WaitAnswer {
  return answerWith('wait', undefined, stamp, node, staleMs, { leaseMs, holder });
}

export function failedAnswer(
  error: string,
  staleEntry: Entry | undefined,
  stamp: number,
  node: number,
  staleMs?: number,
  tags?: readonly string[],
): FailedAnswer {
  return answerWith('failed', staleEntry, stamp, node, staleMs, { error }, tags);
}

export function missAnswer(stamp: number, node: number, staleMs?: number): MissAnswer {
  return answerWith('miss', undefined, stamp, node, staleMs, {});
}

/** Returns true if the server has no room for another load lease, but may have after `leaseMs`. */
export function hasNoRoom({ status, token, leaseMs }: Answer): boolean {
  return (status === 'load' || status === 'refresh') && token === undefined && leaseMs > 0;
}

/** Returns true if both answers are known to tell the reader to wait for the same load. */
export function awaitsSameLoad(earlier: Answer, later: Answer): boolean {
  return earlier.holder !== 0 && earlier.holder === later.holder;
}

/**
 * Converts any answer to one that tells the reader to load the value. A stale entry is kept. Without a token, the reader does
 * not store the value.
 */
export function toLoad(answer: Answer, token: string | undefined, leaseMs = 0): LoadAnswer | RefreshAnswer {
  const { stamp, node, staleMs } = answer;
  return answer.isThere
    ? refreshAnswer(answer, token, leaseMs, stamp, node, staleMs)
    : loadAnswer(token, leaseMs, stamp, node, staleMs);
}

/** Returns a copy of the answer with a different `staleMs`. */
export function withStaleMs(answer: Answer, staleMs: number | undefined): Answer {
  return withOrigin(answer, answer.stamp, staleMs, answer.tags);
}

/** Returns a copy of the answer with the tags of its value, and with the stamp from before they were checked. */
export function withTags(answer: Answer, tags: Answer['tags'], stamp: number): Answer {
  return withOrigin(answer, stamp, answer.staleMs, tags);
}

/** The copy of a hit has no `confirmer`, because it comes from a replica or its tags were read separately. */
function withOrigin(
  answer: Answer,
  stamp: number,
  staleMs: number | undefined,
  tags: Answer['tags'],
): Answer {
  if (answer.status === 'hit')
    return hitAnswer(
      answer.value,
      answer.valueBytes,
      answer.ms,
      answer.loadMs,
      stamp,
      answer.node,
      staleMs,
      tags,
    );
  const entry = answer.isThere ? answer : undefined;
  return answerWith(answer.status, entry, stamp, answer.node, staleMs, answer, tags);
}

type AnswerOf<S extends AnswerStatus> = Extract<Answer, { readonly status: S }>;

/** What an answer says about the key's load. */
interface LoadFields {
  readonly token?: string | undefined;
  readonly leaseMs?: number;
  readonly holder?: number;
  readonly error?: string;
  readonly confirmer?: HitConfirmer | undefined;
}

/**
 * Creates every answer other than a hit. The fields must be in the same order as in `hitAnswer`, so that all answers have one
 * hidden class. Spread syntax might give a copy a different one.
 */
function answerWith<S extends AnswerStatus>(
  status: S,
  entry: Entry | undefined,
  stamp: number,
  node: number,
  staleMs: number | undefined,
  load: LoadFields,
  tags?: readonly string[],
): AnswerOf<S> {
  const { value, valueBytes, ms, loadMs } = entry ?? NO_ENTRY;
  const isThere = entry !== undefined;
  return {
    status,
    isThere,
    value,
    valueBytes,
    ms,
    loadMs,
    token: load.token,
    leaseMs: load.leaseMs ?? 0,
    holder: load.holder ?? 0,
    error: load.error ?? '',
    stamp,
    node,
    staleMs,
    tags,
    confirmer: load.confirmer,
  } as AnswerOf<S>;
}
