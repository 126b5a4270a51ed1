/**
 * The barriers of a cache on Redis and Valkey. They are in one key (see lua/barriers.ts), which is routed like the key of a
 * tag, and has the name of one so that scans leave it alone.
 *
 * An invalidation can overtake its barrier, because the key may be on another node of a cluster. The key therefore records
 * when a loader last asked for the barriers, which shows whether one has slipped through.
 */

import { MAX_BARRIER_PREFIX_LENGTH } from '../../../../store/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import { ClientError, isDenied } from '../../../errors/errors.js';
import { shortLivedTag, tagName } from '../../../keys/tag-names.pure.js';
import { leaseClock, type TimeSource } from '../../../time/time-source.js';
import {
  BARRIER_DEADLINE_MS,
  type BarrierSite,
  type BarrierState,
  type RaisedBarrier,
  warnOfDeniedBarrier,
} from '../../barriers.js';
import type { BarrierAge } from '../../engine.js';
import { ASKED_MS } from '../lua/barriers.js';
import type { AtTag } from './tag-invalidation.js';
import type { TagCommands, TagKeys } from './tag-keys.js';

/** The server's clock may run this much faster than that of the client. */
const MAX_CLOCK_RATE = 1.05;
/** See `BarrierState.isQuiet`. */
const QUIET_MS = 5_000;
/** With this ID, the script reports the oldest barrier instead of changing one. */
const LOADER_ID = '';

export class BarrierKey implements BarrierSite {
  readonly keepsOrder = false;
  readonly #key: string;
  readonly #cachePrefix: string;
  readonly #at: AtTag;
  readonly #now: () => number;
  /** The barriers whose last command has failed. It may have run late, so the next reply does not show that there was a gap. */
  readonly #unconfirmed = new WeakSet<RaisedBarrier>();
  /** True if the key knew of a loader in its latest reply. If it forgets that, it has been lost. */
  #knewLoader = false;

  constructor(cachePrefix: string, at: AtTag, time: TimeSource) {
    this.#key = tagName(cachePrefix, shortLivedTag('\0barriers'));
    this.#cachePrefix = cachePrefix;
    this.#at = at;
    this.#now = leaseClock(time);
  }

  async raise(barrier: RaisedBarrier, isRenewal: boolean): Promise<BarrierState> {
    const { id, prefix, startMs, durationMs } = barrier;
    const knewLoader = this.#knewLoader;
    try {
      const [wasUp, quietMs] = (await this.#run(id, prefix, durationMs, BARRIER_DEADLINE_MS)) as number[];
      // Both times on the server are rounded down.
      const isInTime = quietMs - 1 > MAX_CLOCK_RATE * (this.#now() - startMs);
      this.#knewLoader = quietMs < ASKED_MS;
      const hadGap = this.#unconfirmed.delete(barrier) || (knewLoader && !this.#knewLoader);
      const isIntact = !hadGap && (isRenewal ? wasUp === 1 : isInTime);
      return { isIntact, hasLoaders: true, isQuiet: quietMs > QUIET_MS };
    } catch (error) {
      if (isDenied(error) || isRefusedLogin(error)) warnOfDeniedBarrier(error);
      // The loaders of other processes may still reach the key, so the invalidation runs again. It does so only once, because
      // it must succeed on the other nodes while that of the key is down.
      const hasFailedBefore = this.#unconfirmed.has(barrier);
      this.#unconfirmed.add(barrier);
      return { isIntact: hasFailedBefore, hasLoaders: true };
    }
  }

  async lower({ id, prefix }: RaisedBarrier): Promise<void> {
    await this.#run(id, prefix, 0, BARRIER_DEADLINE_MS);
  }

  async ageOf(prefix: string, deadlineMs: number): Promise<BarrierAge> {
    try {
      const ageMs = Number(await this.#run(LOADER_ID, prefix, 0, deadlineMs));
      return ageMs < 0 ? 'none' : ageMs;
    } catch (error) {
      if (!isDenied(error)) throw error;
      warnOfDeniedBarrier(error);
      return 'unsupported';
    }
  }

  #run(id: string, prefix: string, ms: number, deadlineMs: number): Promise<unknown> {
    // The prefix of the cache is left out, because a part of it may be the `keyPrefix` of another process's client.
    const bytes = Buffer.from(prefix.slice(this.#cachePrefix.length)).subarray(0, MAX_BARRIER_PREFIX_LENGTH);
    const args: Argument[] = [id, `x${bytes.toString('hex')}`, ms];
    const send = (keys: TagCommands, leftMs: number): Promise<unknown> =>
      (keys as TagKeys).barriers(this.#key, args, leftMs);
    // An open circuit breaker does not stop an invalidation, so it must not stop its barrier either.
    return this.#at(this.#key, deadlineMs, send, { isChange: id !== LOADER_ID });
  }
}

function isRefusedLogin(error: unknown): error is ClientError {
  return error instanceof ClientError && (error.code === 'AUTHENTICATION' || isRefusedLogin(error.cause));
}
