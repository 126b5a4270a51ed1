/**
 * Lets the result of a refresh that an expiry has overtaken replace the stale value, as a stale value. Otherwise, a key that is
 * expired during each load would keep its first value.
 *
 * The server keeps no trace of a voided load lease, so the stale entry itself is the proof. An expiry leaves it as it is, whereas
 * a delete removes it, and a write or another load replaces it. A tag of that entry has not been deleted if it still has the same
 * generation. For any other tag, a delete cannot be told from an expiry, so it must not have changed at all.
 */
import type { Reply } from '../../../resp/index.js';
import type { Payload } from '../engine.js';
import { RecentMap } from './tags/recent-map.js';
import { readTagHeader } from './tags/tag-format.js';

/** At least this many refreshes are remembered. The result of a forgotten one is refused if it is overtaken. */
const MIN_REMEMBERED = 1_000;
const PROOF_AT = 5;

export interface StaleEntry {
  /** The first argument of lua/fill-stale.ts. */
  readonly proof: string;
  readonly tagHeader: string | undefined;
}

export class OutdatedLoads {
  readonly #entries = new RecentMap<StaleEntry>(MIN_REMEMBERED);

  /** Removes the proof from a reply of the read script, and remembers it. */
  granted(reply: Reply<unknown>, tagHeader: string | undefined, token: string | undefined): void {
    if (!Array.isArray(reply) || reply[0] !== 'refresh') return;
    const [proof] = reply.splice(PROOF_AT);
    if (token !== undefined && typeof proof === 'string') this.#entries.set(token, { proof, tagHeader });
  }

  /** Returns the stale entry that a fill may replace if it is refused. Without a grace period, nobody could read the result. */
  take(token: string, { freshMs, ttlMs }: Payload): StaleEntry | undefined {
    const entry = this.#entries.isEmpty ? undefined : this.#entries.take(token);
    return freshMs < ttlMs ? entry : undefined;
  }

  /** Returns the positions of those tags in a tag header that the stale entry does not prove to be undeleted. */
  unprovenTags({ tagHeader = '[]' }: StaleEntry, header: string): number[] {
    const generations = new Map(readTagHeader(tagHeader).map(({ tag, generation }) => [tag, generation]));
    return readTagHeader(header).flatMap(({ tag, generation }, at) =>
      generations.get(tag) === generation ? [] : at,
    );
  }
}
