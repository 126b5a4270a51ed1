/**
 * The caches that one register or meter reports, by the name that tells them apart.
 *
 * A closed cache is read once more, so that the last counts of a process which ends are not lost. Then it is forgotten.
 * Its gauges are 0 in that last reading, because the OpenTelemetry SDK and a Pushgateway repeat the last value forever.
 */
import { type Cache, type CacheStats, ClientOptionsError } from '../client/index.js';
import type { CacheMetric } from './cache-metrics.js';

export interface MetricsOptions {
  readonly cache: Cache;
  /** Tells the caches of a process apart. Default: the `prefix` of the cache. */
  readonly name?: string;
}

export interface ReportedCache {
  readonly name: string;
  readonly cache: Cache;
  readonly stats: CacheStats;
  /** Whether the cache was closed when `stats` was read. */
  readonly isClosed: boolean;
}

export interface Sample {
  /** Name of a part of a histogram; undefined: that of the metric. */
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export class ReportedCaches {
  readonly #caches = new Map<string, Cache>();
  #read: readonly ReportedCache[] | undefined;

  /** Returns whether it is new. */
  add(name: string, cache: Cache): boolean {
    const other = this.#caches.get(name);
    if (other === cache) return false;
    if (other !== undefined && !other.isClosed) {
      throw new ClientOptionsError([
        `another open cache reports its metrics as '${name}': give each a \`name\` of its own.`,
      ]);
    }
    this.#caches.set(name, cache);
    return true;
  }

  /** The same for all who ask within one event, as a scrape does for each of its metrics. */
  read(): readonly ReportedCache[] {
    if (this.#read !== undefined) return this.#read;
    this.#read = [...this.#caches].map(([name, cache]) => ({
      name,
      cache,
      stats: cache.stats(),
      isClosed: cache.isClosed,
    }));
    for (const { name, isClosed } of this.#read) if (isClosed) this.#caches.delete(name);
    // Fake timers would hold back a callback of `queueMicrotask`.
    void Promise.resolve().then(() => {
      this.#read = undefined;
    });
    return this.#read;
  }
}

/** The values of a metric for one cache. */
export function samplesOf(
  { kind, label, read }: CacheMetric,
  { name, stats, isClosed }: ReportedCache,
): Sample[] {
  const values = read(stats);
  if (values === undefined) return [];
  const isZero = isClosed && kind !== 'counter';
  if (typeof values === 'number') return [{ labels: { cache: name }, value: isZero ? 0 : values }];
  return Object.entries(values).map(([part, value]) => ({
    labels: { cache: name, [label as string]: part },
    value: isZero ? 0 : value,
  }));
}

/** Throws a ClientOptionsError, which also tells where to get what is missing. */
export function checkOptions<K extends string>(
  options: MetricsOptions & Readonly<Record<K, object>>,
  target: K,
  method: string,
  source: string,
): void {
  const has = (value: unknown, name: string): boolean =>
    typeof (value as Record<string, unknown> | null | undefined)?.[name] === 'function';
  const { cache, name, [target]: given } = options ?? {};
  const problems: string[] = [];
  if (!has(cache, 'stats')) problems.push(`cache is ${String(cache)}: give what createCache returned.`);
  if (!has(given, method)) problems.push(`${target} is ${String(given)}: give ${source}.`);
  if (name !== undefined && typeof name !== 'string') problems.push(`name is ${String(name)}: give a text.`);
  if (problems.length > 0) throw new ClientOptionsError(problems);
}
