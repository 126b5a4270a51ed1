/**
 * Another cache, perhaps in another region, whose keys are invalidated together with those of this cache. No caller
 * waits for it.
 *
 *   invalidate(key) --> pending --> the region --acknowledged--> after `databaseLagMs` once more --acknowledged--> done
 *                          ^             |
 *                          '--- failed --'
 *
 * - The second time removes what a reader there has loaded from a database replica that lagged behind.
 * - After a reconnection, and when another node has taken over, everything is sent at once. That includes what was
 *   acknowledged within `databaseLagMs`, which the new node may not have.
 * - At most MAX_KEYS keys are pending. Beyond that they become prefixes, which are cleared:
 *   retry-queue.pure.ts. Without a prefix of its own the cache must not clear, so those keys can only expire
 *   there.
 */

import type { RandomSource } from '../../base/index.js';
import type { Backpressure } from '../batch/backpressure.js';
import { type Engine, type EngineListener, type EngineOptions, silentListener } from '../drivers/engine.js';
import { ReplyFailure } from '../errors.js';
import type { Events } from '../events.js';
import { keyOf } from '../key-names.js';
import { behaviorDefaults } from '../options.js';
import { UnreachableNodes } from '../routing/unreachable-nodes.js';
import { pause, type TimeSource } from '../time.js';
import { jsonSerializer } from '../values/serializer.js';
import { warnOnce } from '../warnings.js';
import type { InvalidationAttempt, InvalidationKind } from './retry-queue.pure.js';
import { RetryQueue, retryQueueDefaults } from './retry-queue.pure.js';
import { RetryTimer } from './retry-timer.js';
import { canNeverSucceed, clearPending, sendInvalidation } from './send-invalidation.js';

/** Enough for a minute without the region at 800 keys per second. */
const MAX_KEYS = 50_000;
const MAX_BYTES = 24 * 2 ** 20;
/** Each prefix makes Redis scan all its keys. */
const MAX_PREFIXES = 8;
const ATTEMPT_MS = 1_000;
/** Half of it is jitter, so no key is sent again before its attempt has ended. */
const FIRST_PAUSE_MS = 2 * ATTEMPT_MS;
const MOST_PAUSE_MS = 10_000;
/** A scan keeps its position through an outage of this length. */
const CLEAR_PAGE_MS = 60_000;
const MAX_UNDER_WAY = 1_000;
/** While the region fails, TRIALS attempts are made every TRIAL_MS. */
const TRIALS = 10;
const TRIAL_MS = 100;
const POLL_MS = 20;
/** Everything in a region has the same home, since it has one URL. */
const HOME = 0;

export interface RegionStorage {
  /** The URL without user and password. */
  readonly name: string;
  readonly startEngine: (host: EngineListener, options: EngineOptions) => Engine;
  readonly databaseLagMs: number;
}

export interface RegionStats {
  /** Invalidations that the region has not acknowledged. */
  readonly pendingInvalidations: number;
  /** Ms since the oldest of them; 0 if there is none. */
  readonly oldestPendingMs: number;
}

export interface RegionContext {
  /** The prefix of the cache's keys as they are stored. */
  readonly prefix: string;
  readonly events: Events;
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly backpressure: Backpressure;
  /** How long `settled` and `close` wait. */
  readonly waitMs: number;
  /** Everything that is stored expires within this time. */
  readonly longestMs: () => number;
}

export class Region {
  readonly name: string;
  readonly #context: RegionContext;
  readonly #pending: RetryQueue;
  readonly #timer: RetryTimer;
  readonly #engine: Engine;
  readonly #away = new UnreachableNodes();
  /** Prefixes. */
  readonly #clearing = new Set<string>();
  #underWay = 0;
  #isFailing = false;
  #isClosed = false;

