/**
 * Sends the invalidations in a RetryQueue when they are due, until the server has acknowledged or refused them. Invalidator
 * has one pump for the invalidations that have failed, and each Region has one for all of its invalidations.
 *
 *   a key or a tag    one command
 *   a prefix          a scan behind a barrier
 *   a batch           all keys of a `deleteMany` behind one barrier, KEYS_AT_ONCE at a time
 *
 * A batch is done only when a single attempt has reached all of its keys. As long as one key keeps its stale value, the
 * values of the others can be rebuilt from it:
 *
 *   deleteMany   deletes the page, fails for the settings ─────────────────── deletes the page and the settings
 *   a loader                            rebuilds the page from the settings
 *
 * A refusal is an error that no retry can fix, such as a denial. A refused key leaves its batch, so it holds up no others.
 */
import { createHash } from 'node:crypto';
import { ownText, type RandomSource } from '../../base/index.js';
import {
  type Barriers,
  type ClientError,
  cancelOnExit,
  type Engine,
  isDenied,
  isExiting,
  isTagName,
  type KeyMarks,
  sendOnExit,
  type Timer,
  type TimeSource,
} from '../../engines/index.js';
import {
  type Batch,
  type InvalidationAttempt,
  RetryQueue,
  type RetryQueueOptions,
  retryQueueDefaults,
} from './retry-queue.pure.js';
import { ATTEMPT_MS, canNeverSucceed, sendClear, sendInvalidation } from './send-invalidation.js';

/** The deadline for each page of a scan. It is long, so that a short outage does not restart the scan. */
const SCAN_PAGE_MS = 60_000;
/** This is half of what a region may have in flight, so that a large batch does not hold up other invalidations. */
const KEYS_AT_ONCE = 500;

/** The place to which a pump sends. Its callbacks also receive each key of a batch, as an attempt with the scope 'key'. */
export interface RetryTarget {
  engine(): Engine;
  /** Calls `command` when it is the turn of this key or tag. */
  inTurn(name: string, command: (engine: Engine) => Promise<void>): Promise<void>;
  /** Returns how many commands may start now, and the shortest delay before further ones do. */
  pace(inFlight: number): { readonly room: number; readonly delayMs: number };
  /** Returns true if a batch must leave this key alone. */
  spares?(name: string): boolean;
  /** Called when the server has acknowledged or refused an attempt. */
  onReply(attempt: InvalidationAttempt, refusal?: ClientError): void;
  /** Called when an attempt has failed, and will be retried. */
  onFailure(attempt: InvalidationAttempt, error: unknown): void;
  /** Called when an invalidation is no longer pending. */
  onDone(attempt: InvalidationAttempt, refusal?: ClientError): void;
}

export interface RetryPumpOptions {
  readonly queue: Partial<RetryQueueOptions>;
  readonly barriers: Barriers;
  readonly marks: KeyMarks;
  /** True if the prefix of the barriers is only the `keyPrefix` of a Redis client, under which the application has other keys too. */
  readonly isPrefixShared?: boolean;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** Returns the longest lifetime of any value that this cache has stored. */
  readonly longestMs: () => number;
}

