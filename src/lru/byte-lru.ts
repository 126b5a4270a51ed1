/**
 * An LRU cache of strings or bytes, bounded in bytes, outside the JavaScript heap.
 *
 *   key 'user:7' --LATIN1--> database 0 \
 *   key 'Zoë→7'  --UTF16 --> database 1 --> Store: arena, index, LRU links, lifetimes (see src/store)
 *   value        --LATIN1, UTF8 or UTF16, the form is the entry's type--/
 *
 * Entries are no objects, so the garbage collector has nothing to do even for many gigabytes. In return `get` and `set`
 * copy the value. Each form of keys has its own database, so equal bytes of different strings never meet.
 *
 * A key takes at most 65,536 bytes, a value 512 MB; larger ones are not stored.
 */
import { randomFillSync } from 'node:crypto';
import { KeyHash, Random } from '../base/index.js';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES, type Ref, Store } from '../store/index.js';
import { Evictions } from './eviction-callbacks.js';
import { hitRatio, type Lru, type LruStats, remainingOf, type SetOptions } from './lru.js';
import {
  type ResolvedByteOptions,
  refuseUndefined,
  ttlOfEntry,
  type ValueKind,
  type ValueOfKind,
} from './options.js';
import { decodeText, LATIN1, TextBytes, UTF16 } from './text-bytes.js';
import { type Sweeper, Upkeep } from './upkeep.js';
import { type ValueCodec, valueCodecs } from './value-codec.js';

const KEY_FORMS = [LATIN1, UTF16] as const;
const LATIN1_KEYS = 0;
const UTF16_KEYS = 1;

/**
 * In the store, an expiry of 0 means none. With a clock that begins below 0 a lifetime may end at 0: then the next
 * expiry is used.
 */
const NO_EXPIRY = 0;
const EXPIRY_AT_ZERO = Number.MIN_VALUE;

const SLICE_MS = 1;

// Shared by all caches: each use ends within the call that began it.
const keyRoom = new TextBytes();
const valueRoom = new TextBytes();
/** For reading while `set` evicts, with its key and value in the rooms above. */
const readRoom = new TextBytes();

export class ByteLru<Kind extends ValueKind> implements Lru<ValueOfKind[Kind]>, Sweeper {
  readonly #store: Store;
  readonly #codec: ValueCodec<ValueOfKind[Kind]>;
  readonly #ttlMs: number;
  readonly #now: () => number;
  readonly #evictions: Evictions<ValueOfKind[Kind], string> | undefined;
  readonly #upkeep: Upkeep;
  /** Reads of keys that are too long to be stored. */
  #longKeyMisses = 0;

  constructor(options: ResolvedByteOptions<Kind>) {
    this.#store = newStore(options.maxBytes);
    this.#codec = valueCodecs[options.values];
    this.#ttlMs = options.ttlMs;
    this.#now = options.now;
    this.#upkeep = new Upkeep(this, options.later);
    if (options.onEvict === undefined) return;
    const evictions = new Evictions(options.onEvict);
    this.#evictions = evictions;
    this.#store.onRemove = (ref, reason) => evictions.note(this.#keyOf(ref), this.#valueOf(ref), reason);
  }

  get size(): number {
    return this.#store.count(LATIN1_KEYS) + this.#store.count(UTF16_KEYS);
  }

  get bytes(): number {
    return this.#store.usedBytes;
  }

  get(key: string): ValueOfKind[Kind] | undefined {
    const database = encodeKey(key);
    if (database < 0) {
      this.#longKeyMisses++;
      return undefined;
    }
    this.#store.now = this.#now();
    const ref = this.#store.read(database, keyRoom.block, 0, keyRoom.length);
    const value = ref === 0 ? undefined : this.#valueOf(ref);
    this.#evictions?.tell();
    return value;
  }

  set(key: string, value: ValueOfKind[Kind], options?: SetOptions): boolean {
    this.#evictions?.refuseWithin();
    refuseUndefined(key, value);
    const ttlMs = options?.ttl === undefined ? this.#ttlMs : ttlOfEntry(options.ttl);
    const isSmall = this.#codec.encode(value, valueRoom, MAX_VALUE_BYTES);
    const isStored = isSmall && ttlMs > 0 && this.#put(key, ttlMs);
    valueRoom.release();
    // In any case the old value is outdated.
    if (!isStored) this.#drop(key);
    this.#evictions?.tell();
    return isStored;
  }

  has(key: string): boolean {
    const isThere = this.#find(key) !== 0;
    this.#evictions?.tell();
    return isThere;
  }

  peek(key: string): ValueOfKind[Kind] | undefined {
    const ref = this.#find(key);
    const value = ref === 0 ? undefined : this.#valueOf(ref);
    this.#evictions?.tell();
    return value;
  }

  delete(key: string): boolean {
    const wasThere = this.#drop(key);
    this.#evictions?.tell();
    return wasThere;
  }

  clear(): void {
    this.#store.flushAll();
  }