  constructor({ name, startEngine, databaseLagMs }: RegionStorage, context: RegionContext) {
    this.name = name;
    this.#context = context;
    this.#pending = new RetryQueue(context.random, {
      ...retryQueueDefaults,
      maxKeys: MAX_KEYS,
      maxBytes: MAX_BYTES,
      maxPrefixes: MAX_PREFIXES,
      firstPauseMs: FIRST_PAUSE_MS,
      mostPauseMs: MOST_PAUSE_MS,
      isUnsent: true,
      againMs: databaseLagMs,
      get mostPrefixMs() {
        return context.prefix === '' ? context.longestMs() : Number.POSITIVE_INFINITY;
      },
    });
    this.#timer = new RetryTimer(context.time, () => this.#sendDue());
    const reachable = (problem: Error | undefined, _home: number, node?: string): void => {
      this.#reached(problem, node);
      if (problem === undefined) this.#hasten();
    };
    const options = { serializer: jsonSerializer, leaseMs: behaviorDefaults.leaseMs, tracks: false };
    this.#engine = startEngine({ ...silentListener, onReachability: reachable }, options);
  }

  /** `name`: the key with the prefix of the cache, or the name of a tag. */
  invalidate(name: string, kind: InvalidationKind): void {
    if (this.#isClosed) {
      this.#lost([name], []);
      return;
    }
    this.#pending.add(HOME, name, kind, this.#context.time.now(), Number.POSITIVE_INFINITY);
    this.#schedule();
  }

  clear(prefix: string): void {
    if (this.#isClosed) {
      this.#lost([], [prefix]);
      return;
    }
    this.#pending.addClear(HOME, prefix, this.#context.time.now());
    this.#schedule();
  }

  stats(): RegionStats {
    const nowMs = this.#context.time.now();
    let pendingInvalidations = 0;
    let sinceMs = nowMs;
    for (const { unknownSinceMs } of this.#pending.records()) {
      if (unknownSinceMs === Number.POSITIVE_INFINITY) continue;
      pendingInvalidations++;
      sinceMs = Math.min(sinceMs, unknownSinceMs);
    }
    return { pendingInvalidations, oldestPendingMs: Math.round(nowMs - sinceMs) };
  }

  /** Resolves when everything is done that was invalidated before, or after `waitMs`. Never rejects. */
  async settled(): Promise<void> {
    const { time, waitMs } = this.#context;
    const startMs = time.now();
    const isDone = (): boolean => {
      for (const { addedMs } of this.#pending.records()) if (addedMs <= startMs) return false;
      return true;
    };
    while (!isDone() && time.now() < startMs + waitMs) await pause(time, POLL_MS);
  }

  /** Waits like `settled`, and then reports what is left. */
  async close(): Promise<void> {
    await this.settled();
    this.#isClosed = true;
    this.#timer.close();
    this.#engine.close();
    const left = [...this.#pending.records()];
    const namesOf = (isMeant: boolean): string[] =>
      left.filter(({ scope }) => (scope === 'key') === isMeant).map(({ name }) => name);
    if (left.length > 0) this.#lost(namesOf(true), namesOf(false));
  }

  #schedule(): void {
    // The end of an attempt schedules the next.
    if (this.#underWay >= MAX_UNDER_WAY) return;
    const dueMs = this.#pending.nextDueMs;
    this.#timer.set(this.#isFailing ? Math.max(dueMs, this.#context.time.now() + TRIAL_MS) : dueMs);
  }

  #sendDue(): void {
    const room = this.#isFailing ? TRIALS : MAX_UNDER_WAY - this.#underWay;
    for (const attempt of this.#pending.takeDue(this.#context.time.now(), room)) {
      const { scope, name, kind } = attempt;
      if (scope === 'key')
        void this.#attempt(
          attempt,
          this.#context.backpressure.run(() => sendInvalidation(this.#engine, name, kind, ATTEMPT_MS)),
        );
      else void this.#clearRegion(attempt);
    }
    this.#schedule();
  }

  async #clearRegion(attempt: InvalidationAttempt): Promise<void> {
    const { name, scope } = attempt;
    const { prefix } = this.#context;
    // It takes longer than the pause before the next attempt.
    if (this.#clearing.has(name) || (scope === 'prefix' && prefix === '')) return;
    this.#clearing.add(name);
    await this.#attempt(
      attempt,
      this.#context.backpressure.run(() => clearPending(this.#engine, name, prefix, CLEAR_PAGE_MS)),
    );
    this.#clearing.delete(name);
  }

  async #attempt(attempt: InvalidationAttempt, sent: Promise<unknown>): Promise<void> {
    this.#underWay++;
    try {
      await sent;
      this.#isFailing = false;
      this.#pending.acknowledge(attempt);
      this.#reached(undefined, undefined);
    } catch (error) {
      // Nothing can be cached under such a key.
      if (canNeverSucceed(error, attempt.name)) this.#pending.acknowledge(attempt);
      else {
        this.#isFailing = true;
        // Lost connections are reported by the engine.
        if (error instanceof ReplyFailure && !error.retryable) this.#reached(error, undefined);
      }
    }
    this.#underWay--;
    this.#schedule();
  }

  #hasten(): void {
    this.#isFailing = false;
    this.#pending.hasten(HOME, this.#context.time.now());
    this.#schedule();
  }

  #reached(problem: Error | undefined, node: string | undefined): void {
    const event = { region: this.name, node, problem };
    this.#away.note(node, problem, () => this.#context.events.emit('regionReachable', event), this.#warn);
  }

  readonly #warn = (problem: Error): void => {
    warnOnce({
      code: 'REGION_UNREACHABLE',
      kind: this.name,
      message: `Keys are not invalidated at ${this.name}: ${problem.message}`,
      detail: "A listener of the cache's event `regionReachable` takes the place of this warning.",
    });
  };

  #lost(names: readonly string[], prefixes: readonly string[]): void {
    const without = (name: string): string => keyOf(this.#context, name);
    const lost = { region: this.name, keys: names.map(without), prefixes: prefixes.map(without) };
    this.#context.events.emit('invalidationsLost', lost);
  }
}
