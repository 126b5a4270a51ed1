/** Calls in both directions over the IPC channel between a parent process and its child. */

/** @typedef {{ id: number, request?: unknown, result?: unknown, problem?: string }} Message */

export class Calls {
  #channel;
  /** @type {Map<number, { resolve: (result: any) => void, reject: (error: Error) => void }>} */
  #waiting = new Map();
  #lastId = 0;
  /** @type {Error | undefined} */
  #closedBy;

  /**
   * @param {NodeJS.EventEmitter & { send?: (message: Message, sent: () => void) => unknown }} channel
   * @param {(request: any) => Promise<unknown>} answer handles the calls of the other side
   */
  constructor(channel, answer) {
    this.#channel = channel;
    channel.on('message', async (/** @type {Message} */ { id, request, result, problem }) => {
      if (request === undefined) {
        if (problem === undefined) this.#waiting.get(id)?.resolve(result);
        else this.#waiting.get(id)?.reject(new Error(problem));
        this.#waiting.delete(id);
        return;
      }
      try {
        this.#send({ id, result: await answer(request) });
      } catch (error) {
        this.#send({ id, problem: /** @type {Error} */ (error).message });
      }
    });
  }

  /** @param {string | object} request @returns {Promise<any>} */
  call(request) {
    return new Promise((resolve, reject) => {
      if (this.#closedBy !== undefined) return reject(this.#closedBy);
      this.#waiting.set(++this.#lastId, { resolve, reject });
      this.#send({ id: this.#lastId, request });
    });
  }

  /** Rejects the calls in flight, and all later ones. @param {Error} error */
  close(error) {
    this.#closedBy ??= error;
    for (const { reject } of this.#waiting.values()) reject(this.#closedBy);
    this.#waiting.clear();
  }

  /** The callback keeps a closed channel from causing an error event. @param {Message} message */
  #send(message) {
    this.#channel.send?.(message, () => {});
  }
}
