/**
 * The option `maxAge` of followed reads. Such a value has none of the tags that changes in the database delete, so its fill is
 * accepted however busy its tables are. Instead, it has a deadline (client/load/deadline-tags.pure.ts).
 */
import type { Duration } from '../../base/index.js';
import { checkDuration, MAX_TTL_MS } from '../../client/adapter-api.js';
import { ClientOptionsError } from '../../client/index.js';
import { shortLivedTag } from '../../engines/index.js';

/** A shorter age is probably a number of seconds. */
const MIN_AGE_MS = 100;

/** @throws {ClientOptionsError} If `maxAge` is invalid. */
export function checkMaxAge(maxAge: Duration): number {
  const problems: string[] = [];
  const maxAgeMs = checkDuration('maxAge', maxAge, MIN_AGE_MS, MAX_TTL_MS, problems);
  if (problems.length > 0) throw new ClientOptionsError(problems);
  return Math.floor(maxAgeMs);
}

/** Returns the tag through which `followed.delete` reaches the values of all ages. It is not among those of tags.pure.ts. */
export function agedTag(followerName: string): string {
  return shortLivedTag(`nuthatch-aged:${followerName}`);
}