export class RetryPump {
  /** Call `schedule` after you have added to the queue, or made a part of it due. */
  readonly queue: RetryQueue;
  readonly #target: RetryTarget;
  readonly #barriers: Barriers;
  readonly #marks: KeyMarks;
  readonly #time: TimeSource;
  readonly #isUnsent: boolean;
  /** A cache without a prefix of its own must not delete by prefix, because that could delete the keys of other programs. */
  readonly #mayWiden: boolean;
  /** The scans and batches in flight. They can take longer than the pause before their next attempt, which is then skipped. */
  readonly #running = new Set<string>();
  #inFlight = 0;
  #timer: Timer | undefined;
  #timerDueMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(
    target: RetryTarget,
    { queue, barriers, marks, isPrefixShared, time, random, longestMs }: RetryPumpOptions,
  ) {
    this.#target = target;
    this.#barriers = barriers;
    this.#marks = marks;
    this.#time = time;
    this.#isUnsent = queue.isUnsent === true;
    this.#mayWiden = barriers.prefix !== '' && !isPrefixShared;
    this.queue = new RetryQueue(random, {
      ...retryQueueDefaults,
      ...queue,
      unscannedPrefixMs: this.#mayWiden ? undefined : longestMs,
    });
  }

  /** Sets the timer for the next attempts. It does not keep the process alive. */
  schedule(): void {
    const { room, delayMs } = this.#target.pace(this.#inFlight);
    const nowMs = this.#time.now();
    const dueMs = Math.max(this.queue.nextDueMs, nowMs + delayMs);
    // Without room, no timer is needed, because each attempt calls this method when it finishes.
    if (this.#isClosed || room <= 0 || dueMs >= this.#timerDueMs) return;
    this.#timer?.cancel();
    this.#timerDueMs = dueMs;
    const onTimeout = (): void => {
      this.#timerDueMs = Number.POSITIVE_INFINITY;
      this.#sendDue();
    };
    this.#timer = this.#time.later(onTimeout, Math.max(1, dueMs - nowMs), false);
  }

  /** Like `schedule`, but the attempts also start if the process exits before the timer fires. */
  scheduleUnsent(): void {
    if (!this.#isClosed) sendOnExit(this.#sendDue);
    this.schedule();
  }

  /** The first commands of each attempt are sent synchronously, because no promise runs on exit. */
  readonly #sendDue = (): void => {
    cancelOnExit(this.#sendDue);
    const room = isExiting() ? Number.POSITIVE_INFINITY : this.#target.pace(this.#inFlight).room;
    const together: InvalidationAttempt[] = [];
    for (const attempt of this.queue.takeDue(this.#time.now(), room)) {
      if (attempt.scope !== 'key') void this.#sendOnce(attempt);
      else if (this.#isUnsent && !isTagName(attempt.name)) together.push(attempt);
      else this.sendKey(attempt);
    }
    this.#sendTogether(together);
    this.schedule();
  };

  /** Sends the attempt for a key or a tag, whether or not it is due. */
  sendKey(attempt: InvalidationAttempt): void {
    const sent = this.#target.inTurn(attempt.name, async (engine) => {
      // If an earlier attempt has succeeded, this one could delete a value that was written since. For the same reason,
      // the acknowledgement is recorded before the next write of the key has its turn.
      if (this.queue.attemptFor(attempt.node, attempt.name, attempt.sentMs) === undefined) return;
      await sendInvalidation(engine, this.#marks, attempt.name, attempt.kind, ATTEMPT_MS);
      this.#acknowledge(attempt);
    });
    void this.#watch(attempt, sent);
  }

  close(): void {
    this.#isClosed = true;
    cancelOnExit(this.#sendDue);
    this.#timer?.cancel();
  }

  /** The application may have deleted an inner value just before the outer one. A barrier makes up for the lost order. */
  #sendTogether(attempts: readonly InvalidationAttempt[]): void {
    if (attempts.length < 2) {
      for (const attempt of attempts) this.sendKey(attempt);
      return;
    }
    const outcomes = this.#barriers.run(this.#barriers.prefix, (cover) => {
      for (const { name } of attempts) cover(name);
      return Promise.allSettled(
        attempts.map(({ name, kind }) =>
          this.#target.inTurn(
            name,
            async (engine) => void (await sendInvalidation(engine, this.#marks, name, kind, ATTEMPT_MS)),
          ),
        ),
      );
    });
    for (const [at, attempt] of attempts.entries()) {
      const sent = outcomes.then(({ [at]: outcome }) => {
        if (outcome.status === 'rejected') throw outcome.reason;
        this.#acknowledge(attempt);
      });
      void this.#watch(attempt, sent);
    }
  }

  /** Starts a scan or a batch, unless it is still running. */
  async #sendOnce(attempt: InvalidationAttempt): Promise<void> {
    const id = `${attempt.scope} ${attempt.node} ${attempt.name}`;
    if (this.#running.has(id)) return;
    this.#running.add(id);
    const { batch } = attempt;
    if (batch === undefined) await this.#watch(attempt, this.#scan(attempt));
    else await this.#watch(attempt, this.#sendBatch(attempt, batch), Math.min(batch.keys.size, KEYS_AT_ONCE));
    this.#running.delete(id);
  }

  /** If the name is a prefix of tag names, or is shorter than the prefix of the cache, this deletes all keys of the cache. */
  async #scan(attempt: InvalidationAttempt): Promise<void> {
    const { scope, name } = attempt;
    const { prefix } = this.#barriers;
    if (scope === 'prefix' && !this.#mayWiden) return;
    const scanned = name.startsWith(prefix) && !isTagName(name) ? name : prefix;
    await sendClear(this.#target.engine(), this.#barriers, this.#marks, scanned, SCAN_PAGE_MS);
    this.#acknowledge(attempt);
  }

  async #sendBatch(attempt: InvalidationAttempt, batch: Batch): Promise<void> {
    const target = this.#target;
    // Deleting all keys again and again during an outage would burden the healthy nodes for nothing.
    if (batch.waitsFor.some((name) => this.queue.isPending(target.engine().homeOf(name), name))) return;
    let hasFailed = false;
    const sendOne = async (name: string): Promise<void> => {
      const one = { ...attempt, scope: 'key', name, sentMs: this.#time.now() } as const;
      try {
        await target.inTurn(name, async (engine) => {
          if (target.spares?.(name)) return;
          await sendInvalidation(engine, this.#marks, name, 'delete', ATTEMPT_MS);
          target.onReply(one);
        });
      } catch (error) {
        if (isRefusal(error, name)) {
          target.onReply(one, error);
          if (batch.keys.delete(name)) target.onDone(one, error);
          return;
        }
        target.onFailure(one, error);
        // A region does not wait, because the keys on its healthy nodes still need their second invalidation.
        if (!hasFailed && !this.#isUnsent && !target.spares?.(name)) {
          this.queue.add(target.engine().homeOf(name), name, 'delete', this.#time.now());
          batch.waitsFor = [name];
        }
        hasFailed = true;
      }
    };
    const round = async (cover: (name: string) => void): Promise<void> => {
      const names = [...batch.keys];
      for (const name of names) cover(name);
      const step = isExiting() ? names.length : KEYS_AT_ONCE;
      for (let at = 0; at < names.length; at += step) {
        if (this.#isClosed) hasFailed = true;
        else await Promise.all(names.slice(at, at + step).map(sendOne));
      }
    };
    await this.#barriers.run(this.#barriers.prefix, round, () => hasFailed);
    if (!hasFailed && this.queue.acknowledge(attempt)) target.onDone(attempt);
  }

  #acknowledge(attempt: InvalidationAttempt): void {
    this.#target.onReply(attempt);
    if (this.queue.acknowledge(attempt)) this.#target.onDone(attempt);
  }

  /** Counts an attempt as in flight, and handles its error. The queue has already scheduled the next attempt. */
  async #watch(attempt: InvalidationAttempt, sent: Promise<void>, commands = 1): Promise<void> {
    this.#inFlight += commands;
    try {
      await sent;
    } catch (error) {
      if (isRefusal(error, attempt.name)) {
        this.#target.onReply(attempt, error);
        if (this.queue.abandon(attempt)) this.#target.onDone(attempt, error);
      } else {
        this.#target.onFailure(attempt, error);
      }
    }
    this.#inFlight -= commands;
    this.schedule();
  }
}

/** Creates the batch for the names of these keys. */
export function batchOf(names: readonly string[], waitsFor: readonly string[] = []): Batch {
  const keys = new Set(names.map(ownText));
  const hash = createHash('sha256');
  for (const key of keys) hash.update(`${key.length} ${key}`);
  return { name: hash.digest('base64'), keys, waitsFor };
}

function isRefusal(error: unknown, name: string): error is ClientError {
  return isDenied(error) || canNeverSucceed(error, name);
}
