/**
 * Makes a write wait until every process will read it, which is when a mark from after its commit has been confirmed.
 *
 *   prompt ──a write has waited for MAX_WAIT_MS──> slow ──a later mark has come back within that time──> prompt
 *
 * While the cache is slow, writes neither wait nor send marks. A write that has been answered before its confirmation sends the
 * reads of all caching pools of this process to the database, so the process always reads its own writes.
 */

import { within } from '../../engines/index.js';
import type { Follower } from '../follower/follower.js';
import { runOutside } from '../pools/query-contexts.js';
import type { Write } from './effects.pure.js';

/** The reader is a process of the application, so this must outlast the ordinary pauses of its event loop. */
const MAX_WAIT_MS = 500;

export class WriteWaits {
  /** See `CachedQueryStats`. */
  unconfirmedWrites = 0;
  readonly #follower: Follower;
  /** The number of answered writes whose marks are in flight. */
  #unconfirmed = 0;
  /** The time of the latest answered write that has no mark of its own, for each kind. Later marks cover it. */
  readonly #unmarkedMs = { rows: Number.NEGATIVE_INFINITY, schema: Number.NEGATIVE_INFINITY };
  /** When a write has last waited in vain. It is undefined while the cache is prompt. */
  #slowMs: number | undefined;

  constructor(follower: Follower) {
    this.#follower = follower;
  }

  /** Returns true if the cache may lack a write that this process has answered. */
  isBehind(): boolean {
    const { confirmedMs, coveredMs } = this.#follower.lastConfirmed;
    return (
      this.#unconfirmed > 0 || confirmedMs <= this.#unmarkedMs.rows || coveredMs <= this.#unmarkedMs.schema
    );
  }

  /** Call this after a commit. The result never rejects, and is undefined if the write should not wait. */
  wait(write: Write): Promise<void> | undefined {
    return runOutside(() => {
      const confirmed = this.#mark(write);
      if (confirmed === undefined) this.unconfirmedWrites++;
      return confirmed && this.#waitFor(confirmed);
    });
  }

  /** Call this if the application finds out about a commit in a way that cannot be delayed, such as an error or a notification. */
  skip(write: Write): void {
    runOutside(() => this.#bypassUntil(this.#mark(write)));
  }

  /** Tests override this, so that a busy machine does not change their outcome. */
  maxWaitMs(): number {
    return MAX_WAIT_MS;
  }

  /** This is public so that a mutant can override it. */
  isSlow(): boolean {
    const { lastConfirmed, lagMs, maxLagMs } = this.#follower;
    const { confirmedMs, roundTripMs } = lastConfirmed;
    if (this.#slowMs !== undefined && confirmedMs >= this.#slowMs && roundTripMs <= this.maxWaitMs())
      this.#slowMs = undefined;
    return this.#slowMs !== undefined || lagMs >= maxLagMs;
  }

  /** Resolves to false if the mark has failed, and returns undefined if none is sent. */
  #mark(write: Write): Promise<boolean> | undefined {
    const commitMs = this.#follower.around.now();
    const onNoMark = (): boolean => {
      this.#unmarkedMs[write] = Math.max(this.#unmarkedMs[write], commitMs);
      return false;
    };
    if (this.isSlow()) return void onNoMark();
    return this.#catchUp(write).then(() => true, onNoMark);
  }

  async #catchUp(write: Write): Promise<void> {
    await this.#follower.caughtUp({ isForRows: write === 'rows', keepsAlive: false });
    // The next reads should not be judged by the catalog from before a migration.
    if (write === 'schema') void this.#follower.catalog.current();
  }

  async #waitFor(confirmed: Promise<boolean>): Promise<void> {
    const { time, now } = this.#follower.around;
    const isConfirmed = await within(time, this.maxWaitMs(), confirmed);
    if (isConfirmed !== true) this.unconfirmedWrites++;
    if (isConfirmed !== undefined) return;
    const wasSlow = this.#slowMs !== undefined;
    this.#slowMs = now();
    this.#bypassUntil(confirmed);
    // After a single delay, writes should not have to do without their waits until the next heartbeat.
    if (!wasSlow) confirmed.then(() => this.#catchUp('rows')).catch(() => {});
  }

  #bypassUntil(confirmed: Promise<unknown> | undefined): void {
    if (confirmed === undefined) return;
    this.#unconfirmed++;
    void confirmed.then(() => this.#unconfirmed--);
  }
}
