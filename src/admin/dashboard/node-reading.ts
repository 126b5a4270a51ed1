/**
 * Reads the counters of a node, derives its traffic from two readings, and adds up the traffic of many nodes.
 *
 * Operations and latency cover only the commands that work on data. The commands of monitoring tools, including those
 * of the dashboard, are left out. Only its reads of the summaries of cached queries cannot be told apart.
 */
import type { HitRatios, Sample } from '../../dashboard/index.js';
import { commandTable, type Reply } from '../../resp/index.js';
import { fieldsOf } from '../hot-keys/read-hot-keys.js';
import { infoFields } from '../view/cluster-view.js';
import { evictionIn, type NodeEviction } from '../view/miss-forecast.js';

const dataCommands = new Set<string>([
  ...commandTable
    .filter(({ group }) => /^(string|bitmap|hash|set|sorted-set|generic|lease)$/.test(group))
    .map(({ name }) => name),
  'publish',
  'spublish',
]);
// These only manage a connection, except for the last one, with which the dashboard looks for cached queries.
for (const name of ['lease.pushes', 'lease.acks', 'lease.tags', 'lease.marks', 'wait', 'scan'])
  dataCommands.delete(name);

/** The number of calls in each bucket. Bucket n holds the durations from 2^(n-1) to 2^n times FIRST_BUCKET_US. */
type Histogram = readonly number[];
/** As in Redis, the first bucket of LATENCY HISTOGRAM ends just above 1 µs, and the last one above 1 s. */
const FIRST_BUCKET_US = 1.032;
const BUCKETS = 21;

/** These count since the node started in a reading, and per second in `Traffic`. */
interface Counters {
  readonly operations: number;
  readonly hits: number;
  readonly misses: number;
  /** The reads that clients have served from their near caches. */
  readonly nearHits: number;
  readonly evictions: number;
}

export interface NodeReading {
  /** The time of the reading, by a monotonic clock. */
  readonly atMs: number;
  readonly info: ReadonlyMap<string, string>;
  /** It is undefined if the node did not run INFO. */
  readonly counts:
    | (Counters & { readonly keys: number; readonly usedBytes: number; readonly maxBytes: number })
    | undefined;
  readonly latency: Histogram | undefined;
  readonly eviction: NodeEviction | undefined;
  /** The reply to HOTKEYS TOP. */
  readonly hotKeys: Reply;
}

export interface Traffic extends Counters {
  readonly latency: Histogram;
}

export interface NodeLoad {
  readonly reading: NodeReading | undefined;
  readonly traffic: Traffic | undefined;
  readonly isPrimary: boolean;
}

/** Returns the number of commands on data in a reply to INFO that includes the section `commandstats`. */
export function operationsOf(info: string): number {
  const stats = [...info.matchAll(/^cmdstat_([^:|]+)[^:]*:calls=(\d+)/gm)];
  return sum(stats.map(([, name, calls]) => (dataCommands.has(name) ? Number(calls) : 0)));
}

export function readingOf(
  replies: { readonly info: string | undefined; readonly latency: Reply; readonly hotKeys: Reply },
  atMs: number,
): NodeReading {
  const { info: text = '', latency, hotKeys } = replies;
  const info = infoFields(text);
  const number = (name: string): number => Number(info.get(name)) || 0;
  const counts = {
    operations: operationsOf(text),
    hits: number('keyspace_hits'),
    misses: number('keyspace_misses'),
    nearHits: number('near_cache_hits'),
    evictions: number('evicted_keys'),
    keys: sum(Array.from(text.matchAll(/^db\d+:keys=(\d+)/gm), ([, keys]) => Number(keys))),
    usedBytes: number('used_memory'),
    maxBytes: number('maxmemory'),
  };
  return {
    atMs,
    info,
    counts: text === '' ? undefined : counts,
    latency: latency === null ? undefined : histogramOf(latency),
    eviction: evictionIn(info),
    hotKeys,
  };
}

