/**
 * Takes and fills the usual load lease without a script, which spares the server most of its work for a miss:
 *
 *   SET key RECORD NX GET PX ms       reads the key, or takes its load lease if it is missing (Redis 7.0)
 *   SET key ENTRY IFEQ RECORD PX ms   stores the value if the key has nothing but that load lease (Valkey 8.1, Redis 8.4)
 *
 * The key gets the same bytes as from the scripts. In every version of the library, whatever changes a key rewrites or deletes it, even if
 * its record has expired, so the second command then fails. A renewal rewrites it too, after which the script fills.
 *
 * Only the times in the header come from the client's estimate of the server's clock. PXAT would make the lifetime of the key depend on
 * that as well. It also makes the server pass IFEQ on to its replicas and its append-only file, which older versions cannot read.
 */
import { type Argument, WithHeader } from '../../connection/command-encoder.js';
import { isSyntaxError } from '../../errors/errors.js';
import type { CommandSender } from '../command-sender.js';
import { type ClockEstimate, endOnServer } from './clock-estimate.js';
import { stampIn, stampToken } from './history/history.js';
import type { ServerHistory } from './history/server-history.js';
import type { LeaseTokens } from './lease-tokens.js';
import type { LeaseTime, LeaseTimes } from './tags/lease-times.js';
import { TAGS_HEAD, US_PER_MS } from './tags/tag-format.js';
import type { UnusedLeases } from './unused-leases.js';

/** The arguments of lua/fill.ts, without the token. A duration of 0 means forever. */
export type Entry = readonly [
  data: string | Uint8Array,
  lifeMs: number,
  freshMs: number,
  loadMs: number,
  isAbsent: 0 | 1,
  tagHeader: string,
];

/** The first renewal is sent a third of the lease duration after the grant, and must arrive before the time in the record. */
const MAX_DELAY_SHARE = 1 / 4;

export interface PlainRequest {
  readonly command: readonly Argument[];
  readonly token: string;
  readonly leaseMs: number;
  readonly record: string;
}

export interface PlainLeaseParts {
  readonly caller: CommandSender;
  readonly leaseMs: number;
  readonly tokens: LeaseTokens;
  readonly times: LeaseTimes;
  readonly unused: UnusedLeases;
  readonly clock: ClockEstimate;
  readonly history: ServerHistory;
  readonly leaseNow: () => number;
  /** Returns true if the changes of tags are compared with the time of a load lease (see tags/lease-times.ts). */
  readonly needsExactTime: () => boolean;
}

export class PlainLeases {
  readonly #parts: PlainLeaseParts;
  /** This is undefined until the script has granted a load lease. A user who may not run scripts could not release one. */
  #canTake: boolean | undefined;
  /** This is undefined until the server has been asked. A fill that had to be sent again could be overtaken by later calls. */
  #canFill: boolean | undefined;

  constructor(parts: PlainLeaseParts) {
    this.#parts = parts;
  }

  /** Returns the contents of a key for which the read script has granted a load lease that no other reader can share. */
  grantedByScript(key: string, token: string, serverUs: number, leaseMs: number): string {
    const record = recordOf(token, Math.floor(serverUs / US_PER_MS) + leaseMs);
    this.#canTake ??= true;
    if (this.#canFill === undefined) this.#askForIfEqual(['SET', key, record, 'IFEQ', token, 'PX', leaseMs]);
    return record;
  }

  /** The condition of the command is never met. */
  #askForIfEqual(command: readonly Argument[]): void {
    this.#canFill = false;
    const take = (reply: unknown): void => {
      this.#canFill = reply === null;
    };
    this.#parts.caller.call(command, { take }).catch((error) => {
      if (!isSyntaxError(error)) this.#canFill = undefined;
    });
  }

  /** Returns undefined if the request needs the script. Otherwise, send its command at once. */
  request(key: string, nowMs: number): PlainRequest | undefined {
    const { clock, leaseMs, leaseNow, tokens } = this.#parts;
    if (!this.#canTake) return undefined;
    clock.update(nowMs);
    this.#parts.history.update(key, nowMs);
    const endMs = clock.latest && endOnServer(clock.latest, leaseNow(), leaseMs);
    if (endMs === undefined) return undefined;
    if (this.#parts.needsExactTime()) clock.read(nowMs);
    const token = tokens.next();
    const record = recordOf(token, endMs);
    return { command: ['SET', key, record, 'NX', 'GET', 'PX', leaseMs], token, leaseMs, record };
  }

  /**
   * Returns the token with its stamp. If the history is unknown, or if the request has been delayed so much that the load lease
   * would expire early, it releases the load lease and returns undefined.
   */
  accept(key: string, { token, record, leaseMs }: PlainRequest, delayMs: number): string | undefined {
    const { clock, history, times, unused } = this.#parts;
    if (delayMs > MAX_DELAY_SHARE * leaseMs || (history.isChecked && history.current === undefined)) {
      unused.release(key, token);
      return undefined;
    }
    const stamped = stampToken(token, history.current?.stamp);
    if (clock.latest === undefined) return stamped;
    const { serverUs, receivedMs, tripMs } = clock.latest;
    times.add(stamped, { serverUs, receivedMs, tripMs, record });
    return stamped;
  }

  /** Call this when the server has denied a write. The user may have lost the permission to run scripts. */
  denied(): void {
    this.#canTake &&= undefined;
  }

  requestFailed(key: string, { token }: PlainRequest, error: unknown): void {
    if (isSyntaxError(error)) this.#canTake = false;
    this.#parts.unused.requestFailed(key, token, error);
  }

  /** Returns undefined if the fill needs the script. */
  fillCommand(key: string, token: string, lease: LeaseTime, entry: Entry): Argument[] | undefined {
    const [data, lifeMs, freshMs, loadMs, isAbsent, tagHeader] = entry;
    const freshUntilMs =
      lifeMs > 0 && freshMs > 0 ? endOnServer(lease, this.#parts.leaseNow(), freshMs) : undefined;
    if (!this.#canFill || lease.record === undefined || freshUntilMs === undefined) return undefined;
    const stamp = stampIn(token);
    if (!this.#parts.history.confirms(key, stamp)) return undefined;
    const ending = stamp === undefined ? '' : ` 0 l @${stamp}`;
    const tags = tagHeader === '' ? '' : `${TAGS_HEAD}${tagHeader}\n`;
    const header = `${tags}\0nh1 ${isAbsent ? 'a' : 'v'} ${freshUntilMs} ${loadMs}${ending}\n`;
    return ['SET', key, WithHeader.of(header, data), 'IFEQ', lease.record, 'PX', lifeMs];
  }

  /** The next connection may be to a different server. */
  disconnected(): void {
    this.#canTake = undefined;
    this.#canFill = undefined;
  }
}

/** Returns the contents of a key that has no entry, and one load lease. */
function recordOf(token: string, endMs: number): string {
  return `\0nh1 - 0 0 0 l ${token} ${endMs}\n`;
}
