import { Block, type ByteSize, byteCount, KeyHash, type RandomSource } from '../../../base/index.js';
import type { Ref } from '../../../store/index.js';
import {
  LeaseClient,
  LoadLeases,
  MAX_KEY_BYTES,
  MAX_STORE_BYTES,
  Store,
  TAG,
  TAG_CHANGES_SHARE,
} from '../../../store/index.js';
import { ClientError, ClientOptionsError } from '../../errors/errors.js';
import { recognizeProcessWide } from '../../process-wide.js';
import { createRandom } from '../../time/random.js';
import { hostTime, localTime, type Timer, type TimeSource } from '../../time/time-source.js';
import type { EngineListener } from '../engine.js';

/** The options of a `CacheMemory`. */
export interface CacheMemoryOptions {
  /**
   * The memory limit, as a number of bytes or a string such as '64mb'. The default is 64 MiB, and the minimum is 1 MiB.
   */
  readonly maxBytes?: ByteSize;
  /** The clock and the timers. By default, the clock and timers of Node.js are used. */
  readonly time?: TimeSource;
  /** The source of random numbers. The default is a generator with a random seed. */
  readonly random?: RandomSource;
}

const DEFAULT_BYTES = 64 * 1024 * 1024;
const MIN_BYTES = 1024 * 1024;
const LEASE_SHARE = 1 / 16;
const UPKEEP_MS = 100;
const SLICE_MS = 2;
const DB = 0;

/** Represents one cache that uses a `CacheMemory`, much as a connection represents a client on a server. */
export class MemoryClient extends LeaseClient {
  readonly listener: EngineListener;
  readonly tracks: boolean;
  readonly node: number;

  constructor(listener: EngineListener, { tracks, node }: Pick<MemoryClient, 'tracks' | 'node'>) {
    super();
    this.listener = listener;
    this.tracks = tracks;
    this.node = node;
  }
}

/**
 * Storage in the memory of this process, for tests and for programs that have no server.
 *
 * Several caches can share one `CacheMemory` in the same way that clients share a server. Each cache holds its own load
 * leases, and is notified of the changes that the others make. Entries and load leases together use at most `maxBytes`.
 * When that limit is reached, the least recently used entries are evicted.
 *
 * Applications only need the constructor. The methods are used by the caches.
 *
 * @example
 * const memory = new CacheMemory({ maxBytes: '16mb' });
 * const first = createCache({ memory, ttl: '1m' });
 * const second = createCache({ memory, ttl: '1m' });
 * await first.set('greeting', 'hello');
 * await second.get('greeting'); // 'hello'
 */
export class CacheMemory {
  /** The memory limit in bytes. */
  readonly maxBytes: number;
  /** The clock that determines when entries and load leases expire. */
  readonly time: TimeSource;
  /** The entries. */
  readonly store: Store;
  /** The load leases. */
  readonly leases: LoadLeases;
  readonly #clients = new Set<MemoryClient>();
  readonly #events: (() => void)[] = [];
  #depth = 0;
  #timer: Timer | undefined;

  /**
   * @param options The memory limit, and optionally a clock and a source of random numbers for tests.
   * @throws {ClientOptionsError} If `maxBytes` is not a valid size, or is out of range.
   */
  constructor(options: CacheMemoryOptions = {}) {
    const { maxBytes: size = DEFAULT_BYTES, time = localTime } = options;
    const maxBytes = typeof size === 'string' ? byteCount(size) : size;
    if (!Number.isInteger(maxBytes) || maxBytes < MIN_BYTES || maxBytes > MAX_STORE_BYTES) {
      const range = `from ${MIN_BYTES} to ${MAX_STORE_BYTES} bytes`;
      throw new ClientOptionsError([`maxBytes must be an integer ${range}, but is ${String(size)}.`]);
    }
    const random = options.random ?? createRandom();
    const leaseBytes = Math.floor(maxBytes * LEASE_SHARE);
    const hash = new KeyHash(random.uint32() | 0, random.uint32() | 0);
    this.maxBytes = maxBytes;
    this.time = time;
    const tagChangeBytes = Math.floor(leaseBytes * TAG_CHANGES_SHARE);
    this.store = new Store({ maxBytes: maxBytes - leaseBytes - tagChangeBytes, hash, random });
    const incarnation = `${random.uint32().toString(16)}${random.uint32().toString(16)}`;
    this.leases = new LoadLeases(this.store, incarnation, leaseBytes, time.now());
    this.store.onRemove = (ref, reason) => {
      // A tag expires after its values, which are reported themselves.
      if (reason === 'evicted' || this.store.type(ref) !== TAG) this.#removed(ref);
    };
    this.leases.records.onWake = (client, _db, key) => {
      const text = Buffer.from(key, 'latin1').toString('utf8');
      if (client instanceof MemoryClient) this.#notify(client, () => client.listener.onLoadFinished(text));
    };
  }

