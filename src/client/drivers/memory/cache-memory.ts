/**
 * A cache in the memory of this process. Its engines share it as clients share a node: each has its own leases, and is
 * informed of the others' changes, after the current work on the store.
 *
 * Entries and leases together take at most `maxBytes`; the least recently used are evicted.
 */

import { Block, type ByteSize, byteCount, KeyHash, type RandomSource } from '../../../base/index.js';
import type { Ref } from '../../../store/index.js';
import { LeaseClient, LoadLeases, MAX_KEY_BYTES, MAX_STORE_BYTES, Store } from '../../../store/index.js';
import { ClientError, ClientOptionsError } from '../../errors.js';
import { createRandom } from '../../random.js';
import { hostTime, localTime, type Timer, type TimeSource } from '../../time.js';
import type { EngineListener } from '../engine.js';

export interface CacheMemoryOptions {
  /** Bytes, or text such as '64mb'. Default 64 MiB. */
  readonly maxBytes?: ByteSize;
  /** Default: those of Node.js. */
  readonly time?: TimeSource;
  /** Default: seeded at random. */
  readonly random?: RandomSource;
}

const DEFAULT_BYTES = 64 * 1024 * 1024;
const MIN_BYTES = 1024 * 1024;
const LEASE_SHARE = 1 / 16;
const UPKEEP_MS = 100;
const SLICE_MS = 2;
const DB = 0;

export class MemoryClient extends LeaseClient {
  readonly host: EngineListener;
  readonly tracks: boolean;
  readonly node: number;

  constructor(host: EngineListener, tracks: boolean, node: number) {
    super();
    this.host = host;
    this.tracks = tracks;
    this.node = node;
  }
}

export class CacheMemory {
  readonly maxBytes: number;
  readonly time: TimeSource;
  readonly store: Store;
  readonly leases: LoadLeases;
  readonly #clients = new Set<MemoryClient>();
  readonly #events: (() => void)[] = [];
  #depth = 0;
  #timer: Timer | undefined;

  /** Throws a ClientOptionsError. */
  constructor(options: CacheMemoryOptions = {}) {
    const { maxBytes: size = DEFAULT_BYTES, time = localTime } = options;
    const maxBytes = typeof size === 'string' ? byteCount(size) : size;
    if (!Number.isInteger(maxBytes) || maxBytes < MIN_BYTES || maxBytes > MAX_STORE_BYTES) {
      const range = `give an integer from ${MIN_BYTES} to ${MAX_STORE_BYTES}`;
      throw new ClientOptionsError([`maxBytes is ${String(size)}; ${range}.`]);
    }
    const random = options.random ?? createRandom();
    const leaseBytes = Math.floor(maxBytes * LEASE_SHARE);
    const hash = new KeyHash(random.uint32() | 0, random.uint32() | 0);
    this.maxBytes = maxBytes;
    this.time = time;
    this.store = new Store({ maxBytes: maxBytes - leaseBytes, hash, random });
    const incarnation = `${random.uint32().toString(16)}${random.uint32().toString(16)}`;
    this.leases = new LoadLeases(this.store, incarnation, leaseBytes, time.now());
    this.store.onRemove = (ref) => this.#removed(ref);
    this.leases.records.onWake = (client, _db, key) => {
      const text = Buffer.from(key, 'latin1').toString('utf8');
      if (client instanceof MemoryClient) this.#tell(client, () => client.host.onLoadFinished(text));
    };
  }

  join(client: MemoryClient): void {
    this.#clients.add(client);
  }

  leave(client: MemoryClient): void {
    this.#clients.delete(client);
    this.run(() => this.leases.records.release(client));
  }

  /** Other clients are informed of changes afterwards. */
  run<T>(work: () => T): T {
    // 0 would mean no lifetime.
    this.store.now = Math.floor(this.time.now()) + 1;
    this.#depth++;
    try {
      return work();
    } finally {
      this.#depth--;
      if (this.#depth === 0) this.#tellAll();
      this.#planUpkeep();
    }
  }

  /** `wasThere`: there was an entry. */
  changed(by: MemoryClient, key: string, block: Block, wasThere: boolean): void {
    this.leases.changed(DB, block, 0, block.bytes.length);
    if (!wasThere) return;
    for (const client of this.#clients) {
      if (client === by || !client.tracks) continue;
      this.#tell(client, () => client.host.onInvalidated(key, client.node));
    }
  }

  #removed(ref: Ref): void {
    let key: string | undefined;
    for (const client of this.#clients) {
      if (!client.tracks) continue;
      key ??= this.#keyOf(ref);
      const name = key;
      this.#tell(client, () => client.host.onInvalidated(name, client.node));
    }
  }

  #keyOf(ref: Ref): string {
    const length = this.store.keyLength(ref);
    const key = Block.ofLength(length);
    this.store.copyKey(ref, key, 0);
    return Buffer.from(key.bytes.buffer, key.bytes.byteOffset, length).toString('utf8');
  }

  #tell(client: MemoryClient, event: () => void): void {
    this.#events.push(() => {
      if (this.#clients.has(client)) event();
    });
  }

  #tellAll(): void {
    // Handlers may cause more events, which only this loop emits.
    this.#depth++;
    try {
      for (let event = this.#events.shift(); event !== undefined; event = this.#events.shift()) event();
    } finally {
      this.#depth--;
    }
  }

  #planUpkeep(): void {
    const isNeeded = this.leases.records.count > 0 || this.store.expiringCount(DB) > 0;
    if (!isNeeded || this.#timer !== undefined) return;
    // With a fake timer, a test that runs all timers would go on until every value has expired.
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

/** Throws a ClientError if the key is too long. */
export function keyBlock(key: string): Block {
  const block = new Block(Buffer.from(key, 'utf8'));
  if (block.bytes.length <= MAX_KEY_BYTES) return block;
  const message = `a key of ${block.bytes.length} bytes is too long; at most ${MAX_KEY_BYTES} are taken`;
  throw new ClientError('TOO_LARGE', message);
}
