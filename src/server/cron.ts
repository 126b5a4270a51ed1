/**
 * Runs the periodic work of a node in ten ticks per second. Each tick ends with a short slice of upkeep, which removes
 * expired entries and reclaims memory. While upkeep is left, further slices follow between the ticks. They take about 20 %
 * of a core (Redis allows 25 %).
 */

import type { Store } from '../store/index.js';
import type { Clock } from './config/options.js';
import type { OpenCollections } from './keyspace/open-collections.js';
import type { TrackingTable } from './keyspace/tracking-table.js';
import type { MemoryReturn } from './memory-return.js';
import type { Latency } from './observe/latency.js';
import type { Stats } from './observe/stats.js';

export const TICK_MS = 100;
/** The pause between two slices. Timers cannot be shorter. */
const GAP_MS = 1;
/**
 * A slice takes this share of the pause before it. A busy event loop makes the pauses longer, and with slices of a fixed
 * length, keys would then expire faster than they are removed.
 */
const SLICE_PER_GAP = 1 / 4;
/** A request that arrives during a slice has to wait for its end. */
const MIN_SLICE_MS = SLICE_PER_GAP * GAP_MS;
const MAX_SLICE_MS = 2;
/** Ticks between two searches for idle clients. */
const IDLE_CHECK_TICKS = 5;

export interface CronNode {
  readonly clock: Clock;
  readonly store: Store;
  readonly stats: Stats;
  readonly latency: Latency;
  readonly limits: { closeIdle(): void };
  readonly tracking: { readonly table: Pick<TrackingTable, 'evictSurplus'> };
  readonly collections: Pick<OpenCollections, 'release'>;
  readonly memoryReturn: MemoryReturn;
  readonly gate: { readonly member: { onNodeTick(): void } } | undefined;
  tickMs: number;
  beginEvent(session: undefined): void;
  endEvent(): void;
  /** Ends pauses and blocked commands whose time is over. */
  endWaits(nowMs: number): void;
  everyTick(nowMs: number): void;
}

export class Cron {
  readonly #node: CronNode;
  #timer: NodeJS.Timeout | undefined;
  #backlogTimer: NodeJS.Timeout | undefined;
  #wakeTimer: NodeJS.Timeout | undefined;
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #ticks = 0;
  #sliceEndMs = 0;
  readonly #hasTime = (): boolean => this.#node.clock.monotonicMs() < this.#sliceEndMs;

  constructor(node: CronNode) {
    this.#node = node;
  }

  start(): void {
    this.#timer = setInterval(() => this.tick(), TICK_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    clearTimeout(this.#backlogTimer);
    clearTimeout(this.#wakeTimer);
    this.#backlogTimer = undefined;
  }

  /** Ends a pause or blocked command exactly, not only at the next tick. */
  wakeAt(timeMs: number): void {
    if (timeMs >= this.#wakeAtMs) return;
    const delayMs = timeMs - this.#node.clock.monotonicMs();
    // The tick is exact enough. Node.js timers are limited to 24 days.
    if (delayMs > 10 * TICK_MS) return;
    clearTimeout(this.#wakeTimer);
    this.#wakeAtMs = timeMs;
    this.#wakeTimer = setTimeout(() => this.#wake(), Math.max(1, Math.ceil(delayMs)));
  }

  tick(): void {
    const node = this.#node;
    const nowMs = node.clock.monotonicMs();
    const lateMs = nowMs - node.tickMs - TICK_MS;
    if (this.#ticks > 0 && lateMs > 0) node.latency.add('event-loop', lateMs);
    node.tickMs = nowMs;
    this.#ticks++;
    node.gate?.member.onNodeTick();
    node.beginEvent(undefined);
    node.endWaits(nowMs);
    node.everyTick(nowMs);
    node.collections.release();
    node.memoryReturn.tick(nowMs);
    if (this.#ticks % IDLE_CHECK_TICKS === 0) node.limits.closeIdle();
    this.#upkeep(MIN_SLICE_MS);
    node.endEvent();
  }

  #wake(): void {
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    const node = this.#node;
    node.beginEvent(undefined);
    node.endWaits(node.clock.monotonicMs());
    node.endEvent();
  }

  #upkeep(sliceMs: number): void {
    const { store, stats, clock, latency, tracking, memoryReturn } = this.#node;
    const startMs = clock.monotonicMs();
    this.#sliceEndMs = startMs + sliceMs;
    store.expireSome(this.#hasTime);
    const expireMs = clock.monotonicMs() - startMs;
    stats.expireCycleMs += expireMs;
    latency.add('expire-cycle', expireMs);
    let isLeft = !this.#hasTime();
    if (isLeft) stats.expireBudgetReached++;
    while (
      store.reclaim() ||
      tracking.table.evictSurplus() ||
      memoryReturn.step() ||
      store.prefixes?.refreshSome()
    ) {
      if (this.#hasTime()) continue;
      isLeft = true;
      break;
    }
    if (isLeft && this.#timer !== undefined) this.#continueSoon();
  }

  #continueSoon(): void {
    if (this.#backlogTimer !== undefined) return;
    const node = this.#node;
    const pausedAtMs = node.clock.monotonicMs();
    this.#backlogTimer = setTimeout(() => {
      this.#backlogTimer = undefined;
      const earnedMs = SLICE_PER_GAP * (node.clock.monotonicMs() - pausedAtMs);
      node.beginEvent(undefined);
      this.#upkeep(Math.min(MAX_SLICE_MS, Math.max(MIN_SLICE_MS, earnedMs)));
      node.endEvent();
    }, GAP_MS);
  }
}