  /** Registers a client, which is notified of changes from now on. */
  join(client: MemoryClient): void {
    this.#clients.add(client);
  }

  /** Unregisters a client, and releases its load leases. */
  leave(client: MemoryClient): void {
    this.#clients.delete(client);
    this.run(() => this.leases.records.release(client, this.time.now()));
  }

  /** Calls `work`, which may use the store, and returns its result. Clients are notified of changes afterwards. */
  run<T>(work: () => T): T {
    // The store's clock must never be 0, because an expiry time of 0 means that an entry does not expire.
    this.store.now = Math.floor(this.time.now()) + 1;
    this.#depth++;
    try {
      return work();
    } finally {
      this.#depth--;
      if (this.#depth === 0) this.#deliverEvents();
      this.#scheduleUpkeep();
    }
  }

  /**
   * Records that a key was written or deleted, which voids its load leases.
   *
   * @param by The client that made the change. This client is not notified.
   * @param key The key as a string.
   * @param block The key as bytes. Without it, the load leases stay valid, as they do if only a stale value has changed.
   * @param wasThere True if the change affected an entry. The other clients are notified only if this is true.
   */
  changed(by: MemoryClient, key: string, block: Block | undefined, wasThere: boolean): void {
    if (block !== undefined) this.leases.changed(DB, block, 0, block.bytes.length);
    if (!wasThere) return;
    for (const client of this.#clients) {
      if (client === by || !client.tracks) continue;
      this.#notify(client, () => client.listener.onInvalidated(key, client.node));
    }
  }

  #removed(ref: Ref): void {
    let key: string | undefined;
    for (const client of this.#clients) {
      if (!client.tracks) continue;
      key ??= keyOf(this.store, ref).toString('utf8');
      const name = key;
      this.#notify(client, () => client.listener.onInvalidated(name, client.node));
    }
  }

  #notify(client: MemoryClient, event: () => void): void {
    this.#events.push(() => {
      if (this.#clients.has(client)) event();
    });
  }

  #deliverEvents(): void {
    // Listeners may cause further events. Incrementing `#depth` ensures that those events are delivered by this loop
    // rather than by a nested call.
    this.#depth++;
    try {
      for (let event = this.#events.shift(); event !== undefined; event = this.#events.shift()) event();
    } finally {
      this.#depth--;
    }
  }

  #scheduleUpkeep(): void {
    const isNeeded = this.leases.records.count > 0 || this.store.expiringCount(DB) > 0;
    // After the last cache has been closed, a timer would keep the memory alive until all of its values have expired.
    if (!isNeeded || this.#timer !== undefined || this.#clients.size === 0) return;
    // This uses a real timer. With a fake timer, a test that runs all pending timers would keep running until every
    // value had expired.
    const time = this.time === localTime ? hostTime : this.time;
    this.#timer = time.later(this.#upkeep, UPKEEP_MS, false);
  }

  readonly #upkeep = (): void => {
    this.#timer = undefined;
    const endMs = this.time.now() + SLICE_MS;
    this.run(() => {
      this.leases.records.advance(this.time.now());
      this.store.expireSome(() => this.time.now() < endMs);
    });
  };
}

recognizeProcessWide({ CacheMemory, MemoryClient });

/** Converts a key to bytes. Throws a ClientError with the code TOO_LARGE if the key is too long. */
export function keyBlock(key: string): Block {
  const block = new Block(Buffer.from(key, 'utf8'));
  if (block.bytes.length <= MAX_KEY_BYTES) return block;
  const message = `The key has ${block.bytes.length} bytes, but the limit is ${MAX_KEY_BYTES} bytes. Use a shorter key.`;
  throw new ClientError('TOO_LARGE', message);
}

export function keyOf(store: Store, ref: Ref): Buffer {
  const key = Buffer.allocUnsafe(store.keyLength(ref));
  store.copyKey(ref, new Block(key), 0);
  return key;
}