  remainingTtl(key: string): number | undefined {
    const ref = this.#find(key);
    // Before `onEvict` runs, which may read at a later time.
    const remainingMs = ref === 0 ? undefined : remainingOf(endOf(this.#store.expiry(ref)), this.#store.now);
    this.#evictions?.tell();
    return remainingMs;
  }

  keys(): Generator<string> {
    return this.#walk((ref) => this.#keyOf(ref));
  }

  values(): Generator<ValueOfKind[Kind]> {
    return this.#walk((ref) => this.#valueOf(ref));
  }

  entries(): Generator<[string, ValueOfKind[Kind]]> {
    return this.#walk((ref) => [this.#keyOf(ref), this.#valueOf(ref)]);
  }

  [Symbol.iterator](): Generator<[string, ValueOfKind[Kind]]> {
    return this.entries();
  }

  sweep(): boolean {
    const end = performance.now() + SLICE_MS;
    let hadTime = true;
    this.#store.now = this.#now();
    this.#store.expireSome(() => {
      hadTime = performance.now() < end;
      return hadTime;
    });
    this.#evictions?.tell();
    return !hadTime;
  }

  needsUpkeep(): boolean {
    return this.#store.expiringCount(LATIN1_KEYS) + this.#store.expiringCount(UTF16_KEYS) > 0;
  }

  stats(): LruStats {
    const { hits, misses, evicted, expired } = this.#store.stats;
    const allMisses = misses + this.#longKeyMisses;
    const { size, bytes } = this;
    return { hits, misses: allMisses, hitRatio: hitRatio(hits, allMisses), evicted, expired, size, bytes };
  }

  /** For tests. It is a getter so that logging the cache does not print all of its memory. */
  protected get store(): Store {
    return this.#store;
  }

  /** 0: none. Does not count as a use. */
  #find(key: string): Ref {
    const database = encodeKey(key);
    if (database < 0) return 0;
    this.#store.now = this.#now();
    return this.#store.find(database, keyRoom.block, 0, keyRoom.length);
  }

  /** Stores the value in `valueRoom`. False: it does not fit. */
  #put(key: string, ttlMs: number): boolean {
    const database = encodeKey(key);
    if (database < 0) return false;
    const now = this.#now();
    const expiry = expiryOf(now + ttlMs);
    const store = this.#store;
    store.now = now;
    const { block, length, form } = valueRoom;
    if (store.set(database, keyRoom.block, 0, keyRoom.length, block, 0, length, expiry, form) === 0)
      return false;
    if (expiry !== NO_EXPIRY) this.#upkeep.wake();
    return true;
  }

  #drop(key: string): boolean {
    const ref = this.#find(key);
    if (ref !== 0) this.#store.remove(ref);
    return ref !== 0;
  }

  #keyOf(ref: Ref): string {
    const length = this.#store.keyLength(ref);
    readRoom.reserve(length);
    this.#store.copyKey(ref, readRoom.block, 0);
    return decodeText(readRoom.block, 0, length, KEY_FORMS[this.#store.database(ref)]);
  }

  #valueOf(ref: Ref): ValueOfKind[Kind] {
    const store = this.#store;
    const form = store.type(ref);
    const span = store.valueSpan(ref);
    if (span !== undefined) return this.#codec.decode(span.block, span.at, span.length, form);
    const length = store.valueLength(ref);
    readRoom.reserve(length);
    store.copyValue(ref, 0, length, readRoom.block, 0);
    const value = this.#codec.decode(readRoom.block, 0, length, form);
    readRoom.release();
    return value;
  }

  /** Reads all entries of a bucket at once, since entries move. */
  *#walk<T>(read: (ref: Ref) => T): Generator<T> {
    for (let database = 0; database < KEY_FORMS.length; database++) {
      let cursor = 0;
      do {
        const found: T[] = [];
        this.#store.now = this.#now();
        cursor = this.#store.scan(database, cursor, (ref) => found.push(read(ref)));
        yield* found;
      } while (cursor !== 0);
    }
  }
}

/** Writes the key to `keyRoom`, and returns its database. -1: the key is too long. */
function encodeKey(key: string): number {
  if (typeof key !== 'string') {
    throw new TypeError(
      `The key must be a string in a cache with maxBytes, but is of type ${typeof key}. Convert it to a string first.`,
    );
  }
  if (!keyRoom.encodeKey(key, MAX_KEY_BYTES)) return -1;
  return keyRoom.form === LATIN1 ? LATIN1_KEYS : UTF16_KEYS;
}

function expiryOf(end: number): number {
  if (end === Number.POSITIVE_INFINITY) return NO_EXPIRY;
  return end === NO_EXPIRY ? EXPIRY_AT_ZERO : end;
}

function endOf(expiry: number): number {
  if (expiry === NO_EXPIRY) return Number.POSITIVE_INFINITY;
  return expiry === EXPIRY_AT_ZERO ? 0 : expiry;
}

function newStore(maxBytes: number): Store {
  const [seed0, seed1, seed2] = randomFillSync(new Uint32Array(3));
  return new Store({ maxBytes, hash: new KeyHash(seed0, seed1), random: new Random(seed2) });
}
