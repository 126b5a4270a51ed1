/** Writes of the application: store the new value, or invalidate the old one. */

import type { StartedCall } from '../batch/batch-windows.js';
import { type CacheContext, forget } from '../cache-context.js';
import { checkTagCount, type ResolvedLoadOptions } from '../call-options.js';
import type { Payload } from '../drivers/engine.js';
import { ClientOptionsError, isUnanswered } from '../errors.js';
import type { Invalidator } from '../invalidate/invalidator.js';
import { afterWrite } from '../invalidate/pending-error.js';
import { canNeverSucceed } from '../invalidate/send-invalidation.js';
import { jitteredTtl } from '../load/early-refresh.pure.js';
import { LoadLease, noteNoLease } from '../load/load-lease.js';
import { throwProblems } from '../options.js';
import { noteCacheError, noteRejection } from '../report-errors.js';
import { encodeLoaded } from '../values/stored-value.js';

export interface WriteTarget {
  readonly name: string;
  /** Without the prefix of the cache. */
  readonly key: string;
  readonly options: ResolvedLoadOptions;
}

/** The stored form of a value, or why it has none. Undefined if the value is not to be stored. */
export type Encoding = Payload | { readonly error: unknown } | undefined;

/** Throws a ClientError: VALUE if the value cannot be encoded, or OPTIONS if it has too many tags. */
function encodeValue(
  context: CacheContext,
  key: string,
  options: ResolvedLoadOptions,
  value: unknown,
): Payload {
  const { ttlMs, jitter, tags } = options;
  const problems: string[] = [];
  checkTagCount(tags, problems);
  throwProblems(problems);
  const loaded = { value, isAbsent: false, ttlMs, loadMs: 0, tags };
  return encodeLoaded(context, key, loaded, jitteredTtl(ttlMs, jitter, context.random), options).payload;
}

/** Call it before the call returns, since the application may change the value afterwards. */
export function encodingOf(
  context: CacheContext,
  key: string,
  options: ResolvedLoadOptions,
  value: unknown,
): Encoding {
  try {
    return options.ttlMs === 0 ? undefined : encodeValue(context, key, options, value);
  } catch (error) {
    return { error };
  }
}

/** Stores a value. If it cannot be stored, the key is deleted, so that the old value is not served any longer. */
export function store(
  context: CacheContext,
  invalidator: Invalidator,
  target: WriteTarget,
  payload: Encoding,
): StartedCall {
  const remove = (): Promise<boolean> => invalidator.invalidate(deletionOf(target));
  if (payload === undefined) return { done: remove(), bytes: 0 };
  if ('error' in payload) {
    const { error } = payload;
    if (error instanceof ClientOptionsError) {
      noteCacheError(context, 'put', target.key, error);
      return { done: remove(), bytes: 0 };
    }
    noteRejection(context, 'put', target.key, error);
    const reject = (): Promise<never> => Promise.reject(error);
    return { done: remove().then(reject, reject), bytes: 0 };
  }
  const done = put(context, invalidator, target, payload).catch((error) => {
    noteCacheError(context, 'put', target.key, error);
    return remove();
  });
  return { done: context.writes.add(done), bytes: payload.data.length };
}

async function put(
  context: CacheContext,
  invalidator: Invalidator,
  { name, key }: WriteTarget,
  payload: Payload,
): Promise<void> {
  const { engine, order, regions, deadlineMs } = context;
  const send = async (): Promise<boolean> => {
    try {
      await engine.put(name, payload, deadlineMs);
      return true;
    } catch (error) {
      if (isUnanswered(error)) throw error;
      // The old value is deleted in the same turn. Otherwise this would delete the value of a later write.
      await engine.remove(name, deadlineMs);
      noteCacheError(context, 'put', key, error);
      return false;
    }
  };
  forget(context, name);
  invalidator.retryFirst(name);
  await order.run(name, 'set', send, payload.tags);
  regions?.invalidate(name, 'delete');
  forget(context, name);
}

/** See `Cache.writeThrough`. */
export async function writeThrough<T>(
  context: CacheContext,
  invalidator: Invalidator,
  target: WriteTarget,
  write: () => Promise<T> | T,
): Promise<T> {
  const { name } = target;
  const lease = await beginWrite(context, invalidator, target);
  let value: T;
  try {
    value = await writeAndCatchUp(context, name, write);
  } catch (error) {
    void lease?.giveBack();
    // The database may have written, so loads that began before must not be stored.
    await invalidator.invalidate(deletionOf(target)).catch(() => {
      // Reported as an event.
    });
    throw error;
  }
  if (value !== undefined && target.options.ttlMs > 0 && lease !== undefined) {
    const isFilled = await fillWritten(context, target, lease, value);
    forget(context, name);
    if (isFilled) {
      context.regions?.invalidate(name, 'delete');
      return value;
    }
  } else {
    void lease?.giveBack();
  }
  try {
    await invalidator.invalidate(deletionOf(target));
  } catch (error) {
    if (!canNeverSucceed(error)) throw afterWrite(error);
  }
  return value;
}

/** A batch that was made meanwhile may have a stale value for the key, which must not arrive after this call has ended. */
async function writeAndCatchUp<T>(
  { batches }: CacheContext,
  name: string,
  write: () => Promise<T> | T,
): Promise<T> {
  try {
    return await write();
  } finally {
    batches.sendAhead(name);
  }
}

function deletionOf({ name, key, options }: WriteTarget): Parameters<Invalidator['invalidate']>[0] {
  return { name, key, kind: 'delete', allowPending: options.allowPending };
}

async function beginWrite(
  context: CacheContext,
  invalidator: Invalidator,
  { name, key }: WriteTarget,
): Promise<LoadLease | undefined> {
  const { engine, order, deadlineMs } = context;
  forget(context, name);
  invalidator.retryFirst(name);
  try {
    const token = await order.run(name, 'begin', () => engine.beginWrite(name, deadlineMs));
    if (token !== undefined) return new LoadLease(context, name, token);
    noteNoLease(context, name);
    return undefined;
  } catch (error) {
    noteCacheError(context, 'beginWrite', key, error);
    return undefined;
  } finally {
    forget(context, name);
  }
}

async function fillWritten(
  context: CacheContext,
  target: WriteTarget,
  lease: LoadLease,
  value: unknown,
): Promise<boolean> {
  try {
    return await lease.fill(encodeValue(context, target.key, target.options, value));
  } catch (error) {
    // The next read loads the value.
    void lease.giveBack();
    noteCacheError(context, 'fill', target.key, error);
    return false;
  }
}
