/** Logs a refused client once per address and reason, since misconfigured clients retry forever. */
import type { Log } from '../config/options.js';

/** Further ones are logged with level `debug`. */
const MAX_TOLD = 1_000;

export class OnceLog {
  readonly #log: Log;
  readonly #told = new Set<string>();

  constructor(log: Log) {
    this.#log = log;
  }

  refused(address: string | undefined, reason: string): void {
    const message = `Disconnected a client at ${address ?? 'an unknown address'} because ${reason}.`;
    const isNew = !this.#told.has(message) && this.#told.size < MAX_TOLD;
    if (isNew) this.#told.add(message);
    this.#log[isNew ? 'warn' : 'debug'](message);
  }
}
