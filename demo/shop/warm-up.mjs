/**
 * Decides when a new shop has warmed up: its cache is filled and its code is compiled, so it handles its load.
 *
 *   started ──kept up for KEPT_UP_MS, or MAX_MS are over──> warm, for good
 */
const KEPT_UP_MS = 3_000;
/** After this time a shop that skips requests is too slow for its load, which should be visible. */
const MAX_MS = 60_000;

export class WarmUp {
  #startMs;
  #lateMs;
  #isOver = false;

  /** @param {number} nowMs */
  constructor(nowMs) {
    this.#startMs = nowMs;
    this.#lateMs = nowMs;
  }

  /** A request was skipped, since the shop was busy. @param {number} nowMs */
  late(nowMs) {
    this.#lateMs = nowMs;
  }

  /** @param {number} nowMs */
  isOver(nowMs) {
    this.#isOver ||= nowMs - this.#lateMs >= KEPT_UP_MS || nowMs - this.#startMs >= MAX_MS;
    return this.#isOver;
  }
}
