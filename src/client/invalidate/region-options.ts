/** Validates the `alsoInvalidate` option, and creates a storage for each of its entries. */

import { type CacheConnection, checkObject, connectionNames, type Storage } from '../../engines/index.js';
import type { CacheRegion } from '../options/cache-region.js';
import { checkDuration } from '../options/call-options.js';
import type { RegionStorage } from './region-invalidator.js';

/** Creates the storage for a URL. If the options are invalid, it adds a sentence to `problems`. */
type CreateStorage = (
  options: Pick<CacheRegion, 'url' | 'connection'>,
  problems: string[],
) => Storage | undefined;

const DATABASE_LAG_MS = 2_000;
const MAX_DATABASE_LAG_MS = 10 * 60_000;
const regionNames: readonly (keyof CacheRegion)[] = ['url', 'databaseLag', 'connection'];

export function resolveRegions(
  given: readonly (string | CacheRegion)[] | undefined,
  connection: CacheConnection | undefined,
  createStorage: CreateStorage,
  problems: string[],
): RegionStorage[] {
  if (given === undefined) return [];
  if (!Array.isArray(given)) {
    problems.push('alsoInvalidate must be an array of URLs, or of objects with a url.');
    return [];
  }
  const regions = new Map<string, RegionStorage>();
  for (const [index, one] of given.entries()) {
    const of = `alsoInvalidate[${index}]`;
    const region: CacheRegion = typeof one === 'object' ? one : { url: one };
    if (!checkObject(of, region, regionNames, problems)) continue;
    const databaseLagMs =
      region.databaseLag === undefined
        ? DATABASE_LAG_MS
        : checkDuration(`${of}.databaseLag`, region.databaseLag, 0, MAX_DATABASE_LAG_MS, problems);
    if (region.connection !== undefined)
      checkObject(`${of}.connection`, region.connection, connectionNames, problems);
    const found: string[] = [];
    const login = region.connection ?? connection;
    const storage = createStorage(
      { url: region.url, ...(login !== undefined && { connection: login }) },
      found,
    );
    problems.push(...found.map((problem) => `${of}: ${problem}`));
    if (storage === undefined || found.length > 0) continue;
    const name = withoutCredentials(region.url);
    if (regions.has(name)) problems.push(`${of} repeats ${name}. List each cache only once.`);
    regions.set(name, { name, startEngine: storage.startEngine, databaseLagMs });
  }
  return [...regions.values()];
}

/** Removes the user name and the password from a URL. */
function withoutCredentials(url: string): string {
  return url.replace(/^((?:[\w+.-]+:\/\/)?).*@/s, '$1').replace(/([?&])(?:user|pass)\w*=[^&#]*/g, '$1');
}
