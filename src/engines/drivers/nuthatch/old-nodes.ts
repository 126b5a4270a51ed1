import type { Connection } from '../../connection/connection.js';
import type { TimeSource } from '../../time/time-source.js';

/** After this time, the driver tries a feature again, in case a proxy has kept the connection open during an upgrade. */
const OLD_NODE_MS = 10_000;

/** Remembers that a node does not know a command or an option. After a reconnect, the node may have been upgraded. */
export class NodeFeature {
  readonly #connection: Connection;
  readonly #time: TimeSource;
  #untilMs = Number.NEGATIVE_INFINITY;
  #server: Connection['server'];

  constructor(connection: Connection, time: TimeSource) {
    this.#connection = connection;
    this.#time = time;
  }

  get isMissing(): boolean {
    return this.#server === this.#connection.server && this.#time.now() < this.#untilMs;
  }

  markMissing(): void {
    this.#server = this.#connection.server;
    this.#untilMs = this.#time.now() + OLD_NODE_MS;
  }
}
