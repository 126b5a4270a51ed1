/**
 * Holds the results in two levels: the memory of this process, and the cache that all processes share. It turns `getOrLoad` inside out, so
 * that its caller can go on with a miss by itself.
 */
import {
  type AdapterApi,
  AdapterMemory,
  type LoaderContext,
  type MemoryEntry,
  type ValueKeeper,
} from '../../client/adapter-api.js';
import type { Cache, Peeked } from '../../client/index.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import { ClearWatch } from './clear-watch.js';
import { heapBytesOf } from './result-bytes.js';
import type { Statement } from './statements.js';
import { encodeResult, QUERY_FORMAT, type TaggedResult, WITNESS_FORMAT } from './stored-results.pure.js';

/** A result in the memory of this process. */
export interface KeptResult extends TaggedResult, MemoryEntry {
  /** See `SeenKeys`. */
  readonly hash: number;
}

export interface Lookup {
  /** See `ResultKeys.nameOf`. */
  readonly name: string;
  readonly hash: number;
  readonly statement: Statement;
  readonly maxWaitMs: number;
}

/** The caller has the load lease of a key, and all other callers wait until it calls `end`. */
export interface Turn {
  readonly key: string;
  /** Stores a result. Without one, each of the other callers sends the query itself. Only the first call counts. */
  end(result?: TaggedResult): void;
}

/** It is empty if the cache has not answered in time, or another caller has not stored its result. */
export interface Found {
  readonly result?: TaggedResult | undefined;
  readonly turn?: Turn;
}

export class ResultStore implements ValueKeeper {
  readonly cache: Cache;
  /** The default tags of the cache, which every result has too. */
  readonly ownTags: readonly string[];
  readonly memory = new AdapterMemory<KeptResult>();
  readonly clears: ClearWatch;
  readonly #services: () => FollowerServices;
  readonly #shortestMs: number;
  /** For how long the hits that are being passed to their callers stay fresh, by their keys. */
  readonly #freshMs = new Map<string, number>();

  /** @param root The cache or the part that was passed to `followPostgres`. */
  constructor(root: AdapterApi, services: () => FollowerServices) {
    const prefix = `${root.part}${services().name}:${QUERY_FORMAT}:`;
    const { tags, ttlMs, jitter } = root.resolveOptions(undefined);
    this.cache = root.partForQueries(prefix, this);
    this.ownTags = tags;
    this.clears = new ClearWatch(
      root.partForRecords(`${services().name}:${WITNESS_FORMAT}:`),
      tags,
      services,
      () => this.memory.drop(undefined),
    );
    this.#services = services;
    this.#shortestMs = ttlMs * (1 - jitter);
  }

  /** A result that has entered the near cache would stay there, so none does while a grant may come. */
  get isKeeping(): boolean {
    return this.#services().channel.protocol.state !== 'absent';
  }

  onHit(name: string, freshMs: number): void {
    this.#freshMs.set(name.slice(this.cache.prefix.length), freshMs);
  }

  /** This is public so that a mutant can override it. */
  mayRecall(nowMs: number): boolean {
    return nowMs < this.#services().channel.protocol.grantedUntilMs && nowMs < this.clears.untilMs;
  }

  /** Returns a result from the memory, if this process may serve it. */
  recall(name: string, nowMs: number): KeptResult | undefined {
    return this.mayRecall(nowMs) && this.cache.enabled ? this.memory.get(name, nowMs) : undefined;
  }

  /** Reads a result from the cache, and keeps it in memory. It never rejects. */
  lookUp({ name, hash, statement, maxWaitMs }: Lookup): Promise<Found> {
    const { time, now, secret } = this.#services();
    const box = secret.boxFor(name);
    const [key, stamp, startMs] = [box.key, this.memory.stamp(), now()];
    const keep = (result: TaggedResult | undefined, freshMs: number | undefined): void => {
      if (result === undefined || freshMs === undefined || !this.mayRecall(now())) return;
      const { fields, rows, tags } = result;
      const kept = { fields, rows, tags, hash, bytes: heapBytesOf(result), untilMs: startMs + freshMs };
      this.memory.keep(name, kept, stamp, now());
    };
    return new Promise((resolve) => {
      let isWaiting = true;
      const settle = (found: Found): void => {
        isWaiting = false;
        timer?.cancel();
        resolve(found);
      };
      const timer = Number.isFinite(maxWaitMs) ? time.later(() => settle({}), maxWaitMs, true) : undefined;
      const load = (context: LoaderContext): Promise<string | undefined> | undefined =>
        isWaiting && context.mayBeStored
          ? new Promise((store) => {
              const end = (result?: TaggedResult): void => {
                if (result !== undefined) context.tags = result.tags.map(this.#services().keys.tagOf);
                store(result && box.seal(encodeResult(result)));
                keep(result, this.#shortestMs);
              };
              settle({ turn: { key, end } });
            })
          : undefined;
      const onValue = (value: unknown): void => {
        const result = isWaiting ? statement.resultIn(value, box) : undefined;
        keep(result, this.#freshMs.get(key));
        this.#freshMs.delete(key);
        settle({ result });
      };
      this.cache
        .getOrLoad(key, (context) => load(context as LoaderContext))
        .then(onValue, () => onValue(undefined));
    });
  }

  /** Returns the entry that a read would get. */
  async peek(name: string, statement: Statement): Promise<Peeked<TaggedResult> | undefined> {
    const nowMs = this.#services().now();
    const kept = this.recall(name, nowMs);
    if (kept !== undefined) return { value: kept, state: 'fresh', ms: kept.untilMs - nowMs, leadMs: 0 };
    const box = this.#services().secret.boxFor(name);
    const entry = await this.cache.peek(box.key);
    return entry && { ...entry, value: statement.resultIn(entry.value, box) };
  }

  /** Deletes one result. The processes cannot drop it from their memory by its name, so they drop all. */
  async discard(name: string): Promise<void> {
    const { secret, channel } = this.#services();
    await this.cache.delete(secret.boxFor(name).key);
    this.memory.drop(undefined);
    await channel.dropEverywhere();
  }
}
