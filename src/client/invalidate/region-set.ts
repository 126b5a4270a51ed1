import { Region, type RegionContext, type RegionStats, type RegionStorage } from './region.js';
import type { InvalidationKind } from './retry-queue.pure.js';

/** The caches of `alsoInvalidate`. */
export class RegionSet {
  readonly #regions: readonly Region[];
  readonly #keyPrefix: string;

  constructor(regions: readonly Region[], keyPrefix: string) {
    this.#keyPrefix = keyPrefix;
    this.#regions = regions;
  }

  /** `name`: the key with the prefix of the cache, or the name of a tag. */
  invalidate(name: string, kind: InvalidationKind): void {
    for (const region of this.#regions) region.invalidate(this.#keyPrefix + name, kind);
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

  async close(): Promise<void> {
    await Promise.all(this.#regions.map((region) => region.close()));
  }
}

/** `keyPrefix`: what an existing client prepends to each key. The other regions store their keys with it, too. */
export function startRegions(
  storages: readonly RegionStorage[],
  keyPrefix: string,
  context: RegionContext,
): RegionSet | undefined {
  if (storages.length === 0) return undefined;
  const stored = { ...context, prefix: keyPrefix + context.prefix };
  return new RegionSet(
    storages.map((storage) => new Region(storage, stored)),
    keyPrefix,
  );
}
