/**
 * A value can have a deadline, after which it is not returned, not even within a grace period. A followed read with `maxAge`
 * sets one, and every value that is built from such a value inherits it. The deadline is stored as a tag, because tags are
 * what a nested read learns about a hit. That tag is never deleted; the value simply expires in time.
 */
import { shortLivedTag } from '../../engines/keys/tag-names.pure.js';

const START = shortLivedTag('nuthatch-until:');
/** Deadlines are rounded down to this fraction of the age, so that values share their tags. */
const STEPS = 8;

/** Returns the deadline of a value whose load begins now. Both are wall-clock times. */
export function deadlineAfter(wallMs: number, maxAgeMs: number): number {
  const stepMs = Math.ceil(maxAgeMs / STEPS);
  return Math.floor((wallMs + maxAgeMs) / stepMs) * stepMs;
}

export function deadlineTag(deadlineMs: number): string {
  return START + deadlineMs;
}

/** Returns Infinity if the tag is not that of a deadline. */
export function deadlineIn(tag: string): number {
  return tag.startsWith(START) ? Number(tag.slice(START.length)) : Number.POSITIVE_INFINITY;
}

/** Returns the whole milliseconds until the deadline of a value with these tags, or Infinity if it has none. */
export function msUntilDeadline(tags: readonly string[], wallMs: number): number {
  let deadlineMs = Number.POSITIVE_INFINITY;
  for (const tag of tags) deadlineMs = Math.min(deadlineMs, deadlineIn(tag));
  return Math.floor(deadlineMs - wallMs);
}
