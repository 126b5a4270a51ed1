/** Logs the replication messages that this node cannot read, at most once a minute for each sender. */
import type { NodeId } from '../../../topology/index.js';
import type { BusError } from '../../bus/bus-error.js';
import type { Log } from '../../config/options.js';
import { LogLimit } from '../../log-limit.js';

const LOG_EVERY_MS = 60_000;

export class RefusalLog {
  readonly #log: Log;
  readonly #logLimit = new LogLimit({ periodMs: LOG_EVERY_MS });

  constructor(log: Log) {
    this.#log = log;
  }

  /** `pauseMs` is the time until this replica attaches again, or undefined if the sender is not its primary. */
  refused(from: NodeId, { message }: BusError, pauseMs: number | undefined, nowMs: number): void {
    if (!this.#logLimit.passes(from, nowMs)) return;
    const remedy = `If ${from} runs a newer version of Nuthatch, upgrade this node.`;
    if (pauseMs === undefined) {
      this.#log.warn(`Ignoring an invalid replication message from ${from}: ${message}. ${remedy}`);
      return;
    }
    this.#log.error(
      `This replica has stopped replicating because it cannot read the data of its primary ${from}: ${message}. ` +
        `It is out of sync, and will try again in ${Math.ceil(pauseMs / 1000)} s. ${remedy}`,
    );
  }
}
