/**
 * Decides which values the near cache keeps, and which proofs it accepts for them. Apart from the options, only this file knows the
 * kinds of near cache:
 *
 *   kind          `near` option   It keeps                                      within                        on Redis and Valkey
 *   all           an object       every value                                   `maxBytes`                    on pushes alone
 *   hot           'hot'           the values of hot keys                        8 MB                          on pushes alone
 *   working set   the default     what admission.pure.ts selects, and on        the budget of the process     with confirmations
 *                                 Nuthatch also the values of hot keys
 *
 * The working set is dropped when it rests, or is no longer read.
 */
import { DEFAULT_READ_LEASE_MS, READ_LEASE_MS } from '../../../base/index.js';
import type { Interest, Timer, TimeSource } from '../../../engines/index.js';
import type { NearCache } from '../table/near-cache.pure.js';
import { processBudget } from '../table/process-budget.js';
import { Admission } from './admission.pure.js';
import type { HotKey } from './hot-key-detector.pure.js';
import type { HotKeyTracker } from './hot-key-events.js';

export type NearKind = 'all' | 'hot' | 'working set';

/**
 * The server sees almost no reads, so it would evict a key that is reported too rarely. Each key in use is reported once a
 * second, or less often if there are more keys than this.
 */
const REPORTED_KEYS_PER_SECOND = 2_000;
const MIN_REPORT_MS = 1_000;
const MAX_REPORT_MS = 5_000;
const TICK_MS = 1_000;
/** All memory is released after this many ticks without a read. */
const IDLE_TICKS = 60;
/** The maximum number of hot keys in one report. */
const MAX_REPORTED_HOT_KEYS = 16;

export interface KeepPolicyOptions {
  readonly kind: NearKind;
  readonly table: NearCache<object>;
  readonly createHotKeys: () => HotKeyTracker;
  readonly deadlineMs: number;
  readonly time: TimeSource;
}

export class KeepPolicy {
  readonly interest: Interest;
  /**
   * Reading the clock takes as long as the rest of a hit on a shared value. A near cache for all values therefore reads it once
   * per 64 hits, and at least once per event-loop callback.
   */
  readonly readsClockForEachHit: boolean;
  readonly #table: NearCache<object>;
  readonly #time: TimeSource;
  readonly #hot: HotKeyTracker | undefined;
  /** It exists only for the working set. */
  #admission: Admission | undefined;
  /** A confirmed hit saves a server little, so the working set looks for hot keys only where it can have read leases. */
  #countsHotKeys: boolean;
  #hasKept = false;
  #timer: Timer | undefined;
  #readsAtTick = 0;
  #idleTicks = 0;
  #isClosed = false;

  constructor({ kind, table, createHotKeys, deadlineMs, time }: KeepPolicyOptions) {
    const isDefault = kind === 'working set';
    this.interest = {
      trustsPushes: !isDefault,
      leaseMs: isDefault ? DEFAULT_READ_LEASE_MS : READ_LEASE_MS,
      deadlineMs,
      wants: (key, offersLeases) => this.#wants(key, offersLeases),
      insistsOn: (key) => this.#insistsOn(key),
    };
    this.readsClockForEachHit = kind !== 'all';
    this.#table = table;
    this.#time = time;
    this.#hot = kind === 'all' ? undefined : createHotKeys();
    this.#admission = isDefault ? new Admission() : undefined;
    this.#countsHotKeys = kind === 'hot';
    if (isDefault) table.reportMs = MIN_REPORT_MS;
  }

  /** False as long as no server has been able to give the working set a value. */
  get isUsed(): boolean {
    return this.#admission === undefined || this.#countsHotKeys || this.#hasKept;
  }

