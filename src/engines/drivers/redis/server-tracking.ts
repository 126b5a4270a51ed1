/**
 * Enables CLIENT TRACKING on a connection before any other command is sent. If the server refuses, the near cache stays
 * empty, the application is notified, and waiting readers poll. If the reason is a missing permission, the command is
 * retried.
 *
 * SWAPDB changes all keys of a database without sending invalidations. The heartbeat therefore requests the number of
 * SWAPDB calls, and the near cache is emptied when that number changes. This requires Redis 7.0 or newer, and
 * permission to call LATENCY.
 */
import { type Reply, ReplyMap } from '../../../resp/index.js';
import { skipBulk } from '../../connection/string-decoders.js';
import { ClientError, isDenied, ReplyFailure } from '../../errors/errors.js';
import { pause, type TimeSource } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import { DenialRetries } from '../denial-retries.js';
import type { EngineListener } from '../engine.js';

/** The command that returns the number of SWAPDB calls. */
export const SWAPDB_COUNT_COMMAND = ['LATENCY', 'HISTOGRAM', 'swapdb'] as const;
const DEADLINE_MS = 1_000;
const RETRY_MS = 250;

export interface ServerTrackingOptions {
  /** If false, only the reads that follow a call of `announce` are tracked. */
  readonly tracks: boolean;
  readonly node: number;
  /** The server's address, for use in messages. */
  readonly address: string;
  readonly time: TimeSource;
  /** `isRepeated` is true if the server has already denied tracking on this connection. */
  readonly onRefused: (error: ClientError, isRepeated: boolean) => void;
  /** Called when the server starts to report changes, before any later reply is handled. */
  readonly onGranted: () => void;
}

export class ServerTracking {
  readonly #options: ServerTrackingOptions;
  readonly #listener: EngineListener;
  readonly #retries: DenialRetries;
  #isGranted = false;
  /** The last known number of SWAPDB calls. */
  #swaps: number | undefined;

  constructor(options: ServerTrackingOptions, listener: EngineListener) {
    this.#options = options;
    this.#listener = listener;
    this.#retries = new DenialRetries(options.time);
  }

  get isGranted(): boolean {
    return this.#isGranted;
  }

  /** Call this for each new connection, before anything else is sent on it. */
  begin(caller: CommandSender): void {
    this.#isGranted = false;
    this.#swaps = undefined;
    this.#retries.reset();
    void this.#ask(caller, { isRetry: false });
    if (!this.#options.tracks) return;
    const take = (reply: Reply<unknown>): void => void this.hasSwapped(reply);
    // Redis 6.2 does not know the command, so SWAPDB goes unnoticed.
    caller.call(SWAPDB_COUNT_COMMAND, { deadlineMs: DEADLINE_MS, decode: skipBulk, take }).catch(() => {});
  }

  close(): void {
    this.#retries.reset();
  }

  /**
   * Asks the server to track the key that the next command reads. CLIENT CACHING applies only to the next command, so
   * the caller must send that command in the same tick. If the server agrees, `onGranted` is called before the reply to
   * that command is handled.
   */
  announce(caller: CommandSender, onGranted: () => void = () => {}): void {
    if (this.#options.tracks) {
      onGranted();
      return;
    }
    const call = { deadlineMs: DEADLINE_MS, take: onGranted, canWait: true };
    caller.call(['CLIENT', 'CACHING', 'YES'], call).catch((error) => {
      if (!(error instanceof ReplyFailure)) return;
      const wasGranted = this.#isGranted;
      this.#refused(caller, error);
      if (error.retryable && wasGranted) void this.#ask(caller, { isRetry: true });
    });
  }

  revoke(why: string, cause?: unknown): void {
    const { tracks, node, address, onRefused } = this.#options;
    this.#isGranted = false;
    if (tracks) this.#listener.onUntrusted(node);
    const message = `The server at ${address} does not report changes by other clients: ${why.replace(/\.$/, '')}. The near cache stays empty. Allow this user to call CLIENT TRACKING, use a server that supports it, or remove the near option.`;
    onRefused(new ClientError('UNSUPPORTED_SERVER', message, { cause }), this.#retries.wasDenied);
  }

  /** Returns true if this reply to SWAPDB_COUNT_COMMAND shows that SWAPDB was called since the previous reply. */
  hasSwapped(reply: Reply<unknown> | undefined): boolean {
    const swaps = callsIn(reply);
    if (swaps === undefined) return false;
    const before = this.#swaps;
    this.#swaps = swaps;
    return before !== undefined && before !== swaps;
  }

  #refused(caller: CommandSender, error: ReplyFailure): void {
    this.revoke(error.reply, error);
    if (isDenied(error)) this.#retries.schedule(() => void this.#ask(caller, { isRetry: true }));
  }

  async #ask(caller: CommandSender, { isRetry }: { isRetry: boolean }): Promise<void> {
    const { tracks, time, node } = this.#options;
    const question = ['CLIENT', 'TRACKING', 'ON', ...(tracks ? [] : ['OPTIN'])];
    for (let isLate = isRetry; ; isLate = true) {
      const sentMs = time.now();
      const take = (): void => this.#granted(sentMs, { isLate });
      try {
        return await caller.call(question, { deadlineMs: DEADLINE_MS, take });
      } catch (error) {
        const isBusy = error instanceof ReplyFailure && error.retryable;
        if (error instanceof ReplyFailure && !isBusy) return this.#refused(caller, error);
        if (!isBusy && !(error instanceof ClientError && error.code === 'DEADLINE')) return;
        // The reads that were sent in the meantime are not tracked.
        if (tracks) this.#listener.onUntrusted(node);
        if (isBusy) await pause(time, RETRY_MS, false);
      }
    }
  }

  /**
   * Called when the server has accepted CLIENT TRACKING. The replies to later reads already reflect every change
   * before `sentMs`. If `isLate` is true, earlier reads were not tracked, so their values must not enter the near cache.
   */
  #granted(sentMs: number, { isLate }: { isLate: boolean }): void {
    const { tracks, node, onGranted } = this.#options;
    if (tracks && isLate) this.#listener.onUntrusted(node);
    onGranted();
    this.#isGranted = true;
    if (tracks) this.#listener.onTrusted(sentMs, node);
  }
}

/**
 * Extracts the count from a reply to LATENCY HISTOGRAM, such as `{ swapdb: { calls: 3, ... } }`. The map is empty until the
 * command is first called. Returns undefined for any other reply.
 */
export function callsIn(reply: Reply<unknown> | undefined): number | undefined {
  if (!(reply instanceof ReplyMap)) return undefined;
  if (reply.items.length === 0) return 0;
  const [, counts] = reply.items;
  const calls = counts instanceof ReplyMap ? counts.items[1] : undefined;
  return typeof calls === 'number' ? calls : undefined;
}
