/**
 * Estimates the server's clock, on which the times in the header of a key are measured (see lua/open-key.ts). The client reads
 * that clock at least once per second while it reads keys.
 */
import type { Reply } from '../../../resp/index.js';
import { utf8Text } from '../../connection/string-decoders.js';
import { leaseClock, type TimeSource } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import { US_PER_MS } from './tags/tag-format.js';

const INTERVAL_MS = 1_000;
/** How much the server's clock can gain in that interval. While chrony corrects a clock, it runs up to 8.3 % too fast. */
export const MAX_DRIFT_MS = INTERVAL_MS / 10;
const DEADLINE_MS = 1_000;
const MAX_JUMP_MS = 5;
/** An estimate may shorten a lifetime by this share. */
const MAX_ERROR_SHARE = 0.01;

/** One reading of the server's clock. */
export interface ClockReading {
  readonly serverUs: number;
  /** When the reply arrived, on the `leaseClock`. */
  readonly receivedMs: number;
  /** The time from the request to the reply. The server may have read its clock at any moment of it. */
  readonly tripMs: number;
}

/**
 * Returns the time on the server's clock at which a lifetime ends that begins now. The result is early rather than late. It is
 * undefined if the reading is too rough for this lifetime.
 *
 * @param nowMs The time on the `leaseClock`.
 */
export function endOnServer(reading: ClockReading, nowMs: number, lifetimeMs: number): number | undefined {
  if (reading.tripMs > MAX_ERROR_SHARE * lifetimeMs) return undefined;
  return Math.floor(reading.serverUs / US_PER_MS + nowMs - reading.receivedMs) + lifetimeMs;
}

export class ClockEstimate {
  /**
   * The offset of the server's clock from this process's monotonic clock. It is too high by up to a round trip. While it is
   * NaN (unknown), no value counts as fresh.
   */
  offsetMs = Number.NaN;
  /** It is undefined if the latest reading has failed, or is too old. */
  latest: ClockReading | undefined;
  readonly #caller: CommandSender;
  readonly #time: TimeSource;
  readonly #leaseNow: () => number;
  #askedMs = Number.NEGATIVE_INFINITY;
  /** The offset of this process's wall clock from its monotonic clock. */
  #aheadMs = 0;

  constructor(caller: CommandSender, time: TimeSource) {
    this.#caller = caller;
    this.#time = time;
    this.#leaseNow = leaseClock(time);
  }

  /** Reads the clock if that is due. The reply arrives before that of the next command. */
  update(nowMs: number): void {
    const aheadMs = (this.#time.wallMs?.() ?? nowMs) - nowMs;
    // The monotonic clock may stop while the process is suspended. The wall clock then appears to jump forward.
    const hasJumped = Math.abs(aheadMs - this.#aheadMs) > MAX_JUMP_MS;
    this.#aheadMs = aheadMs;
    if (nowMs - this.#askedMs < INTERVAL_MS && !hasJumped) return;
    this.latest = undefined;
    this.read(nowMs);
  }

  read(nowMs: number): void {
    this.#askedMs = nowMs;
    const take = (reply: Reply<string>): void => {
      const [seconds, micros] = Array.isArray(reply) ? reply : [];
      const serverUs = Number(seconds) * 1_000_000 + Number(micros);
      this.offsetMs = serverUs / US_PER_MS - nowMs;
      const reading = { serverUs, receivedMs: this.#leaseNow(), tripMs: this.#time.now() - nowMs };
      this.latest = Number.isNaN(serverUs) ? undefined : reading;
    };
    const options = { deadlineMs: DEADLINE_MS, decode: utf8Text, take, failed: this.#discard, canWait: true };
    void this.#caller.call(['TIME'], options);
  }

  /** The next connection may be to a different server. */
  disconnected(): void {
    this.#discard();
    this.#askedMs = Number.NEGATIVE_INFINITY;
  }

  readonly #discard = (): void => {
    this.offsetMs = Number.NaN;
    this.latest = undefined;
  };
}
