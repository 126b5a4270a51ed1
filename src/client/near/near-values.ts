/**
 * The near cache with its values. What hits return depends on the options:
 *
 *   { maxBytes }     one frozen value for all, in a settled promise
 *   { copy: true }   a copy, decoded from the stored form
 *   'hot'            a copy of an object (json-cloner.pure.ts); texts and numbers need none. Only values of keys that
 *                    are read often are kept, and only from reads: fills are not tracked
 *
 * An entry lives as long as it is fresh at the node, and at most `ttlMs`. Both count from when the node was asked: the
 * answer may have waited in a buffer while this process was stopped. So a near value is never older than that, even if
 * the invalidation has not arrived.
 *
 * With 'hot', the default, each hit reads the clock. Otherwise it is read once for 64 hits of one event, and again in the next
 * event: reading it would take as long as the rest of such a hit.
 */
import type { CoarseClock, RandomSource } from '../../base/index.js';
import { drawRefreshAt, refreshLeadMs } from '../load/early-refresh.pure.js';
import { eventClock, leaseClock, type TimeSource } from '../time.js';
import { decodeOrText, jsonSerializer, ownData, type Serializer } from '../values/serializer.js';
import type { Frozen } from './freezer.pure.js';
import { Freezer } from './freezer.pure.js';
import type { HotKey } from './hot-key-detector.pure.js';
import type { HotKeyTracker } from './hot-key-tracker.js';
import { JsonCloner } from './json-cloner.pure.js';
import { NearCache } from './near-cache.pure.js';
import type { NearStats } from './near-entry.pure.js';
import type { StalenessStats } from './near-staleness.pure.js';
import { NearStaleness } from './near-staleness.pure.js';

export interface NearOptions {
  readonly maxBytes: number;
  readonly ttlMs: number;
  /** Decode for each hit. */
  readonly copy: boolean;
  /** Which keys are kept. 'hot if exact': only from nodes with read leases, so that no value is outdated. */
  readonly keys: 'all' | 'hot' | 'hot if exact';
}

type Handle = Promise<unknown> | JsonCloner | { readonly data: string | Uint8Array };

/** A value that readers can share, since none can change it for the others. */
export interface SharedValue {
  readonly handle: Handle;
  readonly valueBytes: number;
}

/** How long reading a value from the node may take. */
const READ_MS = 5;
/**
 * A loop that awaits only near hits lets no other event be handled. After this time in one event, hot keys are read
 * from the node, as they were before they became hot.
 */
const MOST_EVENT_MS = 10;
/** Each cache has them, and most have few hot keys. More are not needed, since hot values enter when they are read. */
const HOT_BUCKETS = 1_024;
/** A larger copier may not fit into the near cache, so the value is kept serialized instead. */
const MOST_COPIER_BYTES = 512 * 1024;
/** An object or promise, besides its data. */
const HANDLE_BYTES = 64;

export interface NearValue {
  readonly value: unknown;
  readonly data: string | Uint8Array | undefined;
  /** Set by `share` if it has frozen the whole value. */
  isFrozen?: boolean;
}

export interface NearTimes {
  readonly node: number;
  /** When the node was asked for the value, or given it. */
  readonly sentMs: number;
  /** Fresh time left when the node answered. */
  readonly freshMs: number;
  readonly loadMs: number;
  readonly refreshes: boolean;
}

export class NearValues {
  readonly #near: NearCache<Handle>;
  readonly #staleness: NearStaleness;
  readonly #options: NearOptions;
  readonly #copies: boolean;
  readonly #hot: HotKeyTracker | undefined;
  /** The nodes that offer read leases, and whether they have granted one. Undefined: values of all nodes are kept. */
  readonly #leasing: Map<number, boolean> | undefined;
  readonly #serializer: Serializer;
  readonly #time: TimeSource;
  readonly #random: RandomSource;
  /** The clock of all times in the near cache. */
  readonly #leaseNow: () => number;
  readonly #clock: CoarseClock;
  readonly #freeze: (value: unknown) => Frozen;
  /** If the value is still fresh at the node when `ttlMs` ends: how early it is read again, in ms. */
  readonly #rereadLeadMs: number;

