/**
 * Keeps the read lease of a connection to a Nuthatch node (base/read-lease.ts): asks every 250 ms, and says how many
 * invalidations were read. It also says so at once after each event that brought some, since deletes wait for that. It
 * reports the near reads of hot keys, too.
 *
 * A lease `onDemand` begins with the first value that will be kept, and the client sends nothing for it before:
 *
 *   ready ──keepUp──> beating ──REST_BEATS without keepUp──> resting ──keepUp──> beating
 *
 * Meanwhile the near values are hidden, and invalidations are still counted and confirmed.
 *
 * Nodes of the first release refuse the number. Caches that were told to keep values near ask them as other servers:
 * heartbeat.ts.
 */
import { ReadLease } from '../../../base/index.js';
import type { Reply } from '../../../resp/index.js';
import type { Argument } from '../../connection/command-encoder.js';
import { type Connection, sendNow } from '../../connection/connection.js';
import { skipBulk } from '../../connection/string-decoders.js';
import { ReplyFailure } from '../../errors.js';
import { leaseClock, type Timer, type TimeSource } from '../../time.js';

const BEAT_MS = 250;
const DEADLINE_MS = 1_000;
/** Most keys that one question names. */
const MOST_KEYS = 16;
/** 10 s. A value that is still read is read from the node again every 5 s. */
const REST_BEATS = 40;
const RESOLVED = Promise.resolve();

export interface LeaseReports {
  /** Changes before `sentMs` are known, and near values may be served until `untilMs` on the `leaseClock`. */
  readonly granted: (sentMs: number, untilMs: number) => void;
  /** Invalidations were lost, or the node may not write now: nothing of it may be kept. */
  readonly lost: () => void;
  /** The node knows no read leases. */
  readonly refused: () => void;
  /** For the node's list of hot keys. */
  readonly takeNearReads: (most: number) => readonly (readonly [key: string, reads: number])[];
}

export class ReadLeaseHeartbeat {
  readonly #connection: Connection;
  readonly #time: TimeSource;
  readonly #leaseNow: () => number;
  readonly #reports: LeaseReports;
  /** Turns on the invalidations for a lease on demand. Undefined: they are on, and the lease is always kept up. */
  readonly #tracking: readonly Argument[] | undefined;
  #lease = new ReadLease();
  /** Invalidations before those that the lease counts. */
  #earlier = 0;
  #timer: Timer | undefined;
  /** A question waits for its answer. */
  #isAsking = false;
  #isPlanned = false;
  #isOn = false;
  #isTracking = false;
  #beatsLeft = 0;

  constructor(
    connection: Connection,
    time: TimeSource,
    reports: LeaseReports,
    tracking?: readonly Argument[],
  ) {
    this.#connection = connection;
    this.#time = time;
    this.#leaseNow = leaseClock(time);
    this.#reports = reports;
    this.#tracking = tracking;
  }

  /** To be called when the connection is ready, before anything is read over it: so the lease begins before. */
  start(): void {
    this.stop();
    this.#countFrom(0);
    this.#isOn = true;
    this.#isTracking = this.#tracking === undefined;
    if (!this.#isTracking) return;
    this.#beatsLeft = Number.POSITIVE_INFINITY;
    this.#beat();
  }

  stop(): void {
    this.#isOn = false;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Whether the node was asked to report changes on this connection. */
  get isTracking(): boolean {
    return this.#isTracking;
  }

  /**
   * For a lease on demand: call it before each read of a value that will be kept. Returns false if the node grants none.
   */
  keepUp(): boolean {
    if (!this.#isOn) return false;
    this.#beatsLeft = REST_BEATS;
    if (!this.#isTracking) this.#track();
    if (this.#timer === undefined) this.#beat();
    return true;
  }

  /** An invalidation was read, and its keys were dropped. */
  pushed(): void {
    this.#lease.pushed();
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    // Cheaper than queueMicrotask, which makes an AsyncResource.
    void RESOLVED.then(this.#confirm);
  }

  readonly #confirm = (): void => {
    this.#isPlanned = false;
    // An answer would only wake this process again, while others have yet to confirm the same change.
    if (this.#isOn) sendNow(this.#connection, ['LEASE.PUSHES', this.#earlier + this.#lease.pushes]);
  };

  #track(): void {
    this.#isTracking = true;
    this.#connection.call(this.#tracking ?? [], { deadlineMs: DEADLINE_MS }).catch((error) => {
      if (error instanceof ReplyFailure) this.#refused();
    });
  }

  readonly #beat = (): void => {
    this.#timer = undefined;
    if (this.#beatsLeft-- <= 0) return;
    this.#timer = this.#time.later(this.#beat, BEAT_MS, false);
    if (!this.#isAsking) this.#ask();
  };

  #ask(): void {
    const lease = this.#lease;
    const nearReads = this.#reports.takeNearReads(MOST_KEYS);
    const sentMs = this.#time.now();
    const sentLeaseMs = this.#leaseNow();
    const answered = (reply: unknown): void => {
      if (lease === this.#lease) this.#answered(reply, sentMs, sentLeaseMs);
    };
    const take = (reply: Reply<unknown>): void => {
      if (lease === this.#lease) this.#isAsking = false;
      answered(reply);
    };
    this.#isAsking = true;
    this.#connection
      .call(['LEASE.PUSHES', this.#earlier + lease.pushes, ...nearReads.flat()], {
        deadlineMs: DEADLINE_MS,
        decode: skipBulk,
        take,
        // It stands before values that were read later, and these must not be served without a lease.
        late: { decode: skipBulk, take: answered },
      })
      .catch((error) => {
        if (lease !== this.#lease) return;
        this.#isAsking = false;
        if (!(error instanceof ReplyFailure)) return;
        if (!/^ERR (wrong number of arguments|unknown command)/.test(error.reply)) {
          this.#reports.lost();
          return;
        }
        this.#refused();
      });
  }

  #refused(): void {
    this.stop();
    this.#countFrom(0);
    this.#reports.refused();
  }

  #answered(reply: unknown, sentMs: number, sentLeaseMs: number): void {
    if (typeof reply === 'number' && this.#lease.answered(sentLeaseMs, reply - this.#earlier)) {
      this.#reports.granted(sentMs, this.#lease.untilMs);
      return;
    }
    if (typeof reply === 'number') this.#countFrom(reply);
    this.#reports.lost();
  }

  /** Answers to earlier questions no longer matter. */
  #countFrom(pushes: number): void {
    this.#lease = new ReadLease();
    this.#earlier = pushes;
    this.#isAsking = false;
  }
}
