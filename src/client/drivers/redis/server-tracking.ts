/**
 * Enables CLIENT TRACKING on a connection before any other command is sent. If the server refuses, the near cache stays
 * empty, the application is notified, and waiting readers poll.
 *
 * SWAPDB changes all keys of a database without sending invalidations. The heartbeat therefore requests the number of
 * SWAPDB calls, and the near cache is emptied when that number changes. This requires Redis 7.0 or newer, and
 * permission to call LATENCY.
 */
import { type Reply, ReplyMap } from '../../../resp/index.js';
import { skipBulk } from '../../connection/string-decoders.js';
import { ClientError, ReplyFailure } from '../../errors/errors.js';
import { pause, type TimeSource } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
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
  readonly onRefused: (error: ClientError) => void;
}

export class ServerTracking {
  readonly #options: ServerTrackingOptions;
  readonly #listener: EngineListener;
  #isGranted = false;
  /** The last known number of SWAPDB calls. */
  #swaps: number | undefined;

  constructor(options: ServerTrackingOptions, listener: EngineListener) {
    this.#options = options;
    this.#listener = listener;
  }

  get isGranted(): boolean {
    return this.#isGranted;
  }

  /** Call this for each new connection, before anything else is sent on it. */
  begin(caller: CommandSender): void {
    this.#isGranted = false;
    this.#swaps = undefined;
    void this.#ask(caller);
    if (!this.#options.tracks) return;
    const take = (reply: Reply<unknown>): void => void this.hasSwapped(reply);
    // Redis 6.2 does not know the command, so SWAPDB goes unnoticed.
    caller.call(SWAPDB_COUNT_COMMAND, { deadlineMs: DEADLINE_MS, decode: skipBulk, take }).catch(() => {});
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
      this.revoke(error.reply, error);
      if (error.retryable && wasGranted) void this.#ask(caller);
    });
  }

  revoke(why: string, cause?: unknown): void {
    const { tracks, node, address, onRefused } = this.#options;
    this.#isGranted = false;
    if (tracks) this.#listener.onUntrusted(node);
    const message = `The server at ${address} does not report changes by other clients: ${why.replace(/\.$/, '')}. The near cache stays empty. Allow this user to call CLIENT TRACKING, use a server that supports it, or remove the near option.`;
    onRefused(new ClientError('UNSUPPORTED_SERVER', message, { cause }));
  }

  /** Returns true if this reply to SWAPDB_COUNT_COMMAND shows that SWAPDB was called since the previous reply. */
  hasSwapped(reply: Reply<unknown> | undefined): boolean {
    const swaps = swapsOf(reply);
    if (swaps === undefined) return false;
    const before = this.#swaps;
    this.#swaps = swaps;
    return before !== undefined && before !== swaps;
  }

  async #ask(caller: CommandSender): Promise<void> {
    const { tracks, time, node } = this.#options;
    const question = ['CLIENT', 'TRACKING', 'ON', ...(tracks ? [] : ['OPTIN'])];
    for (;;) {
      const sentMs = time.now();
      try {
        return await caller.call(question, { deadlineMs: DEADLINE_MS, take: () => this.#granted(sentMs) });
      } catch (error) {
        const isBusy = error instanceof ReplyFailure && error.retryable;
        if (error instanceof ReplyFailure && !isBusy) return this.revoke(error.reply, error);
        if (!isBusy && !(error instanceof ClientError && error.code === 'DEADLINE')) return;
        // The reads that were sent in the meantime are not tracked.
        if (tracks) this.#listener.onUntrusted(node);
        if (isBusy) await pause(time, RETRY_MS, false);
      }
    }
  }

  /**
   * Called when the server has accepted CLIENT TRACKING. All reads are sent after that command, so their replies
   * already reflect every change before `sentMs`.
   */
  #granted(sentMs: number): void {
    const { tracks, node } = this.#options;
    this.#isGranted = true;
    if (tracks) this.#listener.onTrusted(sentMs, node);
  }
}

/**
 * Extracts the count from `{ swapdb: { calls: 3, ... } }`. The map is empty until SWAPDB is first called. Returns
 * undefined for any other reply.
 */
function swapsOf(reply: Reply<unknown> | undefined): number | undefined {
  if (!(reply instanceof ReplyMap)) return undefined;
  if (reply.items.length === 0) return 0;
  const [, counts] = reply.items;
  const calls = counts instanceof ReplyMap ? counts.items[1] : undefined;
  return typeof calls === 'number' ? calls : undefined;
}
