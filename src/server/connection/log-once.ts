/** Logs a refused client once per address and reason, since misconfigured clients retry forever. */
import type { Log } from '../config/options.js';
import { LogLimit } from '../log-limit.js';

/** Further refusals are logged at the level `debug`. */
const MAX_WARNINGS = 1_000;

export class OnceLog {
  readonly #log: Log;
  readonly #logLimit = new LogLimit({ maxLines: MAX_WARNINGS });

  constructor(log: Log) {
    this.#log = log;
  }

  refused(address: string | undefined, reason: string): void {
    const message = `Disconnected a client at ${address ?? 'an unknown address'} because ${reason}.`;
    const isNew = this.#logLimit.passes('refused', 0, message);
    this.#log[isNew ? 'warn' : 'debug'](message);
  }
}
