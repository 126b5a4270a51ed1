/** Reads and changes the rows of a pretended database through two caches, and checks the result of every read. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cache, type CacheOptions, createCache } from '#layers/client';

const ROWS = 200;
const READERS_PER_CACHE = 4;
const READ_PAUSE_MS = 20;
const CHANGE_PAUSE_MS = 100;
const QUERY_MS = 2;

export class JudgedTraffic {
  reads = 0;
  /** The reads that returned a version whose delete had been acknowledged before they began. */
  readonly stale: string[] = [];
  readonly failed: unknown[] = [];
  readonly #caches: Cache[];
  readonly #rows = Array.from({ length: ROWS }, () => ({ version: 0, acknowledged: 0 }));
  readonly #loops: Promise<void>[];
  #isStopped = false;

  /** The second cache keeps all values in its near cache. */
  constructor(options: CacheOptions) {
    this.#caches = [options, { ...options, near: { maxBytes: '1mb' } as const }].map((own) =>
      createCache(own),
    );
    for (const cache of this.#caches) cache.on('cacheError', () => {});
    this.#loops = this.#caches.flatMap((cache) => [
      this.#repeat(() => this.#change(cache), CHANGE_PAUSE_MS),
      ...Array.from({ length: READERS_PER_CACHE }, () =>
        this.#repeat(() => this.#read(cache), READ_PAUSE_MS),
      ),
    ]);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    await Promise.all(this.#caches.map((cache) => cache.close()));
  }

  async #repeat(step: () => Promise<void>, pauseMs: number): Promise<void> {
    while (!this.#isStopped) await step().then(() => sleep(pauseMs));
  }

  async #read(cache: Cache): Promise<void> {
    const id = randomInt(ROWS);
    const row = this.#rows[id];
    const { acknowledged } = row;
    this.reads++;
    try {
      const version = await cache.getOrLoad(`row:${id}`, () => sleep(QUERY_MS, row.version));
      if (version < acknowledged) this.stale.push(`row ${id}: version ${version} instead of ${acknowledged}`);
    } catch (error) {
      this.failed.push(error);
    }
  }

  async #change(cache: Cache): Promise<void> {
    const id = randomInt(ROWS);
    const row = this.#rows[id];
    const version = ++row.version;
    try {
      await cache.delete(`row:${id}`);
      row.acknowledged = Math.max(row.acknowledged, version);
    } catch {
      // A delete that has not been acknowledged promises nothing.
    }
  }
}
