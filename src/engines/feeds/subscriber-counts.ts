/**
 * Asks a server how many connections have subscribed to some channels.
 *
 * While Valkey 9 resizes the table of a channel's subscribers, `PUBSUB NUMSUB` reports a memory address instead of their number.
 * The table stays in that state until it changes again, for example with exactly 8 or 16 subscribers. The reply to `PUBLISH`
 * is correct, but that command costs time for each subscriber, so it is sent only once for each such address.
 */
import type { Connection } from '../connection/connection.js';
import { utf8Text } from '../connection/string-decoders.js';

/** Subscribers ignore this message. */
export const COUNTING_MESSAGE = '';
/** No server has this many connections. */
const MAX_SUBSCRIBERS = 2 ** 20;

export class SubscriberCounts {
  readonly #options: { readonly deadlineMs: number; readonly decode: typeof utf8Text };
  /** The correct numbers for the wrong ones in the last reply. */
  #corrections = new Map<number, number>();

  constructor(deadlineMs: number) {
    this.#options = { deadlineMs, decode: utf8Text };
  }

  async count(connection: Connection, channels: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const reply = await connection.call(['PUBSUB', 'NUMSUB', ...channels], this.#options);
    const counts = new Map<string, number>();
    const corrections = new Map<number, number>();
    // Channels and counts alternate.
    for (let at = 0; Array.isArray(reply) && at + 1 < reply.length; at += 2) {
      const [channel, reported] = [String(reply[at]), Number(reply[at + 1])];
      if (reported > MAX_SUBSCRIBERS) {
        const publish = () => connection.call(['PUBLISH', channel, COUNTING_MESSAGE], this.#options);
        corrections.set(reported, this.#corrections.get(reported) ?? Number(await publish()));
      }
      counts.set(channel, corrections.get(reported) ?? reported);
    }
    this.#corrections = corrections;
    return counts;
  }
}
