/** The context that a loader receives, and the result that is made from it and the loader's value. */

import type { Duration } from '../../base/index.js';
import { type ClientError, ClientOptionsError } from '../../engines/index.js';
import { addTags, checkLifetime, MAX_TTL_MS, type ResolvedLoadOptions } from '../options/call-options.js';
import type { NewValue } from '../values/stored-value.js';
import type { TagRoom } from '../values/tag-room.js';
import type { LoadContext } from './load-request.js';

/** The result of a loader. */
export interface Loaded extends NewValue {
  /** Set if the loader assigned an invalid `ttl` or invalid `tags`. The value is not stored in that case. */
  readonly problem?: ClientError | undefined;
  /** True if the loader has read a stale value (see nested-reads.ts). The result is not stored in that case. */
  readonly isStale?: boolean;
}

export function isToBeStored({ value, isAbsent, ttlMs }: Loaded): boolean {
  return ttlMs > 0 && (value !== undefined || isAbsent);
}

/** The context of a loader, and of the function that is passed to `writeThrough`. */
export class Context<T = unknown> implements LoadContext<T> {
  readonly key: string;
  readonly stale: T | undefined;
  ttl: Duration;
  /** For adapters: false if the load bypasses the cache, and no other loader waits for its result. */
  mayBeStored = true;
  /** For adapters: limits the lifetime, whatever the loader has passed to `ttl` or `notFound`. */
  maxTtlMs = MAX_TTL_MS;
  /** For adapters: the application's loader has finished, so `hardTimeout` no longer applies. What follows must be bounded. */
  hasReturned = false;
  /** For adapters: false if the loader's error is known to concern its request, and not its source. */
  sharesError = true;
  #isAbsent = false;
  readonly #defaults: Pick<ResolvedLoadOptions, 'ttlMs' | 'tags'>;
  readonly #tagRoom: TagRoom;
  /** This stays undefined until the loader uses `tags`. */
  #tags: readonly string[] | undefined;
  #areTagsExposed = false;
  readonly #problems: string[] = [];
  #absentTtl: Duration | undefined;
  #controller: AbortController | undefined;
  #aborted: unknown;

  constructor(
    key: string,
    stale: T | undefined,
    defaults: Pick<ResolvedLoadOptions, 'ttlMs' | 'tags'>,
    tagRoom: TagRoom,
  ) {
    this.key = key;
    this.stale = stale;
    this.ttl = defaults.ttlMs;
    this.#defaults = defaults;
    this.#tagRoom = tagRoom;
  }

  /** Returns a copy of the default tags, because the loader may push to the array. */
  get tags(): readonly string[] {
    this.#areTagsExposed = true;
    this.#tags ??= [...this.#defaults.tags];
    return this.#tags;
  }

  set tags(tags: readonly string[]) {
    this.#tags = addTags('ctx.tags', this.#tags ?? [...this.#defaults.tags], tags, this.#problems);
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#aborted !== undefined) this.#controller.abort(this.#aborted);
    return this.#controller.signal;
  }

  /** This is a getter so that a loader can destructure its context. */
  get notFound(): LoadContext['notFound'] {
    return (options) => {
      this.#isAbsent = true;
      this.#absentTtl = options?.ttl;
    };
  }

  /** Keeps the value from being stored, and has the problem reported. */
  addProblem(problem: string): void {
    this.#problems.push(problem);
  }

  abort(reason: unknown): void {
    this.#aborted = reason;
    this.#controller?.abort(reason);
  }

  /** Combines the value that the function has returned with its validated lifetime and tags. */
  resultOf(value: unknown, loadMs: number): Loaded {
    const isAbsent = value === undefined && this.#isAbsent;
    const problems = this.#problems;
    const defaults = this.#defaults;
    const ttl = (isAbsent ? this.#absentTtl : undefined) ?? this.ttl;
    const wantedMs = ttl === defaults.ttlMs ? defaults.ttlMs : checkLifetime('ctx.ttl', ttl, problems);
    const ttlMs = Math.min(wantedMs, this.maxTtlMs);
    // Tags that the loader has pushed to the array, instead of assigning them, have not been validated yet.
    const own = problems.length === 0 ? this.#tags : undefined;
    const mayBePushed = own !== undefined && this.#areTagsExposed;
    const tags = mayBePushed ? addTags('ctx.tags', defaults.tags, own, problems) : (own ?? defaults.tags);
    this.#tagRoom.check(tags, problems);
    if (problems.length === 0) return { value, isAbsent, loadMs, ttlMs, tags };
    return { value, isAbsent, loadMs, ttlMs: 0, tags: [], problem: new ClientOptionsError(problems) };
  }
}