  /** `hot`: keeps only keys that are hot. */
  constructor(
    options: NearOptions,
    serializer: Serializer,
    time: TimeSource,
    random: RandomSource,
    hot?: HotKeyTracker,
  ) {
    this.#near = new NearCache(options.maxBytes, hot && HOT_BUCKETS);
    this.#staleness = new NearStaleness(options.ttlMs);
    this.#options = options;
    this.#copies = options.copy;
    this.#hot = hot;
    this.#leasing = options.keys === 'hot if exact' ? new Map() : undefined;
    this.#rereadLeadMs = refreshLeadMs(READ_MS, options.ttlMs);
    this.#serializer = serializer;
    const freezer = new Freezer();
    // All values have passed the serializer. JSON makes only trees of plain objects.
    this.#freeze =
      serializer === jsonSerializer
        ? (value) => freezer.freezeJson(value)
        : (value) => freezer.freezeDeep(value);
    this.#time = time;
    this.#random = random;
    this.#leaseNow = leaseClock(time);
    this.#clock = eventClock(time);
  }

  /** Sets `isRefreshDue` for this hit. `canLoad`: the caller can load the key, so such a refresh may be due. */
  get(key: string, canLoad: boolean): Promise<unknown> | undefined {
    if (this.#hot !== undefined) return this.#getHot(this.#hot, key, canLoad);
    const handle = this.#near.get(key, this.#clock.now(), canLoad);
    return this.#copies ? this.#copied(handle) : (handle as Promise<unknown> | undefined);
  }

  /** False: no node offers read leases. */
  get isUsed(): boolean {
    return this.#leasing === undefined || this.#leasing.size > 0;
  }

  /** Call it before the node is asked. Returns the time, or 0 if the value will not be kept. */
  askedAt(key: string): number {
    if (this.#hot !== undefined && !(this.isUsed && this.#hot.readRemote(key))) return 0;
    return this.#time.now();
  }

  /** Whether the value of a read is to enter. */
  keeps(key: string, valueBytes: number): boolean {
    return this.#hot === undefined || this.#hot.keys.isKept(key, valueBytes);
  }

  /** Does not count as a hit, and takes no refresh. */
  has(key: string): boolean {
    return this.#near.has(key, this.#clock.now());
  }

  /** Whether the last hit is to be refreshed. True for one hit only. */
  get isRefreshDue(): boolean {
    return this.#near.isRefreshDue;
  }

  /** What was loaded here, to enter when the node has stored it. Undefined: it is read from the node instead. */
  shareFill(loaded: NearValue): SharedValue | undefined {
    return this.#hot === undefined ? this.share(loaded) : undefined;
  }

  /** Makes a value immutable, and counts its bytes. Undefined if readers could still change it for each other. */
  share(near: NearValue): SharedValue | undefined {
    const { value, data } = near;
    if (value === undefined) return { handle: Promise.resolve(undefined), valueBytes: HANDLE_BYTES };
    if ((this.#hot !== undefined || this.#copies) && isObject(value)) return this.#copyable(value, data);
    const { isImmutable, bytes } = this.#freeze(value);
    near.isFrozen = isImmutable;
    return isImmutable ? { handle: Promise.resolve(value), valueBytes: bytes } : undefined;
  }

  drawTicket(): number {
    return this.#near.drawTicket();
  }

  /** Keeps a value that was read from its node. See `enter`. */
  enterRead(key: string, read: NearValue, near: NearTimes, ticket: number): void {
    const shared = this.share(read);
    const isRefused = shared === undefined || !this.#near.fits(key, shared.valueBytes);
    if (isRefused) this.#hot?.keys.refuse(key);
    this.enter(key, shared, near, ticket);
  }

  /**
   * Keeps a value, unless its ticket is void or invalidations of its node may have been lost. Undefined: it cannot be
   * kept, and an older one is dropped.
   */
  enter(key: string, shared: SharedValue | undefined, near: NearTimes, ticket: number): void {
    const now = this.#leaseNow();
    if (shared === undefined) {
      if (this.#near.has(key, now)) this.#near.invalidate(key);
      return;
    }
    if (!this.#staleness.isSound(near.node) || !this.#isExact(near.node)) return;
    const { ttlMs } = this.#options;
    const { node, sentMs, freshMs, loadMs, refreshes } = near;
    const { handle, valueBytes } = shared;
    const freshUntilMs = now - (this.#time.now() - sentMs) + Math.min(freshMs, ttlMs);
    const needsLoad = freshMs <= ttlMs;
    const leadMs = needsLoad ? loadMs : this.#rereadLeadMs;
    const refreshAtMs = refreshes
      ? drawRefreshAt(freshUntilMs, leadMs, this.#random)
      : Number.POSITIVE_INFINITY;
    this.#near.enter(key, { handle, valueBytes, node, freshUntilMs, refreshAtMs, needsLoad }, ticket, now);
  }

  invalidate(key: string): void {
    if (!this.#near.invalidate(key)) return;
    const counted = this.#hot?.keys.find(key);
    if (counted !== undefined) counted.changes++;
  }

  invalidateAll(): void {
    this.#near.invalidateAll();
  }

  /** Invalidations of the node may have been lost: drops its entries, and keeps none until `sound`. */
  unsound(node: number): void {
    this.#staleness.unsound(node, this.#time.now(), this.#near.stats().hits);
    this.#near.flushNode(node);
  }

  /** See `EngineListener.offersLeases`. */
  offersLeases(isOffered: boolean, node: number): void {
    if (isOffered) this.#leasing?.set(node, false);
    else this.#leasing?.delete(node);
  }

  /** See `EngineListener.sound`. */
  sound(node: number, sinceMs: number, leasedUntilMs?: number): void {
    const isLeased = leasedUntilMs !== undefined;
    if (isLeased) this.#leasing?.set(node, true);
    this.#near.lease(node, leasedUntilMs);
    this.#staleness.sound(node, sinceMs, this.#time.now(), this.#near.stats().hits, isLeased);
  }

  /** The hottest first. */
  hotKeys(): readonly HotKey[] {
    return this.isUsed ? (this.#hot?.keys.all() ?? []) : [];
  }

  /** See `HotKeys.takeNearReads`. */
  takeReads(most: number, isWanted: (key: string) => boolean): readonly [key: string, reads: number][] {
    return this.#hot?.keys.takeNearReads(most, isWanted) ?? [];
  }

  close(): void {
    this.#hot?.close();
  }

  stats(): NearStats & StalenessStats {
    const stats = this.#near.stats();
    return { ...stats, ...this.#staleness.stats(this.#time.now(), stats.hits) };
  }

  #isExact(node: number): boolean {
    return this.#leasing === undefined || this.#leasing.get(node) === true;
  }

  #getHot({ keys }: HotKeyTracker, key: string, canLoad: boolean): Promise<unknown> | undefined {
    const counted = keys.find(key);
    if (counted === undefined) return undefined;
    const nowMs = this.#clock.exact();
    if (this.#clock.heldUpMs >= MOST_EVENT_MS) return undefined;
    const handle = this.#near.get(key, nowMs, canLoad);
    if (handle !== undefined) counted.nearReads++;
    return this.#copied(handle);
  }

  /** `data`: only if the cache decodes values itself. */
  #copyable(value: object, data: NearValue['data']): SharedValue | undefined {
    if (data !== undefined) return inStoredForm(data);
    const copier = JsonCloner.of(value);
    // Many small objects take several times the memory of their JSON.
    if (copier !== undefined && copier.bytes <= MOST_COPIER_BYTES)
      return { handle: copier, valueBytes: HANDLE_BYTES + copier.bytes };
    try {
      return inStoredForm(this.#serializer.encode(value));
    } catch {
      // JSON.stringify takes no values with thousands of levels, which other programs may have stored.
      return undefined;
    }
  }

  #copied(handle: Handle | undefined): Promise<unknown> | undefined {
    if (handle === undefined || handle instanceof Promise) return handle;
    if (handle instanceof JsonCloner) return Promise.resolve(handle.copy());
    return Promise.resolve(decodeOrText(this.#serializer, ownData(handle.data)));
  }
}

function inStoredForm(data: string | Uint8Array): SharedValue {
  return { handle: { data }, valueBytes: HANDLE_BYTES + 2 * data.length };
}

function isObject(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function';
}
