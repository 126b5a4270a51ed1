/**
 * The work of the reader. It streams the log, and handles one batch of commits at a time:
 *
 *   wait until queries see the commits ──> check the catalog ──> delete the tags ──> confirm the position and the marks
 *
 * A step that fails is retried until the election ends this reader. Meanwhile, the next batch grows, within the limits of
 * changes.pure.ts.
 */
import { pause } from '../../engines/index.js';
import { UNFOLLOWED } from '../catalog/tags.pure.js';
import type { Session } from '../database/database-port.js';
import type { FollowerServices } from '../services/follower-services.js';
import { invalidate } from '../services/resets.js';
import { Alarm } from '../services/timed-waits.js';
import type { AddressWatch } from '../trust/address-watch.js';
import { TRACKING_SUFFIX } from '../trust/trust.pure.js';
import type { CatalogKeeper } from './catalog-keeper.js';
import { type Batch, LogBuffer, type LogMessage } from './log-buffer.pure.js';
import type { Waits } from './visibility-waits.js';

const CATALOG_INTERVAL_MS = 500;
/** Under load, commits are collected for this long, because most of the cost of a batch does not depend on its size. */
const BATCH_INTERVAL_MS = 4;
const REPORT_INTERVAL_MS = 500;
const RETRY_MS = 250;

export class LogReader {
  /** True if the last attempt to handle a batch has failed. */
  isFailing = false;
  /** When a mark of another process was last confirmed. */
  lastPeerMs = Number.NEGATIVE_INFINITY;
  readonly #services: FollowerServices;
  readonly #session: Session;
  readonly #slot: string;
  readonly #keeper: CatalogKeeper;
  readonly #waits: Waits;
  readonly #addresses: AddressWatch;
  readonly #buffer: LogBuffer;
  readonly #alarm: Alarm;
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(
    services: FollowerServices,
    session: Session,
    slot: string,
    keeper: CatalogKeeper,
    waits: Waits,
    addresses: AddressWatch,
  ) {
    this.#services = services;
    this.#session = session;
    this.#slot = slot;
    this.#keeper = keeper;
    this.#waits = waits;
    this.#addresses = addresses;
    this.#buffer = new LogBuffer(slot);
    this.#alarm = new Alarm(services.time);
  }

  /** Rejects when the session has ended. */
  async run(): Promise<never> {
    // Rows that arrive before the catalog is known would reset their tables.
    await this.#retry(() => this.#checkCatalog());
    void this.#keepInvalidating();
    void this.#keepReporting();
    return this.#session.stream(this.#slot, (message) => this.#receive(message));
  }

  get #hasEnded(): boolean {
    return this.#waits.isAborted || this.#services.keys.isClosed;
  }

  #receive(message: LogMessage): void {
    this.#buffer.receive(message, this.#keeper.catalog);
    if (message.kind === 'row') this.#services.counts.changedRows++;
    else if (message.kind === 'commit') this.#alarm.ring();
    else if (message.kind === 'keepalive' && message.wantsReply) this.#session.report(this.#buffer.reply());
  }

  async #keepReporting(): Promise<void> {
    while (!this.#waits.isAborted) {
      await pause(this.#services.time, REPORT_INTERVAL_MS, false);
      this.#session.report(this.#buffer.positions());
    }
  }

  async #keepInvalidating(): Promise<void> {
    const { time, now } = this.#services;
    while (!this.#hasEnded) {
      const startMs = now();
      const batch = this.#buffer.take();
      if (!(await this.#retry(() => this.#invalidate(batch)))) return;
      if (batch !== undefined) void this.#confirm(batch);
      const leftMs = startMs + BATCH_INTERVAL_MS - now();
      if (batch !== undefined && leftMs >= 1) await pause(time, leftMs, false);
      if (!this.#buffer.hasBatch)
        await this.#alarm.sleep(Math.max(1, this.#checkedMs + CATALOG_INTERVAL_MS - now()));
    }
  }

  async #invalidate(batch: Batch | undefined): Promise<void> {
    const { now } = this.#services;
    if (batch !== undefined) {
      await this.#waits.untilVisible(batch.xids);
      await this.#waits.untilReplayed(batch.lsn);
    }
    if (batch?.mayChangeCatalog || now() - this.#checkedMs >= CATALOG_INTERVAL_MS) await this.#checkCatalog();
    // A mark stands for every commit before it, including the schema changes that leave no trace in the log.
    else if (batch !== undefined && batch.marks.size > 0) await this.#keeper.checkIfAltered();
    if (batch === undefined) return;
    const processes = [...batch.marks.keys()];
    if (processes.length > 0)
      await this.#keeper.checkDefinitions(processes.some((id) => id.endsWith(TRACKING_SUFFIX)));
    this.#keeper.noteChanged(batch.changes.tables());
    const { tags, resets } = batch.changes.toTags(this.#keeper.catalog);
    await invalidate(this.#services, resets, batch.marks.size > 0 ? [...tags, UNFOLLOWED] : tags);
  }

  async #checkCatalog(): Promise<void> {
    const startMs = this.#services.now();
    await this.#keeper.check();
    this.#checkedMs = startMs;
  }

  async #confirm(batch: Batch): Promise<void> {
    const { keys, process: self, now } = this.#services;
    this.#buffer.finish(batch);
    if (batch.marks.size === 0 || !(await this.#addresses.leadsTo(this.#session.server))) return;
    for (const [process, number] of batch.marks) {
      if (!process.startsWith(self)) this.lastPeerMs = now();
      // If this fails, the cache reports it, and the process sends another mark.
      keys.confirmMark(process, number).catch(() => {});
    }
  }

  /** Resolves to false if the reader has ended. */
  async #retry(step: () => Promise<void>): Promise<boolean> {
    const { problems, time } = this.#services;
    while (!this.#hasEnded) {
      try {
        await step();
        if (this.#hasEnded) break;
        this.isFailing = false;
        problems.clear('reader');
        return true;
      } catch (error) {
        if (this.#hasEnded) break;
        this.isFailing = true;
        problems.fail('reader', error);
        await pause(time, RETRY_MS, false);
      }
    }
    return false;
  }
}
