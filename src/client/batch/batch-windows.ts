/**
 * Runs `getMany`, `setMany` and `deleteMany`. A large batch is sent in windows, each after the answers to the one before,
 * so that it neither fills the connection nor delays other calls.
 *
 * A batch counts as made when it was called. So if a later call concerns a key that the batch has not reached yet, that
 * key is sent ahead of its window.
 */
import { keyOf } from '../key-names.js';
import { KeysFailed } from './keys-failed.js';

/** The most that a batch has in flight. A window ends after the key that reaches one of the limits. */
export interface BatchWindow {
  readonly keys: number;
  readonly bytes: number;
}

export interface StartedCall {
  /** Truthy results are counted. */
  readonly done: Promise<unknown>;
  readonly bytes: number;
}

export interface BatchRequest<V> {
  /** The prefix of the keys, including that of the cache. */
  readonly prefix: string;
  /** The tags that the values get. */
  readonly tags: readonly string[];
  /** By key. The batch removes each entry when it starts its call. */
  readonly unsent: Map<string, V>;
  start(key: string, value: V): StartedCall;
}

export class BatchWindows {
  readonly window: BatchWindow;
  /** The batches with unsent keys, oldest first. */
  readonly #open = new Map<Batch<unknown>, Promise<unknown>>();
  /** True while a batch starts the call for a key. That call must not wait for later batches. */
  #isStarting = false;

  constructor(window: BatchWindow) {
    this.window = window;
  }

  /** Resolves to the number of truthy results. If some keys fail, it rejects with KeysFailed after all have ended. */
  run<V>(request: BatchRequest<V>): Promise<number> {
    const batch = new Batch(request);
    this.#sendWindow(batch);
    if (request.unsent.size === 0) return batch.result();
    const done = this.#finish(batch);
    this.#open.set(batch, done);
    return done;
  }

  /** Call it before any other call about the key. */
  sendAhead(name: string): void {
    if (this.#open.size > 0 && !this.#isStarting) this.#sendAhead(keyOf({ prefix: '' }, name));
  }

  /** Whether a batch has yet to send the key. Only for names that are not escaped. */
  has(name: string): boolean {
    if (this.#open.size === 0) return false;
    return [...this.#open.keys()].some((batch) => batch.unsentKey(name) !== undefined);
  }

  /** The batches that have not sent all of their keys, and that match. */
  unfinished(matches: (request: BatchRequest<unknown>) => boolean = () => true): Promise<unknown>[] {
    return [...this.#open].flatMap(([{ request }, done]) => (matches(request) ? done : []));
  }

  /** `before`: the first batch that is left out. */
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
  /** One iterator for all windows: a new one would have to skip all deleted entries of the Map again. */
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

  /** Returns the size of the call in bytes. */
  send(key: string): number {
    const { unsent, start } = this.request;
    const value = unsent.get(key) as V;
    unsent.delete(key);
    const { done, bytes } = start(key, value);
    this.#inFlight.push(done.then(this.#succeeded, (error) => void this.#errors.set(key, error)));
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

  readonly #succeeded = (result: unknown): void => {
    if (result) this.#count++;
  };
}
