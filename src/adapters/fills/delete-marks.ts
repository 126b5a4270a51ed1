/**
 * Tells whether an adapter has deleted a key between two moments, in any process. Each delete stores a random mark beside the key,
 * and each `clear` one for the whole namespace. A mark outlasts every load that it may concern, and then expires.
 *
 *   deleted:key:PART KEY     the latest delete of a key
 *   deleted:all:PART         the latest `clear`
 */
import { randomUUID } from 'node:crypto';
import type { AdapterApi } from '../../client/adapter-api.js';
import type { Cache } from '../../client/index.js';
import { MAX_LOAD_MS } from './outstanding-misses.js';

/** The marks of a key and of its namespace at one moment. */
export type Marks = readonly unknown[];

const OPTIONS = { ttl: `${2 * MAX_LOAD_MS}ms`, jitter: 0, allowPending: true } as const;

export class DeleteMarks {
  readonly #api: AdapterApi;
  readonly #marks: Cache;
  readonly #part: string;

  /** @param part The prefix of the adapter's keys in the cache of `api`. The marks are outside it, so that `clear` spares them. */
  constructor(api: AdapterApi, part: string) {
    this.#api = api;
    this.#marks = api.partForRecords('deleted:');
    this.#part = part;
  }

  /** Call this just before the delete. Without keys, it marks the namespace. It never rejects, because the delete reports failures. */
  async add(keys?: readonly string[]): Promise<void> {
    if (this.#api.defersUntilCommit(() => this.add(keys))) return;
    const names = keys?.map((key) => `key:${this.#part}${key}`) ?? [`all:${this.#part}`];
    const mark = randomUUID();
    await this.#marks.setMany(new Map(names.map((name) => [name, mark])), OPTIONS).catch(() => {});
  }

  /** It rejects if the server is unreachable. `peek` uses no near cache, and counts no miss. */
  read(key: string): Promise<Marks> {
    const names = [`key:${this.#part}${key}`, `all:${this.#part}`];
    return Promise.all(names.map(async (name) => (await this.#marks.peek(name))?.value));
  }

  async haveChanged(key: string, earlier: Marks): Promise<boolean> {
    return (await this.read(key)).some((mark, at) => mark !== undefined && mark !== earlier[at]);
  }
}
