/** Helpers for testing the methods that take many keys. */
import assert from 'node:assert/strict';
import { type CacheWorld, read } from '../cache-world.testkit.js';
import { KeysFailed } from './keys-failed.js';

/** A fake database table in which each row is its key in upper case. It records the keys of every query. */
export class Table {
  readonly queries: string[][] = [];
  readonly missing = new Set<string>();
  running = 0;
  mostRunning = 0;
  readonly #world: CacheWorld;
  readonly #loadMs: number;

  constructor(world: CacheWorld, loadMs = 50) {
    this.#world = world;
    this.#loadMs = loadMs;
  }

  /** Returns the rows in reverse order, so that tests notice if the cache relies on their order. */
  readonly load = (keys: readonly string[]): Promise<Map<string, string>> => {
    this.queries.push([...keys]);
    this.mostRunning = Math.max(this.mostRunning, ++this.running);
    const found = keys.filter((key) => !this.missing.has(key)).reverse();
    return this.#world.after(this.#loadMs, () => {
      this.running--;
      return new Map(found.map((key) => [key, key.toUpperCase()]));
    });
  };

  readonly loadOne = async ({ key }: { readonly key: string }): Promise<string | undefined> =>
    (await this.load([key])).get(key);
}

export function many(count: number, prefix = 'k'): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

export function upper(keys: readonly string[]): string[] {
  return keys.map((key) => key.toUpperCase());
}

/** Waits for a call with many keys, asserts that it rejects with KeysFailed, and returns that error. */
export async function failure(
  world: CacheWorld,
  reading: Promise<unknown>,
  ms?: number,
): Promise<KeysFailed> {
  const error = await read(world, reading, ms).then(
    () => assert.fail('The call was expected to reject, but it resolved.'),
    (thrown) => thrown,
  );
  assert.ok(error instanceof KeysFailed, String(error));
  return error;
}