  /** Counts a read before it is sent to a server. Returns false if its value will certainly not be kept. */
  countRead(key: string): boolean {
    if (this.#hot === undefined) return true;
    return (this.#countsHotKeys && this.#hot.readRemote(key)) || this.#admission?.state === 'keeping';
  }

  /** Call this for every value that a server has returned or accepted. Returns true if it should be kept. */
  sawValue(key: string, valueBytes: number, isConfirmable: boolean): boolean {
    const isHot = this.#hot?.keys.belongsInNearCache(key, valueBytes) ?? true;
    this.#admission?.sawValue(key, isConfirmable);
    return !this.#isClosed && (isConfirmable || (isHot && this.interest.trustsPushes));
  }

  /** Returns true if a loaded value should be kept although its key was not tracked on request. */
  get keepsEveryFill(): boolean {
    return this.#hot === undefined;
  }

  /** Records that a value is too large, or cannot be cloned. */
  refused(key: string): void {
    this.#hot?.keys.refuse(key);
  }

  entered(nowMs: number): void {
    if (this.#admission === undefined) return;
    this.#hasKept = true;
    this.#admission.countEntered();
    processBudget.grew(this.#table, nowMs);
  }

  /**
   * Counts a hit, and returns true if it has been counted for a hot key.
   *
   * @param hits The number of hits on this value, including this one.
   */
  countHit(key: string, hits: number): boolean {
    this.#admission?.countHit(key, hits);
    return this.#countsHotKeys && (this.#hot as HotKeyTracker).readNear(key);
  }

  /** Records an invalidation that has dropped at least one value. */
  invalidated(name: string): void {
    this.#admission?.countInvalidation();
    this.#hot?.keys.changed(name);
  }

  isHot(key: string): boolean {
    return this.#hot?.keys.has(key) === true;
  }

  /** Returns the hot keys, with the hottest first. */
  hotKeys(): readonly HotKey[] {
    const hot = this.#hot;
    return hot?.keys.all().filter(({ key }) => !hot.records.has(key)) ?? [];
  }

  /** See `Usage.hotKeys`. The library's own records are left out. */
  takeHotHits(isOfNode: (key: string) => boolean): readonly [key: string, hits: number][] {
    const hot = this.#hot;
    return (
      hot?.keys.takeNearReads(MAX_REPORTED_HOT_KEYS, (key) => !hot.records.has(key) && isOfNode(key)) ?? []
    );
  }

  get maxBytes(): number {
    return this.#admission === undefined ? this.#table.maxBytes : processBudget.limitOf(this.#table);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#hot?.close();
    processBudget.leave(this.#table);
  }

  #wants(key: string, offersLeases: boolean): boolean {
    const admission = this.#admission;
    if (this.#isClosed) return false;
    if (admission === undefined) return this.#insistsOn(key);
    this.#countsHotKeys ||= offersLeases;
    this.#timer ??= this.#time.later(this.#tick, TICK_MS, false);
    return (
      (admission.wants(key, offersLeases && processBudget.hasRoom) && processBudget.admits()) ||
      this.#insistsOn(key)
    );
  }

  #insistsOn(key: string): boolean {
    return this.#hot?.keys.belongsInNearCache(key) ?? true;
  }

  readonly #tick = (): void => {
    const admission = this.#admission as Admission;
    const table = this.#table;
    const wasKeeping = admission.state === 'keeping';
    this.#idleTicks = admission.reads === this.#readsAtTick ? this.#idleTicks + 1 : 0;
    admission.tick(table.size);
    const isIdle = this.#idleTicks >= IDLE_TICKS;
    if (isIdle) this.#admission = new Admission();
    this.#readsAtTick = isIdle ? 0 : admission.reads;
    this.#timer = isIdle ? undefined : this.#time.later(this.#tick, TICK_MS, false);
    if (isIdle || (wasKeeping && admission.state !== 'keeping')) {
      table.clear();
      processBudget.leave(table);
    }
    const reportMs = (1_000 * table.size) / REPORTED_KEYS_PER_SECOND;
    table.reportMs = Math.min(Math.max(reportMs, MIN_REPORT_MS), MAX_REPORT_MS);
  };
}
