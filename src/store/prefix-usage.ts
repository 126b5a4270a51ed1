/** What the keys with a prefix use, and the rule that says when one prefix is pushing out the others. */

export const USAGE_FIELDS = ['bytes', 'hits', 'misses', 'evictions', 'evictedBytes', 'addedBytes'] as const;

/** `bytes` is the memory in use. `addedBytes` counts new keys and the growth of values, but not overwrites. */
export type Usage = Record<(typeof USAGE_FIELDS)[number], number>;

/** The usage of a prefix includes that of all longer ones. The empty prefix therefore has the totals. */
export type UsageByPrefix = ReadonlyMap<string, Readonly<Usage>>;

/**
 * When prefixes are ranked, a share of the traffic counts this much less than the same share of the memory. In light
 * traffic, a single read is a notable share, and must not displace a prefix that holds more of the memory.
 */
const TRAFFIC_WEIGHT = 1 / 10;

const FLOOD_SHARE_OF_ADDED = 2 / 3;
const FLOOD_SHARE_OF_MEMORY = 1 / 4;
/** A prefix with a larger share of the hits earns its place. */
const FLOOD_SHARE_OF_HITS = 1 / 4;
/** So does one whose keys are read this often before they are evicted, however busy the other keys are. */
const FLOOD_HITS_PER_EVICTION = 1 / 4;
/** The other keys must have lost this share of their memory. */
const MIN_LOST_SHARE = 1 / 20;
/** If they lose a smaller share of what they add, they are gaining room, as they do after a flood. */
const MIN_LOST_SHARE_OF_ADDED = 2 / 3;
/** A loss is negligible if it is below both this many keys and this share of all memory. */
const NOTABLE_KEYS = 100;
const NOTABLE_SHARE = 1 / 100;

export function noUsage(): Usage {
  return { bytes: 0, hits: 0, misses: 0, evictions: 0, evictedBytes: 0, addedBytes: 0 };
}

/** Returns the usage of a prefix, which is added to the table if it is missing. */
export function usageIn(table: Map<string, Usage>, prefix: string): Usage {
  let usage = table.get(prefix);
  if (usage === undefined) table.set(prefix, (usage = noUsage()));
  return usage;
}

export function usageWithout(whole: Usage, part: Usage): Usage {
  const rest = noUsage();
  for (const field of USAGE_FIELDS) rest[field] = Math.max(0, whole[field] - part[field]);
  return rest;
}

/** Returns the largest share that `part` has of anything. */
export function largestShare(part: Usage, whole: Usage): number {
  let share = 0;
  for (const field of USAGE_FIELDS) if (whole[field] > 0) share = Math.max(share, part[field] / whole[field]);
  return share;
}

/** Returns up to `count` prefixes with at least `minShare` of anything. A prefix comes before those that extend it. */
export function largestPrefixes(table: UsageByPrefix, count: number, minShare: number): Map<string, Usage> {
  const total = table.get('') ?? noUsage();
  const rankOf = (usage: Usage): number =>
    Math.max(usage.bytes / total.bytes || 0, TRAFFIC_WEIGHT * largestShare(usage, total));
  const ranked = Array.from(table, ([prefix, usage]) => ({ prefix, usage, rank: rankOf(usage) }))
    .filter(({ usage }) => largestShare(usage, total) >= minShare)
    .sort((a, b) => b.rank - a.rank || a.prefix.length - b.prefix.length);
  return new Map(ranked.slice(0, count).map(({ prefix, usage }) => [prefix, usage]));
}

/** Returns the prefix that is pushing out the other keys, if there is one. The table has the counts of about a minute. */
export function floodingPrefix(table: UsageByPrefix): string | undefined {
  const total = table.get('') ?? noUsage();
  return [...table]
    .filter(([, usage]) => isFlooding(usage, total))
    .sort(([a, ofA], [b, ofB]) => ofB.addedBytes - ofA.addedBytes || b.length - a.length)[0]?.[0];
}

/** The conditions of a flood that can be checked without a sample of the memory. */
export function hasFloodingTraffic(own: Usage, total: Usage): boolean {
  const others = usageWithout(total, own);
  const addsMost = own.addedBytes > FLOOD_SHARE_OF_ADDED * total.addedBytes;
  const othersShrink = others.evictedBytes > 2 * others.addedBytes;
  const isRarelyRead =
    own.hits <= FLOOD_SHARE_OF_HITS * total.hits && own.hits <= FLOOD_HITS_PER_EVICTION * own.evictions;
  // A lower memory limit evicts keys too, and no prefix is to blame for that.
  const isCausedByWrites = 2 * total.addedBytes > total.evictedBytes;
  const othersLose = others.evictedBytes >= Math.max(1, MIN_LOST_SHARE_OF_ADDED * others.addedBytes);
  return addsMost && isCausedByWrites && othersLose && (othersShrink || isRarelyRead);
}

function isFlooding(own: Usage, total: Usage): boolean {
  const others = usageWithout(total, own);
  const isNotable = others.evictions >= NOTABLE_KEYS || others.evictedBytes > NOTABLE_SHARE * total.bytes;
  const othersLose = isNotable && others.evictedBytes > MIN_LOST_SHARE * others.bytes;
  return hasFloodingTraffic(own, total) && othersLose && own.bytes > FLOOD_SHARE_OF_MEMORY * total.bytes;
}
