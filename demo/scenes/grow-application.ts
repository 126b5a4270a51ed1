/**
 * The application of the scene `grow`. It starts calls at a fixed rate, whether or not the earlier ones have finished, and
 * spreads them over several instances of the library. Keys are chosen from a Zipf distribution.
 *
 * Each value carries the version of its row. A read is stale if it returns an older version than one whose change had been
 * acknowledged when the read began. The instances share this process, so that the order of those events is certain.
 */
import { type Cache, type CacheStats, type ClientError, createCache } from 'nuthatch';
import { SLOT_COUNT, textSlot } from '#layers/base';
import { Zipf } from '../../bench/load/zipf.js';
import { SeededRandom } from '../../bench/random.js';
import { asOwnProcess } from '../../test/harness/own-process.js';

const INSTANCES = 3;
const ZIPF_EXPONENT = 0.99;
/** Every tenth value has one of these tags. */
const TAGS = 1000;
const TAGGED_EVERY = 10;
const COUNTERS = 100;
/** The shares of the calls. The rest are reads. */
const SHARE = { delete: 0.04, set: 0.03, increment: 0.025, deleteByTag: 0.005 };
const TEXT = 'x'.repeat(100);
const BATCH_KEYS = 5000;
const TICK_MS = 2;

interface Value {
  readonly version: number;
  /** True if a loader has produced the value, which shows that the key was missing at that time. */
  readonly isLoaded: boolean;
  readonly text: string;
}

export interface Call {
  /** A change is a `set`, a `delete` or a `deleteByTag`. */
  readonly kind: 'read' | 'change' | 'increment';
  /** The call's start, on the clock of `performance.now()`. */
  readonly atMs: number;
  ms: number;
  hasLoaded: boolean;
}

/** What happened between `start` and `stop`. */
class Traffic {
  readonly calls: Call[] = [];
  /** The number of failed calls for each error message. */
  readonly errors = new Map<string, number>();
  readonly counts = {
    failed: 0,
    lateIncrements: 0,
    deadlineMisses: 0,
    around: 0,
    nearHits: 0,
    stale: 0,
    /** If the library cannot store a value in time, it deletes the key instead, and the call succeeds. */
    unstoredSets: 0,
    /** A load is extra if that version of its row has been loaded or stored before. */
    extraLoads: 0,
  };
}

/** For each row or tag, its version in the database, and the newest version whose change the cache has acknowledged. */
class Versions {
  readonly current: Uint32Array;
  readonly acknowledged: Uint32Array;
  /** Only one change of each row is in flight, because two instances could otherwise store their values out of order. */
  readonly changing = new Set<number>();

  constructor(count: number) {
    this.current = new Uint32Array(count);
    this.acknowledged = new Uint32Array(count);
  }

  async change(id: number, updateCache: () => Promise<unknown>): Promise<void> {
    const version = ++this.current[id];
    this.changing.add(id);
    try {
      await updateCache();
      this.acknowledged[id] = version;
    } finally {
      this.changing.delete(id);
    }
  }
}

