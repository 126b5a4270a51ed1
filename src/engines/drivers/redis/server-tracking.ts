/**
 * Enables CLIENT TRACKING on a connection before any other command is sent. If the server refuses, the near cache stays
 * empty, the application is notified, and waiting readers poll. If the reason is a missing permission, the command is
 * retried.
 *
 * Accepting the command does not prove that a server pushes anything. Each CLIENT TRACKING therefore begins a round, in which
 * one probe (push-probe.ts) is queued ahead of the first command that relies on pushes. Replies arrive in order, so the outcome
 * is known by the time of that command's reply, and no read waits for it. A connection that relies on no push sends no probe.
 *
 *   CLIENT TRACKING ──> due ── a command relies on pushes ──> probing ── the push arrives ──> proven
 *          ^                                                     │
 *          └── after a pause ── revoked, as after a refusal <────┘ it does not arrive, or the probe fails
 *
 * The probe has to write. Where it cannot, as for a user who may only read, the push for another client's change is the proof.
 *
 * SWAPDB changes all keys of a database without sending invalidations. The heartbeat therefore requests the number of
 * SWAPDB calls, and the near cache is emptied when that number changes. This requires Redis 7.0 or newer, and
 * permission to call LATENCY. A swap goes unnoticed if CONFIG RESETSTAT hides it, or if `latency-tracking` is turned off after
 * the client has connected.
 */
import { type Reply, ReplyMap } from '../../../resp/index.js';
import type { ChangeSink } from '../../changes/change-stream.js';
import { skipBulk } from '../../connection/string-decoders.js';
import { ClientError, isDenied, ReplyFailure } from '../../errors/errors.js';
import { slotOf } from '../../keys/slot-of.js';
import { pause, type TimeSource } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import { DenialRetries } from '../denial-retries.js';
import type { PushProbe } from './push-probe.js';

/** The command that returns the number of SWAPDB calls. */
export const SWAPDB_COUNT_COMMAND = ['LATENCY', 'HISTOGRAM', 'swapdb'] as const;
const DEADLINE_MS = 1_000;
const RETRY_MS = 250;
const ALLOW_TRACKING =
  'Allow this user to call CLIENT TRACKING, use a server that supports it, or remove the near option.';
const ALLOW_PROBE =
  "It is used once the server has reported a change. To use it at once, connect to a primary as a user that may write keys with the cache's prefix.";
const DELIVER_PUSHES =
  'Connect without a proxy, use a server that sends invalidation messages, or remove the near option.';

export interface ServerTrackingOptions {
  /** See `RedisStream.tracksAll`. If it is false, only the reads that follow a call of `announce` are tracked. */
  readonly tracks: boolean;
  readonly node: number;
  /** The server's address, for use in messages. */
  readonly address: string;
  readonly time: TimeSource;
  readonly isOfCluster: boolean;
  readonly probe: PushProbe;
  /** `isNews` is false if the problem is temporary, or has already been reported on this connection. */
  readonly onRefused: (error: ClientError, isNews: boolean) => void;
  /** Called when the server starts to report changes, before any later reply is handled. */
  readonly onGranted: () => void;
}

interface Revocation {
  readonly cause?: unknown;
  readonly remedy?: string;
  /** True if the application need not be notified. */
  readonly isQuiet?: boolean;
}

interface Round {
  state: 'due' | 'probing' | 'proven' | 'revoked';
  /** It resolves when the probe has finished. */
  probed?: Promise<void>;
}

export class ServerTracking {
  readonly #options: ServerTrackingOptions;
  readonly #listener: ChangeSink;
  readonly #retries: DenialRetries;
  readonly #probeRetries: DenialRetries;
  #round: Round = { state: 'revoked' };
  #isGranted = false;
  #hasReported = false;
  /** True if the latest probe could not be executed. */
  #cannotProbe = false;
  #hasReceivedPush = false;
  /** The last known number of SWAPDB calls. */
  #swaps: number | undefined;

  constructor(options: ServerTrackingOptions, listener: ChangeSink) {
    this.#options = options;
    this.#listener = listener;
    this.#retries = new DenialRetries(options.time);
    this.#probeRetries = new DenialRetries(options.time, RETRY_MS);
  }

  /** True if the server has accepted CLIENT TRACKING, and nothing has shown that its pushes are missing. */
  get isGranted(): boolean {
    return this.#isGranted;
  }

  get isProbing(): boolean {
    return this.#round.state === 'probing';
  }

  get isProven(): boolean {
    return this.#round.state === 'proven';
  }

