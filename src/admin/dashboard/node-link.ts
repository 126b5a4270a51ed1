/** A lasting connection to a node. Commands are pipelined, and the loss of the connection is noticed even when idle. */
import type { Reply } from '../../resp/index.js';
import type { NodeConnection } from '../connection/node-connection.js';
import type { ConnectionError, NodeError } from '../connection/node-errors.js';

/** A node counts as not answering if a reply takes longer than this. */
const REPLY_MS = 2000;

interface Waiter {
  readonly sentMs: number;
  readonly timer: NodeJS.Timeout;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: NodeError) => void;
}

export class NodeLink {
  readonly #connection: NodeConnection;
  readonly #onLoss: (error: NodeError) => void;
  readonly #waiters: Waiter[] = [];
  #failure: NodeError | undefined;

  /** `onLoss` is called once, before the commands in flight are rejected. */
  constructor(connection: NodeConnection, onLoss: (error: NodeError) => void) {
    this.#connection = connection;
    this.#onLoss = onLoss;
    void this.#read();
  }

  /** The time at which the oldest command in flight was sent, in milliseconds since 1970. */
  get waitingSinceMs(): number | undefined {
    return this.#waiters[0]?.sentMs;
  }

  /** Resolves with the reply, which may be a ReplyError. Rejects if the connection is lost. */
  send(words: readonly string[]): Promise<Reply> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    this.#connection.send(words.map((word) => Buffer.from(word)));
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        if (this.#waiters.includes(waiter)) this.close(this.#connection.timeoutError(REPLY_MS));
      };
      // If this process was the one that stalled, the reply is waiting in the socket, and is read before `giveUp` runs.
      const timer = setTimeout(() => setImmediate(giveUp), REPLY_MS);
      const waiter = { sentMs: Date.now(), timer, resolve, reject };
      this.#waiters.push(waiter);
    });
  }

  close(reason: NodeError): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#connection.close();
    this.#onLoss(reason);
    for (const { timer, reject } of this.#waiters.splice(0)) {
      clearTimeout(timer);
      reject(reason);
    }
  }

  async #read(): Promise<void> {
    try {
      for (;;) {
        const reply = await this.#connection.next();
        const waiter = this.#waiters.shift();
        clearTimeout(waiter?.timer);
        waiter?.resolve(reply);
      }
    } catch (error) {
      this.close(error as ConnectionError);
    }
  }
}
