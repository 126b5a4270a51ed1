/**
 * Counts the processes that share a loader group: all subscribe to its channel, and ask for the number of subscribers.
 *
 *   ready    SUBSCRIBE channel, PUBLISH channel "joined": the others ask soon
 *   ask      PUBSUB NUMSUB channels, each ASK_MS and soon after a message
 *   broken   this server no longer counts
 *
 * Of several servers the highest number counts, since some clients may not reach some servers. In a cluster they meet
 * at the primaries of the channels.
 *
 * It has connections of its own: a server closes a subscriber with too much unread data (32 MB), which large values
 * would reach.
 */
import type { Reply } from '../../resp/index.js';
import { Connection } from '../connection/connection.js';
import type { ConnectionEvent } from '../connection/connection-event.js';
import { utf8Text } from '../connection/string-decoders.js';
import type { DriverServer } from '../drivers/driver-connection.js';
import { ClientError } from '../errors.js';
import { type FeedServers, PerServer } from '../routing/feed-servers.js';
import type { Timer, TimeSource } from '../time.js';

/** A cache that died without closing is noticed after this time. */
const ASK_MS = 2_000;
const SOON_MS = 100;
const ANSWER_MS = 1_000;

export interface ProcessCountListener {
  heard(channel: string, caches: number): void;
  silence(): void;
  refused(error: ClientError): void;
}

export class ProcessCounter {
  readonly #channels: readonly string[];
  readonly #listener: ProcessCountListener;
  readonly #members: PerServer<FleetMember>;
  readonly #leave: () => void;

  constructor(
    servers: FeedServers,
    channels: readonly string[],
    listener: ProcessCountListener,
    time: TimeSource,
  ) {
    this.#channels = channels;
    this.#listener = listener;
    const owner = { changed: () => this.#changed(), refused: listener.refused };
    this.#members = new PerServer((server) => new FleetMember(server, channels, time, owner));
    const follow = (): void => {
      for (const member of this.#members.keep(servers.serversOf(channels))) member.connect();
    };
    this.#leave = servers.onChange(follow);
    follow();
  }

  close(): void {
    this.#leave();
    this.#members.close();
  }

  #changed(): void {
    const counts = this.#members.values.map((member) => member.counts).filter((each) => each !== undefined);
    if (counts.length === 0) {
      this.#listener.silence();
      return;
    }
    for (const channel of this.#channels) {
      this.#listener.heard(channel, Math.max(...counts.map((each) => each.get(channel) ?? 0)));
    }
  }
}

class FleetMember {
  /** By channel; undefined while the server cannot be asked. */
  counts: ReadonlyMap<string, number> | undefined;
  readonly #channels: readonly string[];
  readonly #time: TimeSource;
  readonly #owner: { changed(): void; refused(error: ClientError): void };
  readonly #connection: Connection;
  #timer: Timer | undefined;
  #isSoon = false;

  constructor(
    server: DriverServer,
    channels: readonly string[],
    time: TimeSource,
    owner: { changed(): void; refused(error: ClientError): void },
  ) {
    this.#channels = channels;
    this.#time = time;
    this.#owner = owner;
    this.#connection = new Connection({
      ...server,
      onEvent: (event) => this.#happened(event),
      onPush: ([kind]) => {
        if (kind === 'message') this.#askSoon();
      },
    });
  }

  connect(): void {
    this.#connection.connect();
  }

  close(): void {
    this.#connection.close();
  }

  #happened({ kind }: ConnectionEvent): void {
    this.#timer?.cancel();
    this.#isSoon = false;
    if (kind === 'ready') void this.#join();
    else if (this.counts !== undefined) {
      this.counts = undefined;
      this.#owner.changed();
    }
  }

  async #join(): Promise<void> {
    try {
      await Promise.all(this.#channels.map((channel) => this.#connection.subscribe(channel, ANSWER_MS)));
      const joined = this.#channels.map((channel) =>
        this.#connection.call(['PUBLISH', channel, 'joined'], ANSWER),
      );
      await Promise.all([...joined, this.#ask()]);
    } catch (error) {
      // A lost connection is made again.
      if (this.#connection.state !== 'ready' || !(error instanceof ClientError)) return;
      if (error.retryable) this.#later(() => void this.#join(), ASK_MS);
      else this.#owner.refused(error);
    }
  }

  #askSoon(): void {
    if (this.#isSoon) return;
    this.#isSoon = true;
    this.#askIn(SOON_MS);
  }

  #askIn(ms: number): void {
    this.#later(() => void this.#ask().catch(() => {}), ms);
  }

  #later(run: () => void, ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#time.later(run, ms, false);
  }

  async #ask(): Promise<void> {
    this.#isSoon = false;
    // The connection may have broken or been closed since the timer was set.
    if (this.#connection.state !== 'ready') return;
    this.#askIn(ASK_MS);
    const reply = await this.#connection.call(['PUBSUB', 'NUMSUB', ...this.#channels], ANSWER);
    this.counts = countsOf(reply);
    this.#owner.changed();
  }
}

const ANSWER = Object.freeze({ deadlineMs: ANSWER_MS, decode: utf8Text });

/** The reply alternates channels and numbers. */
function countsOf(reply: Reply<string>): Map<string, number> {
  const counts = new Map<string, number>();
  if (!Array.isArray(reply)) return counts;
  for (let at = 0; at + 1 < reply.length; at += 2) counts.set(String(reply[at]), Number(reply[at + 1]));
  return counts;
}
