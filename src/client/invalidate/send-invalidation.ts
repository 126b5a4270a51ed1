/**
 * Functions that make one attempt to send an invalidation, and classify the errors. Invalidator and RetryPump use them.
 */
import {
  type Barriers,
  ClientError,
  type Engine,
  type InvalidationKind,
  isTagName,
  type KeyMarks,
  ReplyFailure,
} from '../../engines/index.js';

/** The deadline of a single attempt. */
export const ATTEMPT_MS = 1_000;

/**
 * Invalidates the key or the tag with this name. For a key, the result says whether the key had an entry. For a tag,
 * the result is always true.
 */
export function sendInvalidation(
  engine: Engine,
  marks: KeyMarks,
  name: string,
  kind: InvalidationKind,
  deadlineMs: number,
): Promise<boolean> {
  if (isTagName(name)) {
    const sent = [
      engine.invalidateTag(name, kind, deadlineMs),
      marks.invalidateGroupOf(name, kind, deadlineMs),
    ];
    return Promise.all(sent).then(() => true);
  }
  return marks.write(name, kind, deadlineMs, () =>
    kind === 'delete' ? engine.remove(name, deadlineMs) : engine.markStale(name, deadlineMs),
  );
}

/** Deletes the keys with a prefix, and the values that may be built from them. It resolves to the number of those keys. */
export async function sendClear(
  engine: Engine,
  barriers: Barriers,
  marks: KeyMarks,
  prefix: string,
  deadlineMs: number,
): Promise<number> {
  const count = await barriers.run(prefix, (cover) => {
    cover(prefix);
    return engine.clear(prefix, deadlineMs);
  });
  if (prefix !== barriers.prefix) await marks.deleteDependents(Math.min(deadlineMs, ATTEMPT_MS));
  // On Redis, the barrier is in a key of the cache. Unless loaders use that key, `clear` should not leave it behind.
  await barriers.settled();
  return count;
}

/**
 * Returns true if retrying an invalidation is pointless. Either the key is invalid, so no value can be cached under it,
 * or `name` is a tag and the server does not support tags.
 */
export function canNeverSucceed(error: unknown, name?: string): error is ClientError {
  if (!(error instanceof ClientError)) return false;
  const isTag = name !== undefined && isTagName(name);
  if (isTag && error.code === 'UNSUPPORTED_SERVER') return true;
  // WRONGTYPE means that the key holds another Redis data type, such as a list.
  if (error instanceof ReplyFailure) return error.replyCode === 'WRONGTYPE';
  return error.code === 'TOO_LARGE' || error.code === 'ARGUMENT';
}

/** Returns true if connecting failed for a reason that a retry rarely fixes, such as a wrong password. */
export function refusesClient(error: unknown): boolean {
  if (!(error instanceof ClientError) || error.code !== 'NOT_CONNECTED') return false;
  return error.cause instanceof ClientError && !error.cause.retryable;
}
