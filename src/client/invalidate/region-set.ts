import type { InvalidationKind } from '../../engines/index.js';
import type { RegionStats } from '../observe/component-stats.pure.js';
import { Region, type RegionOptions, type RegionStorage } from './region-invalidator.js';

/** Forwards each invalidation to all caches that are listed in the `alsoInvalidate` option. */
export class RegionSet {
  readonly #regions: readonly Region[];
  readonly #keyPrefix: string;

  constructor(regions: readonly Region[], keyPrefix: string) {
    this.#keyPrefix = keyPrefix;
    this.#regions = regions;
  }

  /** Invalidates the key or the tag with this name in every region. */
  invalidate(name: string, kind: InvalidationKind): void {
    for (const region of this.#regions) region.invalidate(this.#keyPrefix + name, kind);
  }

  /** Deletes the keys with these names together. */
  deleteMany(names: readonly string[]): void {
    if (names.length === 0) return;
    for (const region of this.#regions) region.deleteMany(names.map((name) => this.#keyPrefix + name));
  }

  clear(prefix: string): void {
    for (const region of this.#regions) region.clear(this.#keyPrefix + prefix);
  }

  stats(): Readonly<Record<string, RegionStats>> {
    return Object.fromEntries(this.#regions.map((region) => [region.name, region.stats()]));
  }

  async settled(): Promise<void> {
    await Promise.all(this.#regions.map((region) => region.settled()));
  }

  async close(endMs: number): Promise<void> {
    await Promise.all(this.#regions.map((region) => region.close(endMs)));
  }
}

/**
 * Connects to the regions, or returns undefined if there are none.
 *
 * @param keyPrefix The prefix that the application's own Redis client automatically prepends to every key. The
 *   connections to the regions do not use that client, so the prefix has to be added explicitly.
 */
export function startRegions(
  storages: readonly RegionStorage[],
  keyPrefix: string,
  options: RegionOptions,
): RegionSet | undefined {
  if (storages.length === 0) return undefined;
  const stored = { ...options, prefix: keyPrefix + options.prefix, isPrefixShared: options.prefix === '' };
  return new RegionSet(
    storages.map((storage) => new Region(storage, stored)),
    keyPrefix,
  );
}