  /** Call this for each new connection, before anything else is sent on it. */
  begin(caller: CommandSender): void {
    this.#isGranted = false;
    this.#swaps = undefined;
    this.#hasReported = false;
    this.#cannotProbe = false;
    this.#hasReceivedPush = false;
    this.#retries.reset();
    this.#probeRetries.reset();
    void this.#ask(caller, { isRetry: false });
    if (!this.#options.tracks) return;
    const take = (reply: Reply<unknown>): void => void this.hasSwapped(reply);
    // Redis 6.2 does not know the command, so SWAPDB goes unnoticed.
    caller.call(SWAPDB_COUNT_COMMAND, { deadlineMs: DEADLINE_MS, decode: skipBulk, take }).catch(() => {});
  }

  close(): void {
    this.#round.state = 'revoked';
    this.#retries.reset();
    this.#probeRetries.reset();
  }

  /** Call this for each invalidation that the probe has not caused. */
  pushed(caller: CommandSender): void {
    if (this.#hasReceivedPush) return;
    this.#hasReceivedPush = true;
    if (!this.#cannotProbe || this.#round.state !== 'revoked') return;
    this.#probeRetries.reset();
    void this.#ask(caller, { isRetry: true });
  }

  /**
   * Call this before a command whose key the server must track. The result resolves when the probe has finished, and never
   * rejects.
   */
  prove(caller: CommandSender, key: string | Uint8Array): Promise<void> | undefined {
    const round = this.#round;
    if (round.state === 'due') round.probed = this.#probe(caller, round, key);
    return round.probed;
  }

  /**
   * Asks the server to track the key that the next command reads. CLIENT CACHING applies only to the next command, so
   * the caller must send that command in the same tick. If the server is proven to report the key's next change,
   * `onTracked` is called before the reply to that command is handled.
   */
  announce(caller: CommandSender, key: string, onTracked: () => void = () => {}): void {
    void this.prove(caller, key);
    const take = (): void => {
      if (this.isProven) onTracked();
    };
    if (this.#options.tracks) {
      take();
      return;
    }
    const call = { deadlineMs: DEADLINE_MS, take, canWait: true };
    caller.call(['CLIENT', 'CACHING', 'YES'], call).catch((error) => {
      if (!(error instanceof ReplyFailure)) return;
      const wasGranted = this.#isGranted;
      this.#refused(caller, error);
      if (error.retryable && wasGranted) void this.#ask(caller, { isRetry: true });
    });
  }

  revoke(why: string, { cause, remedy = ALLOW_TRACKING, isQuiet = false }: Revocation = {}): void {
    const { tracks, node, address, onRefused } = this.#options;
    this.#isGranted = false;
    this.#round.state = 'revoked';
    if (tracks) this.#listener.onUntrusted(node);
    const message = `The server at ${address} does not report changes by other clients: ${why.replace(/\.$/, '')}. The near cache stays empty. ${remedy}`;
    const isNews = !this.#hasReported && !isQuiet;
    this.#hasReported ||= isNews;
    onRefused(new ClientError('UNSUPPORTED_SERVER', message, { cause }), isNews);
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
    this.revoke(error.reply, { cause: error });
    if (isDenied(error)) this.#retries.schedule(() => void this.#ask(caller, { isRetry: true }));
  }

  async #probe(caller: CommandSender, round: Round, key: string | Uint8Array): Promise<void> {
    const { tracks, isOfCluster, probe } = this.#options;
    const isOpen = (): boolean => round === this.#round && round.state === 'probing';
    const onPassed = (): void => {
      if (!isOpen()) return;
      round.state = 'proven';
      this.#probeRetries.reset();
    };
    round.state = 'probing';
    if (this.#cannotProbe && this.#hasReceivedPush) return onPassed();
    const error = await probe
      .run(isOfCluster ? slotOf(key) : undefined, !tracks, onPassed)
      .catch((problem: Error) => problem);
    if (!isOpen()) return;
    this.#cannotProbe = error !== undefined;
    if (error === undefined)
      this.revoke('it accepts CLIENT TRACKING, but the change of a test key was not reported', {
        remedy: DELIVER_PUSHES,
      });
    else
      this.revoke(`the client cannot test that it does. ${error.message}`, {
        cause: error,
        remedy: ALLOW_PROBE,
        isQuiet: isTemporary(error),
      });
    this.#probeRetries.schedule(() => void this.#ask(caller, { isRetry: true }));
  }

  async #ask(caller: CommandSender, { isRetry }: { isRetry: boolean }): Promise<void> {
    const { tracks, time, node } = this.#options;
    const question = ['CLIENT', 'TRACKING', 'ON', ...(tracks ? [] : ['OPTIN'])];
    for (let isLate = isRetry; ; isLate = true) {
      const sentMs = time.now();
      const round: Round = { state: 'due' };
      this.#round = round;
      const take = (): void => {
        if (round === this.#round && round.state !== 'revoked') this.#granted(sentMs, { isLate });
      };
      try {
        return await caller.call(question, { deadlineMs: DEADLINE_MS, take });
      } catch (error) {
        if (round !== this.#round) return;
        round.state = 'revoked';
        const isBusy = error instanceof ReplyFailure && error.retryable;
        if (error instanceof ReplyFailure && !isBusy) return this.#refused(caller, error);
        if (!isBusy && !(error instanceof ClientError && error.code === 'DEADLINE')) return;
        // The reads that were sent in the meantime are not tracked.
        if (tracks) this.#listener.onUntrusted(node);
        if (isBusy) await pause(time, RETRY_MS, false);
        if (round !== this.#round) return;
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

/** A slot that has moved is temporary too, because the next probe uses the slot of another key. */
function isTemporary(error: unknown): boolean {
  if (error instanceof ReplyFailure && (error.replyCode === 'MOVED' || error.replyCode === 'ASK'))
    return true;
  return error instanceof ClientError && error.retryable;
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
