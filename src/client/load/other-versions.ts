/**
 * Lets the versions of a part share an entry, so that they do not keep replacing each other's values during a deployment. A version
 * that finds only others takes the load lease while the entry is still fresh, reads the entry, and stores it again with its own value.
 *
 * The server refuses that fill if the key or one of the tags has changed since the lease was granted, so it brings nothing back.
 * The entry gets the tags of all its values, and becomes stale with the first of them.
 */
import { type Answer, type Payload, type TimeSource, tagIn, wallMsOf } from '../../engines/index.js';
import { joinVersions, splitVersions } from '../values/part-versions.js';
import { dataOf, type ValueCodec } from '../values/stored-value.js';
import { msUntilDeadline } from './deadline-tags.pure.js';

/** A further version displaces the one that was added first. */
const MAX_VERSIONS = 3;

interface Entry {
  readonly data: readonly (string | Uint8Array)[];
  readonly tags: readonly string[];
  readonly freshUntilMs: number;
}

/** The entries to keep, by the answer that has granted the load lease. */
const entries = new WeakMap<Answer, Entry>();

/** @param hit The reply to a read that was sent at `sentMs`, after the load lease was granted. */
export function keepOtherVersions(codec: ValueCodec, grant: Answer, hit: Answer, sentMs: number): void {
  const { status, tags, value, loadMs, ms, staleMs } = hit;
  // A value without a load time is a counter, or belongs to another program.
  if (status !== 'hit' || tags === undefined || value === undefined || loadMs === 0 || staleMs !== undefined)
    return;
  const data = splitVersions(dataOf(codec, value) ?? codec.serializer.encode(value));
  entries.set(grant, { data, tags, freshUntilMs: sentMs + ms });
}

export function withOtherVersions(codec: ValueCodec, grant: Answer, own: Payload, time: TimeSource): Payload {
  const entry = entries.get(grant);
  if (entry === undefined || own.isAbsent) return own;
  const names = [...new Set([...entry.tags, ...(own.tags ?? [])])];
  const tags = names.map((name) => tagIn(codec.prefix, name) ?? name);
  const leftMs = msUntilDeadline(tags, wallMsOf(time));
  const freshMs = Math.min(own.freshMs, Math.floor(entry.freshUntilMs - time.now()), leftMs);
  if (freshMs < 1 || !codec.tagRoom.fits(tags)) return own;
  const data = joinVersions([own.data, ...entry.data].slice(0, MAX_VERSIONS));
  const ttlMs = freshMs === own.freshMs ? own.ttlMs : freshMs + (own.ttlMs - own.freshMs || 0);
  return { ...own, data, tags: names, freshMs, ttlMs: Math.min(ttlMs, leftMs) };
}
