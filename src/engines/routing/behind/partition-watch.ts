/**
 * Knows whether a primary that Sentinels have named may be cut off from its successor. Such a server still says that it is a primary.
 * It may have been replaced if both of these hold:
 *
 * - The client reaches no Sentinel that has a quorum, so it would not hear of a failover.
 * - A replica has stopped acknowledging the primary's stream, so it may have been promoted.
 *
 * The first alone is an outage of the Sentinels, during which the cache goes on. The question is sent just ahead of another command, on
 * the same connection, so its reply is known when that command's reply arrives.
 */
import type { Reply } from '../../../resp/index.js';
import { replyToString } from '../../connection/reply-text.js';
import { utf8Text } from '../../connection/string-decoders.js';
import type { CommandSender } from '../../drivers/command-sender.js';
import type { Timer, TimeSource } from '../../time/time-source.js';

const INFO = ['INFO', 'replication'] as const;
const DEADLINE_MS = 1_000;
/** The time between two questions, with and without a quorum. With one, they only count the replicas. */
const [USUAL_MS, IN_DOUBT_MS] = [10_000, 100];
/** Hits in the near cache send no command, so a timer asks too. */
const TICK_MS = 500;
/** A replica acknowledges once a second. */
const MAX_LAG_SECONDS = 1;

export class PartitionWatch {
  readonly #caller: CommandSender;
  readonly #hasQuorum: () => boolean;
  readonly #onChange: () => void;
  #moves: number | undefined = 0;
  #mostReplicas = 1;
  #timer: Timer;
  #lacksReplica = false;
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(caller: CommandSender, time: TimeSource, hasQuorum: () => boolean, onChange: () => void) {
    this.#caller = caller;
    this.#hasQuorum = hasQuorum;
    this.#onChange = onChange;
    const tick = (): void => {
      this.#timer = time.later(tick, TICK_MS, false);
      if (!hasQuorum()) this.update(time.now());
    };
    this.#timer = time.later(tick, TICK_MS, false);
  }

  /** This is public so that a mutant can override it. */
  isCutOff(): boolean {
    return this.#lacksReplica && !this.#hasQuorum();
  }

  /** Call this for each new connection, with the `moves` of its endpoint. A new primary has fewer replicas. */
  connected(moves: number | undefined): void {
    if (moves !== this.#moves) this.#mostReplicas = 1;
    this.#moves = moves;
    this.#askedMs = Number.NEGATIVE_INFINITY;
  }

  /** Call this before each command. */
  update(nowMs: number): void {
    if (nowMs - this.#askedMs < (this.#hasQuorum() ? USUAL_MS : IN_DOUBT_MS)) return;
    this.#askedMs = nowMs;
    const take = (reply: Reply<string>): void => this.#learn(replyToString(reply));
    const options = { deadlineMs: DEADLINE_MS, decode: utf8Text, take, failed: () => this.#learn('') };
    void this.#caller.call(INFO, options);
  }

  close(): void {
    this.#timer.cancel();
  }

  #learn(info: string): void {
    const lags = Array.from(info.matchAll(/^slave\d+:.*\blag=(\d+)/gm), ([, lag]) => Number(lag));
    this.#mostReplicas = Math.max(this.#mostReplicas, lags.length);
    this.#lacksReplica = lags.filter((lag) => lag <= MAX_LAG_SECONDS).length < this.#mostReplicas;
    this.#onChange();
  }
}
