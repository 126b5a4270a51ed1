/**
 * One run of a loader: its context, its time limit, and its result.
 *
 * The loader runs in the async context of the call. After `hardTimeout` its signal aborts, the load rejects with
 * LOAD_TIMEOUT, and a later result is dropped. It keeps its permit until it has really ended, because its database
 * query may still run, but for OVERTIME_MS at most.
 */

import type { Duration } from '../../base/index.js';
import { addTags, checkLifetime, checkTagCount, type ResolvedLoadOptions } from '../call-options.js';
import { ClientError, ClientOptionsError } from '../errors.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { TimeSource } from '../time.js';
import { isThenable } from '../watched-promise.js';
import type { LoadContext, Loader, LoadRequest } from './load-request.js';
import type { LoadStart } from './unstored-values.pure.js';

/** How long a loader may keep its permit after `hardTimeout`. */
const OVERTIME_MS = 60_000;

export interface Loaded {
  /** Undefined: not found. */
  readonly value: unknown;
  /** Whether to store that nothing was found. */
  readonly isAbsent: boolean;
  readonly ttlMs: number;
  readonly loadMs: number;
  readonly tags: readonly string[];
  /** What is wrong with the lifetime or the tags that the loader set. The value is not stored then. */
  readonly problem?: ClientError | undefined;
  /** When the load began, if no node can store the result; it is kept in this process for a moment. */
  readonly since?: LoadStart | undefined;
}

export function isToBeStored({ value, isAbsent, ttlMs }: Loaded): boolean {
  return ttlMs > 0 && (value !== undefined || isAbsent);
}

/** `isAwaited`: keeps the process alive. */
export function runLoader(
  key: string,
  { part, options, scope }: LoadRequest,
  loader: Loader<unknown>,
  permit: LoadPermit,
  stale: unknown,
  time: TimeSource,
  isAwaited: boolean,
): Promise<Loaded> {
  const context = new Context(key.slice(part.length), stale, options);
  const startMs = time.now();
  return new Promise((resolve, reject) => {
    const late = (): void => {
      const message = `the loader of '${key}' has not ended within ${options.hardTimeoutMs} ms (hardTimeout)`;
      const error = new ClientError('LOAD_TIMEOUT', message);
      context.abort(error);
      reject(error);
      timer = time.later(end, OVERTIME_MS, false);
    };
    let timer = time.later(late, options.hardTimeoutMs, isAwaited);
    let hasEnded = false;
    const end = (): void => {
      timer.cancel();
      if (!hasEnded) permit.end();
      hasEnded = true;
    };
    const ended = (value: unknown): void => {
      end();
      const isAbsent = value === undefined && context.isAbsent;
      resolve({ value, isAbsent, loadMs: Math.max(0, time.now() - startMs), ...context.settings(isAbsent) });
    };
    const failed = (error: unknown): void => {
      end();
      reject(error);
    };
    try {
      const result = scope.runInAsyncScope(() => permit.run(() => loader(context)));
      if (isThenable(result)) result.then(ended, failed);
      else ended(result);
    } catch (error) {
      failed(error);
    }
  });
}

class Context implements LoadContext {
  readonly key: string;
  readonly stale: unknown;
  ttl: Duration;
  isAbsent = false;
  readonly #defaults: Pick<ResolvedLoadOptions, 'ttlMs' | 'tags'>;
  /** Undefined until the loader uses `tags`. */
  #tags: readonly string[] | undefined;
  readonly #problems: string[] = [];
  #absentTtl: Duration | undefined;
  #controller: AbortController | undefined;
  #aborted: unknown;

  constructor(key: string, stale: unknown, defaults: Pick<ResolvedLoadOptions, 'ttlMs' | 'tags'>) {
    this.key = key;
    this.stale = stale;
    this.ttl = defaults.ttlMs;
    this.#defaults = defaults;
  }

  /** A copy, since a loader may push to it. */
  get tags(): readonly string[] {
    this.#tags ??= [...this.#defaults.tags];
    return this.#tags;
  }

  set tags(tags: readonly string[]) {
    this.#tags = addTags('ctx.tags', this.tags, tags, this.#problems);
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#aborted !== undefined) this.#controller.abort(this.#aborted);
    return this.#controller.signal;
  }

  notFound(options: { readonly ttl?: Duration } = {}): undefined {
    this.isAbsent = true;
    this.#absentTtl = options.ttl;
    return undefined;
  }

  abort(reason: unknown): void {
    this.#aborted = reason;
    this.#controller?.abort(reason);
  }

  /** `isAbsent`: of the record that nothing was found, not of a value. */
  settings(isAbsent: boolean): Pick<Loaded, 'ttlMs' | 'tags' | 'problem'> {
    const problems = this.#problems;
    const defaults = this.#defaults;
    const ttl = (isAbsent ? this.#absentTtl : undefined) ?? this.ttl;
    const ttlMs = ttl === defaults.ttlMs ? defaults.ttlMs : checkLifetime('ctx.ttl', ttl, problems);
    checkTagCount(this.#tags ?? defaults.tags, problems);
    // Tags that the loader has pushed to the list have not been checked yet.
    const isUsed = this.#tags !== undefined && problems.length === 0;
    const tags = isUsed ? addTags('ctx.tags', defaults.tags, this.tags, problems) : defaults.tags;
    if (problems.length === 0) return { ttlMs, tags };
    return { ttlMs: 0, tags: [], problem: new ClientOptionsError(problems) };
  }
}
