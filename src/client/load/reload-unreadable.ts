/**
 * Replaces a fresh value that this process cannot use, because another serializer wrote it or because the schema of the
 * part rejects it. The key is marked as stale, and then reloaded like any other stale key.
 *
 * Marking a key as stale revokes its load lease. If several processes did this at the same time, they would keep
 * revoking each other's load leases, and the server would refuse their results. To avoid this, a process first asks for
 * the load lease in the mode 'early'. The answer decides what happens next:
 *
 *   refresh          This process has the load lease. It marks the key as stale, and asks again.
 *   hit              Another process has the load lease. This one pauses, and asks again.
 *   anything else    The value is no longer fresh, so the usual rules apply to this answer.
 *
 * After the last pause in PAUSES_MS, the key is marked as stale even without the load lease. There are two reasons for
 * this. A server that is out of memory never grants a load lease. Also, the process that holds the lease may be the one
 * that writes the unreadable values.
 *
 * If the value only has another `version`, it stays fresh, and the load adds to it (other-versions.ts). The other processes of this
 * version then keep pausing until that load has ended.
 *
 * Two schemas may each reject the values of the other, and would then replace them as fast as they
 * can load. A process therefore replaces the value of a key only once per INTERVAL_MS. If it has to do so again, it
 * keeps the load lease until the interval ends. Meanwhile, the other schema's value is served, and the callers of this one
 * gather to share the next load.
 */

import { type Answer, isNested, pause, type ReadMode, type TimeSource } from '../../engines/index.js';
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';
import type { LocalValues } from '../near/local-values.js';
import type { Schema } from '../values/schema.js';
import { readAnswer, type ValueCodec } from '../values/stored-value.js';
import { noteUnreadable, otherVersionOf } from '../values/unreadable-reports.js';
import type { LoadWaiters } from './load-waiters.js';
import { keepOtherVersions } from './other-versions.js';

const PAUSES_MS: readonly number[] = [25, 50, 100, 200, 400];
const INTERVAL_MS = 100;
/** The number of keys that are remembered per interval. Further keys are replaced without a pause. */
const MAX_REPLACED = 10_000;

interface UnreadableValuesOptions {
  readonly dispatcher: Dispatcher;
  readonly near: LocalValues | undefined;
  readonly waiters: LoadWaiters;
  readonly codec: ValueCodec;
  readonly time: TimeSource;
}

interface ReloadOptions {
  /** Reads the key, and asks for its load lease. */
  readonly ask: (mode: ReadMode) => Promise<Answer>;
  /** The mode in which the caller normally reads. */
  readonly mode: ReadMode;
  readonly schema: Schema | undefined;
  /** The longest time that the caller may be delayed until the end of the interval. */
  readonly maxPauseMs: number;
  /** True if a value of another version may stay. A ticket needs a longer load lease than that allows. */
  readonly mayAdd?: boolean;
  /** Called before each pause in which another process has the load lease. */
  readonly onWait?: (() => void) | undefined;
}

export class UnreadableValues {
  readonly #options: UnreadableValuesOptions;
  /** The names of the keys that this process has replaced in the current interval. */
  readonly #replaced = new Set<string>();
  #intervalEndMs = 0;

  constructor(options: UnreadableValuesOptions) {
    this.#options = options;
  }

  /** Reports an unreadable value, and resolves to a new answer from the server. Use it instead of `unreadable`. */
  async reload(name: string, unreadable: Answer, options: ReloadOptions): Promise<Answer> {
    const { codec, time, waiters } = this.#options;
    const { ask, mode, schema } = options;
    noteUnreadable(codec, name, unreadable, schema, { isReloaded: true });
    const giveUpMs = time.now() + (this.#mayAdd(unreadable, options) ? options.maxPauseMs : 0);
    for (let round = 0; round < PAUSES_MS.length || time.now() < giveUpMs; round++) {
      const pauseMs = PAUSES_MS[Math.min(round, PAUSES_MS.length - 1)];
      const since = waiters.sequence;
      const answer = await ask('early');
      const isReadable = readAnswer(codec, answer, schema) !== undefined;
      if (answer.status !== 'hit') return this.#replaceUnder(name, answer, isReadable, options);
      // This answer lacks the tags that a loader has to inherit.
      if (isReadable) return isNested(mode) ? ask(mode) : answer;
      options.onWait?.();
      await waiters.sleep(name, since, pauseMs, time);
    }
    return this.#markStaleAndAsk(name, options);
  }

  /** Handles an answer in the mode 'early' that is no hit. */
  async #replaceUnder(
    name: string,
    answer: Answer,
    isReadable: boolean,
    options: ReloadOptions,
  ): Promise<Answer> {
    const { dispatcher } = this.#options;
    const { ms, staleMs, token } = answer;
    // Marking the key as stale requires a load lease token, and a node that is not partitioned from its cluster.
    if (token === undefined || staleMs !== undefined) return answer;
    if (!isReadable && ms === 0)
      return this.#mayAdd(answer, options)
        ? this.#prepareToAdd(name, answer, token, options.ask)
        : this.#markStaleAndAsk(name, options);
    // The value has been replaced or invalidated in the meantime. The short load lease is exchanged for a normal one.
    await dispatcher.engine.fail(name, token, '', 0, dispatcher.deadlineMs);
    return options.ask(options.mode);
  }

  async #markStaleAndAsk(name: string, { ask, mode, maxPauseMs }: ReloadOptions): Promise<Answer> {
    const { dispatcher, near, time } = this.#options;
    const leftMs = this.#replaced.has(name) ? Math.min(this.#intervalEndMs - time.now(), maxPauseMs) : 0;
    if (leftMs > 0) await pause(time, leftMs);
    this.#remember(name);
    await dispatcher.engine.markStale(name, dispatcher.deadlineMs);
    // A part without this schema may have put the value into the near cache.
    near?.invalidate(name);
    return ask(mode);
  }

  #mayAdd(answer: Answer, { mayAdd = false, schema }: ReloadOptions): boolean {
    return mayAdd && answer.isThere && otherVersionOf(this.#options.codec, answer, schema) !== undefined;
  }

  /** The renewal gives the short load lease of an early refresh its normal duration. */
  async #prepareToAdd(
    name: string,
    grant: Answer,
    token: string,
    ask: ReloadOptions['ask'],
  ): Promise<Answer> {
    const { codec, dispatcher, time } = this.#options;
    const sentMs = time.now();
    const [hit] = await Promise.all([
      ask('nested look'),
      dispatcher.engine.renew(name, token, dispatcher.deadlineMs),
    ]);
    keepOtherVersions(codec, grant, hit, sentMs);
    return grant;
  }

  #remember(name: string): void {
    const nowMs = this.#options.time.now();
    // A timer may fire up to a millisecond early.
    if (nowMs >= this.#intervalEndMs - 1) {
      this.#replaced.clear();
      this.#intervalEndMs = nowMs + INTERVAL_MS;
    }
    if (this.#replaced.size < MAX_REPLACED) this.#replaced.add(name);
  }
}
