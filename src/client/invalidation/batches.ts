/**
 * Runs `setMany` and `deleteMany`. A large batch is sent in windows, each after the answers to the one before, so that
 * it neither fills the connection nor delays other calls. Large batches take turns.
 *
 * A batch counts as made when it was called. So if a later call concerns a key that the batch has not reached yet, the
 * write of that key is sent ahead of its window.
 */
import { keyOf } from '../key-names.js';
import { KeysFailed } from '../keys-failed.js';

/** The most that a batch has in flight. A window ends after the key that reaches one of the limits. */
export interface BatchWindow {
  readonly keys: number;
  readonly bytes: number;
}

export interface StartedWrite {
  /** Truthy results are counted. */
  readonly done: Promise<unknown>;
  readonly bytes: number;
}

export interface BatchRequest<V> {
  /** The prefix of the keys, including that of the cache. */
  readonly prefix: string;
  /** The tags that the values get. */
  readonly tags: readonly string[];
  /** By key. The batch removes each entry when it starts its write. */
  readonly unsent: Map<string, V>;
  start(key: string, value: V): StartedWrite;
}

export class Batches {
  readonly window: BatchWindow;
  /** The batches with unsent keys, oldest first. */
  readonly #open = new Map<Batch<unknown>, Promise<unknown>>();
  readonly #forget: (prefix: string, keys: Iterable<string>) => void;

  /** `forget` drops what this process keeps of keys that are about to change. */
  constructor(window: BatchWindow, forget: (prefix: string, keys: Iterable<string>) => void) {
    this.window = window;
    this.#forget = forget;
  }

  /** Resolves to the number of truthy results. If some keys fail, it rejects with KeysFailed after all have ended. */
  run<V>(request: BatchRequest<V>): Promise<number> {
    const batch = new Batch(request);
    const { prefix, unsent } = request;
    if (this.#open.size === 0 || unsent.size <= this.window.keys) {
      for (const key of this.#open.size === 0 ? [] : unsent.keys()) this.#sendAhead(prefix + key);
      batch.sendWindow(this.window);
    }
    if (unsent.size === 0) return batch.result();
    this.#forget(prefix, unsent.keys());
    const done = this.#finish(batch, [...this.#open.values()].at(-1));
    this.#open.set(batch, done);
    return done;
  }

  /** Call it before any other call about the key. */
  sendAhead(name: string): void {
    if (this.#open.size > 0) this.#sendAhead(keyOf({ prefix: '' }, name));
  }

  /** Whether a batch has yet to write the key. Only for names that are not escaped. */
  has(name: string): boolean {
    if (this.#open.size === 0) return false;
    return [...this.#open.keys()].some((batch) => batch.unsentKey(name) !== undefined);
  }

  /** The batches that have not sent all of their keys, and that match. */
  unfinished(matches: (request: BatchRequest<unknown>) => boolean = () => true): Promise<unknown>[] {
    return [...this.#open].flatMap(([{ request }, done]) => (matches(request) ? done : []));
  }

  #sendAhead(unescapedName: string): void {
    for (const batch of this.#open.keys()) {
      const key = batch.unsentKey(unescapedName);
      if (key !== undefined) batch.send(key);
    }
  }

  async #finish(batch: Batch<unknown>, earlier: Promise<unknown> | undefined): Promise<number> {
    await Promise.allSettled([earlier]);
    while (batch.request.unsent.size > 0) {
      await batch.answered();
      batch.sendWindow(this.window);
    }
    this.#open.delete(batch);
    return batch.result();
  }
}

class Batch<V> {
  readonly request: BatchRequest<V>;
  /** One iterator for all windows: a new one would have to skip all deleted entries of the Map again. */
  readonly #keys: Iterator<string>;
  readonly #errors = new Map<string, unknown>();
  #inFlight: Promise<void>[] = [];
  #count = 0;

  constructor(request: BatchRequest<V>) {
    this.request = request;
    this.#keys = request.unsent.keys();
  }

  unsentKey(unescapedName: string): string | undefined {
    const { prefix, unsent } = this.request;
    const key = unescapedName.slice(prefix.length);
    return unescapedName.startsWith(prefix) && unsent.has(key) ? key : undefined;
  }

  sendWindow(window: BatchWindow): void {
    for (let keys = 0, bytes = 0; keys < window.keys && bytes < window.bytes; keys++) {
      const next = this.#keys.next();
      if (next.done) return;
      bytes += this.send(next.value);
    }
  }

  /** Returns the size of the write in bytes. */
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
