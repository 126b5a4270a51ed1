/** For tests of methods that take many keys. */
import assert from 'node:assert/strict';
import { type CacheWorld, read } from '../cache-world.testkit.js';
import { KeysFailed } from './keys-failed.js';

/** A table whose rows are their keys in upper case. Notes which keys each query was for. */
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

  /** The rows come in an order of their own. */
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

/** The error of a call for many keys of which some fail. */
export async function failure(
  world: CacheWorld,
  reading: Promise<unknown>,
  ms?: number,
): Promise<KeysFailed> {
  const error = await read(world, reading, ms).then(
    () => assert.fail('it has resolved'),
    (thrown) => thrown,
  );
  assert.ok(error instanceof KeysFailed, String(error));
  return error;
}
