/**
 * Sends a command to the server at regular intervals, so that the near cache has an upper bound on the delay of
 * invalidations. Replies and pushes arrive in order. So when the reply arrives, the client has received the
 * invalidations for all changes that were made before it sent the command.
 *
 *   beat       1    2    3    4    5     one beat every BEAT_MS
 *   command    o---------x               The reply arrives at beat 3, so all changes before beat 1 are known.
 *                             o          No reply arrives. The heartbeat lapses at beat 5, LAPSE_BEATS after beat 1.
 *
 * The heartbeat counts timer ticks ("beats") instead of measuring time, so that a blocked event loop is not mistaken
 * for an unresponsive server. When the event loop resumes, only one beat runs, and replies that have already arrived
 * are read first. The timer does not keep the process alive.
 */
import type { Reply } from '../../resp/index.js';
import type { Argument } from '../connection/command-encoder.js';
import type { Connection } from '../connection/connection.js';
import { skipBulk } from '../connection/string-decoders.js';
import { ReplyFailure } from '../errors/errors.js';
import type { Timer, TimeSource } from '../time/time-source.js';

const BEAT_MS = 250;
const LAPSE_BEATS = 4;
/** The deadline for a heartbeat command. After this time, the server already counts as unresponsive. */
const DEADLINE_MS = BEAT_MS * LAPSE_BEATS;
export const PING = ['PING'] as const;

export interface HeartbeatOptions {
  /** The command to send. If the server refuses it with a permanent error, PING is sent from then on. */
  readonly command: readonly Argument[];
  /** Receives the reply, or undefined if the command was refused. The command was sent at or after `sentMs`. */
  readonly onReply: (reply: Reply<unknown> | undefined, sentMs: number) => void;
  /**
   * Called when the server has not replied for LAPSE_BEATS beats. It is called only once until the server replies
   * again.
   */
  readonly onLapse: () => void;
}

export class Heartbeat {
  readonly #connection: Connection;
  readonly #time: TimeSource;
  readonly #options: HeartbeatOptions;
  #question: readonly Argument[] = PING;
  #timer: Timer | undefined;
  #isInFlight = false;
  #isLapsed = false;
  #beats = 0;
  /** The beat number and the time at which the most recent command was sent. */
  #sentBeat = 0;
  #sentMs = 0;
  #answeredBeat = 0;

  constructor(connection: Connection, time: TimeSource, options: HeartbeatOptions) {
    this.#connection = connection;
    this.#time = time;
    this.#options = options;
  }

  start(): void {
    this.stop();
    this.#question = this.#options.command;
    this.#isInFlight = false;
    this.#isLapsed = false;
    this.#beats = 0;
    this.#answeredBeat = 0;
    this.#timer = this.#time.later(this.#beat, BEAT_MS, false);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  readonly #beat = (): void => {
    this.#timer = this.#time.later(this.#beat, BEAT_MS, false);
    this.#beats++;
    if (!this.#isInFlight) this.#ask();
    if (this.#isLapsed || this.#beats - this.#answeredBeat < LAPSE_BEATS) return;
    this.#isLapsed = true;
    this.#options.onLapse();
  };

  #ask(): void {
    this.#isInFlight = true;
    this.#sentBeat = this.#beats;
    this.#sentMs = this.#time.now();
    this.#connection.call(this.#question, this.#call).catch(this.#failed);
  }

  readonly #answered = (reply: Reply<unknown> | undefined): void => {
    this.#isInFlight = false;
    if (this.#beats - this.#sentBeat >= LAPSE_BEATS) return;
    this.#isLapsed = false;
    this.#answeredBeat = this.#sentBeat;
    this.#options.onReply(reply, this.#sentMs);
  };

  readonly #failed = (error: unknown): void => {
    this.#isInFlight = false;
    // An error reply also proves that all earlier pushes have arrived.
    if (!(error instanceof ReplyFailure)) return;
    if (!error.retryable) this.#question = PING;
    this.#answered(undefined);
  };

  readonly #call = { deadlineMs: DEADLINE_MS, decode: skipBulk, take: this.#answered };
}
