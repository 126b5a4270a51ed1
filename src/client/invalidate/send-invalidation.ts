import { type Engine, invalidateTag, markStale } from '../drivers/engine.js';
import { ClientError, isUnknownCommand, ReplyFailure } from '../errors.js';
import { isTagName } from '../tag-names.js';
import type { InvalidationKind } from './retry-queue.pure.js';

/** `name`: of a key or a tag. Resolves to whether there was an entry, for a tag always to true. */
export function sendInvalidation(
  engine: Engine,
  name: string,
  kind: InvalidationKind,
  deadlineMs: number,
): Promise<boolean> {
  if (isTagName(name)) return invalidateTag(engine, name, kind, deadlineMs).then(() => true);
  return kind === 'delete' ? engine.remove(name, deadlineMs) : markStale(engine, name, deadlineMs);
}

/**
 * Deletes the keys for which a prefix of retry-queue.pure.ts stands: those that begin with it, and all keys of
 * the cache if it is shorter than that of the cache, or stands for tags.
 */
export function clearPending(
  engine: Engine,
  name: string,
  prefix: string,
  deadlineMs: number,
): Promise<number> {
  return engine.clear(name.startsWith(prefix) && !isTagName(name) ? name : prefix, deadlineMs);
}

/** Repeating does not help: no server accepts this, so no cache has such a key, or this one has no tags. */
export function canNeverSucceed(error: unknown, name = ''): error is ClientError {
  if (!(error instanceof ClientError)) return false;
  if (isTagName(name) && (error.code === 'UNSUPPORTED_SERVER' || isUnknownCommand(error))) return true;
  // A list, for example.
  if (error instanceof ReplyFailure) return error.replyCode === 'WRONGTYPE';
  return error.code === 'TOO_LARGE' || error.code === 'ARGUMENT';
}

/** No connection can be made, and repeating rarely helps: the password is wrong, for example. */
export function refusesClient(error: unknown): boolean {
  if (!(error instanceof ClientError) || error.code !== 'NOT_CONNECTED') return false;
  return error.cause instanceof ClientError && !error.cause.retryable;
}
