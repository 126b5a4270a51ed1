/** Starts the application processes of one comparison, gives them orders, and runs their queries. */
import { fork } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { Calls } from './calls.mjs';

export const PROCESSES = 4;
/** Further queries wait, as they would in a connection pool, so that the customers' queries still get their turn. */
const MAX_QUERIES_IN_FLIGHT = 100;
/** A step that needs the cache server is retried for this long, which is enough for a failover. */
const RETRY_FOR_MS = 15_000;
const RETRY_PAUSE_MS = 200;

/** @typedef {import('./reader-process.mjs').Order} Order */
/** @typedef {import('./reader-process.mjs').Reads} Reads */

export class Readers {
  /** The query that the loaders of each key run. @type {Map<string, () => Promise<unknown>>} */
  loaders = new Map();
  #signal;
  #processes;
  /** Each lane runs its queries one after the other. @type {Promise<unknown>[]} */
  #lanes = [];
  #queries = 0;

  /** @param {AbortSignal} signal kills the processes, and rejects all calls with its reason */
  constructor(signal) {
    signal.throwIfAborted();
    this.#signal = signal;
    this.#processes = Array.from({ length: PROCESSES }, () => {
      const child = fork(new URL('./reader-process.mjs', import.meta.url), {
        execArgv: [],
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      });
      const calls = new Calls(child, (key) => this.#query(key));
      child.on('error', (error) => calls.close(error));
      child.on('exit', () => calls.close(new Error('One of its processes has exited.')));
      signal.addEventListener('abort', () => {
        calls.close(signal.reason);
        child.kill('SIGKILL');
      });
      return calls;
    });
  }

  /** @param {readonly string[]} urls */
  async connect(urls) {
    await Promise.all(
      this.#processes.map((calls) => this.retry(() => calls.call({ kind: 'connect', urls }))),
    );
  }

  /** Gives an order to one process. @param {number} index @param {Order} order */
  one(index, order) {
    return /** @type {Calls} */ (this.#processes[index]).call(order);
  }

  /** Makes all processes read at once. @param {Extract<Order, { kind: 'read' }>} order @returns {Promise<Reads>} */
  async all(order) {
    /** @type {Reads[]} */
    const reads = await Promise.all(this.#processes.map((calls) => calls.call(order)));
    return {
      prices: reads.flatMap(({ prices }) => prices),
      wasDisturbed: reads.some(({ wasDisturbed }) => wasDisturbed),
    };
  }

  /** @template T @param {() => Promise<T>} step @returns {Promise<T>} */
  async retry(step) {
    const endMs = performance.now() + RETRY_FOR_MS;
    for (; ; await sleep(RETRY_PAUSE_MS)) {
      try {
        return await step();
      } catch (error) {
        if (this.#signal.aborted || performance.now() > endMs) throw error;
      }
    }
  }

  /** @param {string} key */
  #query(key) {
    const lane = this.#queries++ % MAX_QUERIES_IN_FLIGHT;
    const run = () => (this.#signal.aborted ? undefined : this.loaders.get(key)?.());
    const result = Promise.resolve(this.#lanes[lane]).then(run);
    this.#lanes[lane] = result.catch(() => {});
    return result;
  }
}