export class Application {
  readonly #keys: number;
  readonly #caches: readonly Cache[];
  /** Fills and audits the cache. It has long deadlines, so a miss means that the key is gone. */
  readonly #auditor: Cache;
  readonly #random = new SeededRandom(1);
  readonly #zipf: Zipf;
  readonly #rows: Versions;
  readonly #tags = new Versions(TAGS);
  /** For each row, the newest version that has been loaded or stored. */
  readonly #loaded: Uint32Array;
  /** The rows that may be missing from the cache, because they were deleted and have not been set since. */
  readonly #deleted = new Set<number>();
  /** The keys whose `set` is in flight, and has turned into a delete. */
  readonly #unstored = new Set<string | undefined>();
  /** An increment that has failed may have been counted, so each counter has a range of correct values. */
  readonly #counters = Array.from({ length: COUNTERS }, () => ({ least: 0, most: 0 }));
  readonly #keysInSlot = new Uint32Array(SLOT_COUNT);
  readonly #inFlight = new Set<Promise<void>>();
  #traffic = new Traffic();
  #statsAtStart: readonly CacheStats[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(url: string, keys: number) {
    const options = { url, ttl: '1d' } as const;
    this.#keys = keys;
    this.#caches = Array.from({ length: INSTANCES }, () =>
      createCache({ ...options, ...asOwnProcess(), near: { maxBytes: '16mb' } }),
    );
    for (const cache of this.#caches)
      cache.on('cacheError', ({ operation, key }) => {
        if (operation === 'put') this.#unstored.add(key);
      });
    this.#auditor = createCache({ ...options, near: false, deadline: '30s', invalidationDeadline: '30s' });
    this.#zipf = new Zipf(keys, ZIPF_EXPONENT, this.#random);
    this.#rows = new Versions(keys);
    this.#loaded = new Uint32Array(keys);
  }

  async fill(): Promise<void> {
    await Promise.all([this.#auditor, ...this.#caches].map((cache) => cache.ready()));
    const idsOfTag = Array.from({ length: TAGS }, (): number[] => []);
    for (let id = 0; id < this.#keys; id++) {
      this.#keysInSlot[textSlot(keyOf(id))]++;
      if (isTagged(id)) idsOfTag[tagOf(id)].push(id);
    }
    const store = (ids: readonly number[]) =>
      this.#auditor.setMany(
        new Map(ids.map((id) => [keyOf(id), this.#valueOf(id, false)])),
        optionsOf(ids[0]),
      );
    for (const ids of this.#batches((id) => !isTagged(id))) await store(ids);
    const tagsAtOnce = Math.ceil((BATCH_KEYS * TAGS * TAGGED_EVERY) / this.#keys);
    while (idsOfTag.length > 0) await Promise.all(idsOfTag.splice(0, tagsAtOnce).map(store));
  }

  keysIn(slots: readonly number[]): number {
    return slots.reduce((sum, slot) => sum + this.#keysInSlot[slot], 0);
  }

  start(callsPerSecond: number): void {
    const startMs = performance.now();
    this.#traffic = new Traffic();
    this.#statsAtStart = this.#caches.map((cache) => cache.stats());
    this.#timer = setInterval(() => {
      const due = ((performance.now() - startMs) / 1000) * callsPerSecond;
      while (this.#traffic.calls.length < due) this.#startCall();
    }, TICK_MS);
  }

  /** Resolves when all calls have finished. */
  async stop(): Promise<Traffic> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight);
    for (const [i, cache] of this.#caches.entries())
      for (const name of ['deadlineMisses', 'around', 'nearHits'] as const)
        this.#traffic.counts[name] += cache.stats()[name] - this.#statsAtStart[i][name];
    return this.#traffic;
  }

  /** A key counts as lost if it is missing, or has been loaded again, although nobody has deleted it or its tag. */
  async audit(): Promise<{ lostKeys: number; wrongCounters: number }> {
    let lostKeys = 0;
    const hasDeletedTag = (id: number): boolean => isTagged(id) && this.#tags.current[tagOf(id)] > 0;
    for (const ids of this.#batches((id) => !this.#deleted.has(id) && !hasDeletedTag(id))) {
      const values = await this.#auditor.getMany<Value>(ids.map(keyOf));
      lostKeys += values.filter(
        (value, i) => value?.version !== this.#versionOf(ids[i]) || value.isLoaded,
      ).length;
    }
    const counts = await this.#auditor.getMany<number>(this.#counters.map((_, i) => `counter:${i}`));
    const wrong = this.#counters.filter(
      ({ least, most }, i) => (counts[i] ?? 0) < least || (counts[i] ?? 0) > most,
    );
    return { lostKeys, wrongCounters: wrong.length };
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all([this.#auditor, ...this.#caches].map((cache) => cache.close()));
  }

  #startCall(): void {
    const cache = this.#caches[this.#random.below(INSTANCES)];
    const id = this.#zipf.rank() - 1;
    const tag = this.#random.below(TAGS);
    const isFree = !this.#rows.changing.has(id);
    let draw = this.#random.fraction();
    const isDrawn = (share: number): boolean => {
      draw -= share;
      return draw < 0 && draw >= -share;
    };
    if (isDrawn(SHARE.delete) && isFree) this.#measure('change', () => this.#delete(cache, id));
    else if (isDrawn(SHARE.set) && isFree && !isTagged(id))
      this.#measure('change', () => this.#set(cache, id));
    else if (isDrawn(SHARE.deleteByTag) && !this.#tags.changing.has(tag))
      this.#measure('change', () => this.#tags.change(tag, () => cache.deleteByTag(`group:${tag}`)));
    else if (isDrawn(SHARE.increment)) this.#measure('increment', () => this.#increment(cache));
    else this.#measure('read', (call) => this.#read(cache, id, call));
  }

  #measure(kind: Call['kind'], run: (call: Call) => Promise<void>): void {
    const { calls, counts, errors } = this.#traffic;
    const call = { kind, atMs: performance.now(), ms: 0, hasLoaded: false };
    calls.push(call);
    const finished = run(call)
      .catch(({ code, message }: ClientError) => {
        // The library retries an increment that a paused primary refuses. At the deadline, it reports the last refusal.
        const isLate = code === 'DEADLINE' || (code === 'REPLY' && message.includes('CLUSTERDOWN'));
        if (kind === 'increment' && isLate) counts.lateIncrements++;
        else {
          counts.failed++;
          // Messages contain keys and times, so the first one stands for all calls that fail with this code.
          const cause = `${kind}: ${code}: `;
          const text = [...errors.keys()].find((known) => known.startsWith(cause)) ?? cause + message;
          errors.set(text, (errors.get(text) ?? 0) + 1);
        }
      })
      .finally(() => {
        call.ms = performance.now() - call.atMs;
        this.#inFlight.delete(finished);
      });
    this.#inFlight.add(finished);
  }

  async #read(cache: Cache, id: number, call: Call): Promise<void> {
    const { counts } = this.#traffic;
    const least = this.#versionOf(id, 'acknowledged');
    const load = (): Value => {
      call.hasLoaded = true;
      if (this.#loaded[id] === this.#versionOf(id)) counts.extraLoads++;
      return this.#valueOf(id, true);
    };
    const value = await cache.getOrLoad(keyOf(id), load, optionsOf(id));
    if (value === undefined || value.version < least) counts.stale++;
  }

  #delete(cache: Cache, id: number): Promise<void> {
    this.#deleted.add(id);
    return this.#rows.change(id, () => cache.delete(keyOf(id)));
  }

  async #set(cache: Cache, id: number): Promise<void> {
    this.#deleted.add(id);
    await this.#rows.change(id, () => cache.set(keyOf(id), this.#valueOf(id, false)));
    if (this.#unstored.delete(keyOf(id))) this.#traffic.counts.unstoredSets++;
    else this.#deleted.delete(id);
  }

  async #increment(cache: Cache): Promise<void> {
    const number = this.#random.below(COUNTERS);
    this.#counters[number].most++;
    await cache.increment(`counter:${number}`);
    this.#counters[number].least++;
  }

  /** A change of a tag counts as a change of all its rows. */
  #versionOf(id: number, which: 'current' | 'acknowledged' = 'current'): number {
    return this.#rows[which][id] + (isTagged(id) ? this.#tags[which][tagOf(id)] : 0);
  }

  #valueOf(id: number, isLoaded: boolean): Value {
    this.#loaded[id] = this.#versionOf(id);
    return { version: this.#loaded[id], isLoaded, text: TEXT };
  }

  *#batches(includes: (id: number) => boolean): Generator<number[]> {
    for (let first = 0; first < this.#keys; first += BATCH_KEYS) {
      const length = Math.min(BATCH_KEYS, this.#keys - first);
      const ids = Array.from({ length }, (_, i) => first + i).filter(includes);
      if (ids.length > 0) yield ids;
    }
  }
}

const keyOf = (id: number): string => `item:${id}`;
const isTagged = (id: number): boolean => id % TAGGED_EVERY === TAGGED_EVERY - 1;
const tagOf = (id: number): number => Math.floor(id / TAGGED_EVERY) % TAGS;
const optionsOf = (id: number) => (isTagged(id) ? { tags: [`group:${tagOf(id)}`] } : {});
