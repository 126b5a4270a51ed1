/**
 * Asks a server at regular intervals, so that the near cache knows how late its pushes may be. When the answer arrives,
 * all changes before the question was sent are known, because a connection keeps the order.
 *
 *   beats        1    2    3    4    5      every BEAT_MS
 *   question     o---------x                answered at 3: changes before 1 are known
 *                               o           not answered: at 5 it lapses, LAPSE_BEATS after 1
 *
 * Beats are counted, not measured: after the event loop was blocked only one runs, and answers that have arrived are
 * read before it. The timer does not keep the process alive.
 */
import type { Reply } from '../../resp/index.js';
import type { Argument } from '../connection/command-encoder.js';
import type { Connection } from '../connection/connection.js';
import { skipBulk } from '../connection/string-decoders.js';
import { ReplyFailure } from '../errors.js';
import type { Timer, TimeSource } from '../time.js';

const BEAT_MS = 250;
const LAPSE_BEATS = 4;
/** Later answers would say nothing that has not lapsed. */
const DEADLINE_MS = BEAT_MS * LAPSE_BEATS;
export const PING = ['PING'] as const;

export interface HeartbeatOptions {
  /** If the server refuses it, PING is sent from then on. */
  readonly question: readonly Argument[];
  /** Called with undefined if the command was refused. `sentMs`: not later than it was sent. */
  readonly answered: (reply: Reply<unknown> | undefined, sentMs: number) => void;
  readonly lapsed: () => void;
}

export class Heartbeat {
  readonly #connection: Connection;
  readonly #time: TimeSource;
  readonly #options: HeartbeatOptions;
  #question: readonly Argument[] = PING;
  #timer: Timer | undefined;
  #isUnderWay = false;
  #isLapsed = false;
  #beats = 0;
  /** The number of the newest question, and when it was sent. */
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
    this.#question = this.#options.question;
    this.#isUnderWay = false;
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
    if (!this.#isUnderWay) this.#ask();
    if (this.#isLapsed || this.#beats - this.#answeredBeat < LAPSE_BEATS) return;
    this.#isLapsed = true;
    this.#options.lapsed();
  };

  #ask(): void {
    this.#isUnderWay = true;
    this.#sentBeat = this.#beats;
    this.#sentMs = this.#time.now();
    this.#connection.call(this.#question, this.#call).catch(this.#failed);
  }

  readonly #answered = (reply: Reply<unknown> | undefined): void => {
    this.#isUnderWay = false;
    if (this.#beats - this.#sentBeat >= LAPSE_BEATS) return;
    this.#isLapsed = false;
    this.#answeredBeat = this.#sentBeat;
    this.#options.answered(reply, this.#sentMs);
  };

  readonly #failed = (error: unknown): void => {
    this.#isUnderWay = false;
    // A refusal is an answer too: earlier pushes have arrived.
    if (!(error instanceof ReplyFailure)) return;
    this.#question = PING;
    this.#answered(undefined);
  };

  readonly #call = { deadlineMs: DEADLINE_MS, decode: skipBulk, take: this.#answered };
}
