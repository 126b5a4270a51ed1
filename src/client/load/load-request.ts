import type { AsyncResource } from 'node:async_hooks';
import type { Duration } from '../../base/index.js';
import type { ResolvedLoadOptions } from '../call-options.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { LoadBatch } from './load-batch.js';
import type { NestedWait } from './nested-wait.js';

export interface LoadContext<T = unknown> {
  /** The key without the prefix of the cache. */
  readonly key: string;
  /** Aborts after `hardTimeout`. */
  readonly signal: AbortSignal;
  readonly stale: T | undefined;
  /** The lifetime of the loaded value, if the loader sets one. With 0 or less the value is returned but not stored. */
  ttl: Duration;
  /** The tags of the loaded value. Tags that the loader assigns are added to those of the cache and the call. */
  tags: readonly string[];
  /**
   * `return ctx.notFound()` stores that there is nothing under this key, for `ttl` if given. After a plain `undefined`
   * nothing is stored, and the next read loads again.
   */
  notFound(options?: { readonly ttl?: Duration }): undefined;
}

/** `S` is the type of the stale value. It is separate so that the compiler infers `T` from the result alone. */
export type Loader<T, S = T> = (context: LoadContext<S>) => T | undefined | Promise<T | undefined>;

export interface LoadRequest {
  /** The prefix of the part of the cache that was called, or ''. The loader gets keys without it. */
  readonly part: string;
  readonly loader: Loader<unknown> | LoadBatch;
  readonly options: ResolvedLoadOptions;
  /** The loader in which the call was made, if any. */
  readonly within: LoadPermit | undefined;
  /** Whether that loader awaits the call; undefined outside a loader. */
  readonly wait: NestedWait | undefined;
  /** After it has aborted, a failure of the loader concerns no other caller. */
  readonly signal: AbortSignal | undefined;
  /** The loader runs in this async context. */
  readonly scope: AsyncResource;
}
