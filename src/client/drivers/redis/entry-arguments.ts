/** A value as arguments of the scripts. */
import type { Argument } from '../../connection/command-encoder.js';
import type { Payload } from '../engine.js';
import type { OpenTags } from './tags/tag-tracker.js';

/** 100 years; longer lifetimes are stored without an end. Lua writes numbers of up to 14 digits exactly. */
const MAX_MS = 100 * 365 * 86_400_000;

/** How long a value is fresh is stored even if its key ends then, since direct-reads.ts needs it. */
export function entryArguments(payload: Payload, tags: OpenTags | undefined): Argument[] {
  const { data, ttlMs, freshMs, loadMs, isAbsent } = payload;
  const aliveMs = freshMs > MAX_MS ? 0 : wholeMs(Math.max(1, Math.min(freshMs, ttlMs)));
  return [data, lifeMsOf(payload), aliveMs, wholeMs(loadMs), isAbsent ? 1 : 0, tags?.header ?? ''];
}

export interface TaggedPayload extends Payload {
  readonly tags: readonly string[];
}

export function hasTags(payload: Payload): payload is TaggedPayload {
  return payload.tags !== undefined && payload.tags.length > 0;
}

/** 0: without an end. */
export function lifeMsOf({ ttlMs }: Payload): number {
  return ttlMs > MAX_MS ? 0 : wholeMs(Math.max(1, ttlMs));
}

export function wholeMs(ms: number): number {
  return Math.min(MAX_MS, Math.max(0, Math.ceil(ms)));
}