/** Returns undefined if a counter has gone down, as it does after CONFIG RESETSTAT. */
export function trafficBetween(before: NodeReading, now: NodeReading): Traffic | undefined {
  const [old, fresh] = [before.counts, now.counts];
  if (old === undefined || fresh === undefined) return undefined;
  const seconds = (now.atMs - before.atMs) / 1000;
  const rate = (name: keyof Counters): number => (fresh[name] - old[name]) / seconds;
  const rates = {
    operations: rate('operations'),
    hits: rate('hits'),
    misses: rate('misses'),
    nearHits: rate('nearHits'),
    evictions: rate('evictions'),
  };
  if (!Object.values(rates).every((value) => value >= 0 && Number.isFinite(value))) return undefined;
  const latency = now.latency?.map(
    (calls, i) => Math.max(0, calls - (before.latency?.[i] ?? calls)) / seconds,
  );
  return { ...rates, latency: latency ?? [] };
}

/** Memory and evictions are those of the primaries, because the replicas hold the same keys. */
export function sampleOf(nodes: readonly NodeLoad[], atMs: number): Sample {
  const primaries = nodes.filter(({ isPrimary }) => isPrimary);
  const total = (of: readonly NodeLoad[], pick: (node: NodeLoad) => number | undefined): number | null => {
    const values = of.flatMap((node) => pick(node) ?? []);
    return values.length === 0 ? null : sum(values);
  };
  const rate = (name: keyof Counters): number => total(nodes, ({ traffic }) => traffic?.[name]) ?? 0;
  const latency = Array.from({ length: BUCKETS }, (_, i) => total(nodes, (n) => n.traffic?.latency[i]) ?? 0);
  return {
    atMs,
    ...hitRatiosOf({ hits: rate('hits'), misses: rate('misses'), nearHits: rate('nearHits') }),
    operations: rounded(total(nodes, ({ traffic }) => traffic?.operations)),
    medianUs: rounded(percentileUs(latency, 0.5)),
    p99Us: rounded(percentileUs(latency, 0.99)),
    usedBytes: total(primaries, ({ reading }) => reading?.counts?.usedBytes),
    maxBytes: total(primaries, ({ reading }) => reading?.counts?.maxBytes),
    evictions: rounded(total(primaries, ({ traffic }) => traffic?.evictions)),
  };
}

export function hitRatiosOf({
  hits,
  misses,
  nearHits,
}: Pick<Counters, 'hits' | 'misses' | 'nearHits'>): HitRatios {
  const reads = nearHits + hits + misses;
  return {
    hitRatio: rounded(reads === 0 ? null : (nearHits + hits) / reads),
    nearRatio: rounded(nearHits === 0 ? null : nearHits / reads),
  };
}

/** For each command, the reply lists the ends of the buckets, each followed by the number of calls up to that end. */
function histogramOf(reply: Reply): Histogram {
  const buckets = new Array<number>(BUCKETS).fill(0);
  for (const [name, fields] of fieldsOf(reply)) {
    const steps = fieldsOf(fields).get('histogram_usec');
    if (!dataCommands.has(name.split('|')[0]) || !Array.isArray(steps)) continue;
    for (let i = 0; i + 1 < steps.length; i += 2) {
      const bucket = Math.round(Math.log2(Math.max(1, Number(steps[i]) / FIRST_BUCKET_US)));
      buckets[Math.min(bucket, BUCKETS - 1)] += Number(steps[i + 1]) - Number(steps[i - 1] ?? 0);
    }
  }
  return buckets;
}

/** Interpolates within a bucket, as Prometheus does. */
function percentileUs(histogram: Histogram, share: number): number | null {
  let rest = share * sum(histogram);
  for (const [bucket, calls] of histogram.entries()) {
    const endUs = FIRST_BUCKET_US * 2 ** bucket;
    const widthUs = bucket === 0 ? endUs : endUs / 2;
    if (calls > 0 && rest <= calls) return endUs - widthUs * (1 - rest / calls);
    rest -= calls;
  }
  return null;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Keeps the messages short. */
function rounded(value: number | null): number | null {
  return value && Number(value.toPrecision(4));
}
