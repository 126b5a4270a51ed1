/**
 * Turns on CLIENT TRACKING for a connection, before any other command. If the server refuses it, nothing is kept near,
 * the application is informed, and waits poll.
 *
 * SWAPDB changes all keys of a database without a report. The heartbeat asks how often it was called (from Redis 7.0
 * on, if the user may): when the number changes, all near values are dropped.
 */
import { type Reply, ReplyMap } from '../../../resp/index.js';
import { skipBulk } from '../../connection/string-decoders.js';
import { ClientError, ReplyFailure } from '../../errors.js';
import { pause, type TimeSource } from '../../time.js';
import type { CommandSender } from '../command-sender.js';
import type { EngineListener } from '../engine.js';

/** Returns how often SWAPDB was called. */
export const SWAPS_QUESTION = ['LATENCY', 'HISTOGRAM', 'swapdb'] as const;
const DEADLINE_MS = 1_000;
const RETRY_MS = 250;

export interface ServerTrackingOptions {
  /** False: only announced reads are tracked. */
  readonly tracks: boolean;
  readonly node: number;
  /** For messages. */
  readonly address: string;
  readonly time: TimeSource;
  readonly refused: (error: ClientError) => void;
}

export class ServerTracking {
  readonly #options: ServerTrackingOptions;
  readonly #host: EngineListener;
  #isGranted = false;
  /** Undefined: unknown. */
  #swaps: number | undefined;

  constructor(options: ServerTrackingOptions, host: EngineListener) {
    this.#options = options;
    this.#host = host;
  }

  get isGranted(): boolean {
    return this.#isGranted;
  }

  /** A new connection, over which nothing was sent yet. */
  begin(caller: CommandSender): void {
    this.#isGranted = false;
    this.#swaps = undefined;
    void this.#ask(caller);
    if (!this.#options.tracks) return;
    const take = (reply: Reply<unknown>): void => void this.hasSwapped(reply);
    // Redis 6.2 does not know the command, so SWAPDB goes unnoticed.
    caller.call(SWAPS_QUESTION, { deadlineMs: DEADLINE_MS, decode: skipBulk, take }).catch(() => {});
  }

  /**
   * The server is to report changes of what the next command reads. CLIENT CACHING applies to that, and nothing comes
   * between two calls of the same tick. `granted`: called before the answer to that command.
   */
  announce(caller: CommandSender, granted: () => void = () => {}): void {
    if (this.#options.tracks) {
      granted();
      return;
    }
    const call = { deadlineMs: DEADLINE_MS, take: granted };
    caller.call(['CLIENT', 'CACHING', 'YES'], call).catch((error) => {
      if (!(error instanceof ReplyFailure)) return;
      const wasGranted = this.#isGranted;
      this.revoke(error.reply, error);
      if (error.retryable && wasGranted) void this.#ask(caller);
    });
  }

  revoke(why: string, cause?: unknown): void {
    const { tracks, node, address, refused } = this.#options;
    this.#isGranted = false;
    if (tracks) this.#host.onUntrusted(node);
    const message = `${address} does not report changes by other clients: ${why}. Nothing is kept near; let this user call CLIENT TRACKING, use a server that knows it, or leave out near`;
    refused(new ClientError('UNSUPPORTED_SERVER', message, { cause }));
  }

  /** Since the last answer. */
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
        // Earlier reads are not tracked.
        if (tracks) this.#host.onUntrusted(node);
        if (isBusy) await pause(time, RETRY_MS, false);
      }
    }
  }

  /** Reads are sent right after the command. Changes before `sentMs` are already contained in what they return. */
  #granted(sentMs: number): void {
    const { tracks, node } = this.#options;
    this.#isGranted = true;
    if (tracks) this.#host.onTrusted(sentMs, node);
  }
}

/** Reads `{ swapdb: { calls: 3, ... } }`, which is empty at first. Undefined for any other answer. */
function swapsOf(reply: Reply<unknown> | undefined): number | undefined {
  if (!(reply instanceof ReplyMap)) return undefined;
  if (reply.items.length === 0) return 0;
  const [, counts] = reply.items;
  const calls = counts instanceof ReplyMap ? counts.items[1] : undefined;
  return typeof calls === 'number' ? calls : undefined;
}
