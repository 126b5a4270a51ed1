/**
 * Runs `getMany`, `setMany` and `deleteMany`. A large batch is split into groups of keys, called windows. The next
 * window is sent only after all replies to the previous window have arrived. This way, a batch neither overloads the
 * connection nor delays other calls.
 *
 * A batch must still take effect before any call that is made after it. So if a later call uses a key that the batch
 * has not sent yet, that key is sent immediately, ahead of its window.
 */
import { keyOf } from '../keys/key-names.js';
import { KeysFailed } from './keys-failed.js';

/**
 * The maximum number of keys and bytes that a batch may have in flight. Keys are added to a window until it reaches
 * either limit.
 */
export interface BatchWindow {
  readonly keys: number;
  readonly bytes: number;
}

export interface StartedCall {
  /** The result for the key. The batch counts how many of these results are truthy. */
  readonly done: Promise<unknown>;
  readonly bytes: number;
}

export interface BatchRequest<V> {
  /** The full prefix of the keys, including the `prefix` option of the cache. */
  readonly prefix: string;
  /** The tags with which the batch stores its values. */
  readonly tags: readonly string[];
  /**
   * The keys that have not been sent yet, with their data. The batch removes a key from this map when it passes the key
   * to `start`.
   */
  readonly unsent: Map<string, V>;
  start(key: string, value: V): StartedCall;
}

export class BatchWindows {
  readonly window: BatchWindow;
  /** The batches that have unsent keys, with the oldest first. */
  readonly #open = new Map<Batch<unknown>, Promise<unknown>>();
  /** True while a batch is sending a key. During that time, `sendAhead` must not let later batches overtake it. */
  #isStarting = false;

  constructor(window: BatchWindow) {
    this.window = window;
  }

  /**
   * Resolves to the number of truthy results. If any key fails, the promise rejects with KeysFailed after all keys have
   * finished.
   */
  run<V>(request: BatchRequest<V>): Promise<number> {
    const batch = new Batch(request);
    this.#sendWindow(batch);
    if (request.unsent.size === 0) return batch.result();
    const done = this.#finish(batch);
    this.#open.set(batch, done);
    return done;
  }

  /** Makes every batch that has not yet sent this key send it immediately. */
  sendAhead(name: string): void {
    if (this.#open.size > 0 && !this.#isStarting) this.#sendAhead(keyOf({ prefix: '' }, name));
  }

  /** Returns true if a batch has yet to send this key. `name` must be the unescaped name (see key-names.ts). */
  has(name: string): boolean {
    if (this.#open.size === 0) return false;
    return [...this.#open.keys()].some((batch) => batch.unsentKey(name) !== undefined);
  }

  /** Returns a promise for each batch that satisfies `matches` and still has unsent keys. */
  unfinished(matches: (request: BatchRequest<unknown>) => boolean = () => true): Promise<unknown>[] {
    return [...this.#open].flatMap(([{ request }, done]) => (matches(request) ? done : []));
  }

  /**
   * Makes the unfinished batches send this key now. If `before` is given, only batches that are older than `before` do
   * so.
   */
  #sendAhead(unescapedName: string, before?: Batch<unknown>): void {
    for (const batch of this.#open.keys()) {
      if (batch === before) return;
      const key = batch.unsentKey(unescapedName);
      if (key !== undefined) this.#send(batch, key);
    }
  }

  #sendWindow(batch: Batch<unknown>): void {
    for (let keys = 0, bytes = 0; keys < this.window.keys && bytes < this.window.bytes; keys++) {
      const next = batch.keys.next();
      if (next.done) return;
      if (this.#open.size > 0) this.#sendAhead(batch.request.prefix + String(next.value), batch);
      bytes += this.#send(batch, next.value);
    }
  }

  #send(batch: Batch<unknown>, key: string): number {
    this.#isStarting = true;
    try {
      return batch.send(key);
    } finally {
      this.#isStarting = false;
    }
  }

  async #finish(batch: Batch<unknown>): Promise<number> {
    while (batch.request.unsent.size > 0) {
      await batch.answered();
      this.#sendWindow(batch);
    }
    this.#open.delete(batch);
    return batch.result();
  }
}

class Batch<V> {
  readonly request: BatchRequest<V>;
  /** All windows share one iterator, because a new iterator would have to skip the Map's deleted entries again. */
  readonly keys: Iterator<string>;
  readonly #errors = new Map<string, unknown>();
  #inFlight: Promise<void>[] = [];
  #count = 0;

  constructor(request: BatchRequest<V>) {
    this.request = request;
    this.keys = request.unsent.keys();
  }

  unsentKey(unescapedName: string): string | undefined {
    const { prefix, unsent } = this.request;
    const key = unescapedName.slice(prefix.length);
    return unescapedName.startsWith(prefix) && unsent.has(key) ? key : undefined;
  }

  /** Starts the call for a key, and returns its size in bytes. */
  send(key: string): number {
    const { unsent, start } = this.request;
    const value = unsent.get(key) as V;
    unsent.delete(key);
    const { done, bytes } = start(key, value);
    this.#inFlight.push(done.then(this.#onSuccess, (error) => void this.#errors.set(key, error)));
    return bytes;
  }

  async answered(): Promise<void> {
    const inFlight = this.#inFlight;
    this.#inFlight = [];
    await Promise.all(inFlight);
  }

  async result(): Promise<number> {
    await this.answered();
    if (this.#errors.size > 0) throw new KeysFailed(this.#errors);
    return this.#count;
  }

  readonly #onSuccess = (result: unknown): void => {
    if (result) this.#count++;
  };
}
