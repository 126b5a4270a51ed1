/**
 * Reports the metrics of caches to a prom-client registry. A registry only calls `get()` on its metrics, whatever their
 * class, so prom-client is not imported.
 *
 * The list of reported caches is kept in the metrics themselves, so clearing a registry also clears that list.
 */
import type { Cache } from '../client/index.js';
import { cacheMetrics, loadDuration, type MetricName, prometheusName } from './cache-metrics.js';
import { LoadDurations } from './load-durations.js';
import {
  checkOptions,
  type MetricsOptions,
  type ReportedCache,
  ReportedCaches,
  type Sample,
  samplesOf,
} from './reported-caches.js';

/**
 * A prom-client `Registry`. This interface lists only the methods that Nuthatch uses, so any `Registry` satisfies it.
 */
export interface PrometheusRegister {
  /** Adds a metric to the registry. */
  registerMetric(metric: never): void;
  /** Returns the metric with this name, or `undefined` if the registry has none. */
  getSingleMetric(name: string): object | undefined;
}

/** The options of `prometheusMetrics`. */
export interface PrometheusMetricsOptions extends MetricsOptions {
  /** The registry to report to: the default `register` of prom-client, or a `Registry` of your own. */
  readonly register: PrometheusRegister;
}

/**
 * Adds the metrics of a cache to a prom-client registry. Call it once for each cache. The label `cache` tells the
 * caches apart.
 *
 * The statistics of the cache are read whenever the registry is scraped. After you close the cache, its metrics appear
 * in one more scrape.
 *
 * @param options The cache, the registry, and optionally a name for the cache.
 * @throws {ClientOptionsError} If an option is invalid, or another open cache reports to this registry under the same
 *   name.
 * @example
 * import { register } from 'prom-client';
 * import { prometheusMetrics } from 'nuthatch/metrics';
 *
 * prometheusMetrics({ cache, register, name: 'products' });
 * console.log(await register.metrics());
 */
export function prometheusMetrics(options: PrometheusMetricsOptions): void {
  checkOptions(
    options,
    'register',
    'registerMetric',
    'a prom-client Registry, such as its default `register`',
  );
  const { cache, register, name = cache.prefix } = options;
  const known = register.getSingleMetric(prometheusName(loadDuration)) as RegisteredMetric | undefined;
  const caches = known?.caches ?? registerAll(register);
  caches.add(name, cache);
  durationsOf(cache);
}

function registerAll(register: PrometheusRegister): ReportedCaches {
  const caches = new ReportedCaches();
  const metrics = [
    registered(loadDuration, caches, ({ name, cache }, metric) => durationsOf(cache).samples(metric, name)),
    ...cacheMetrics.map((metric) => registered(metric, caches, (reported) => samplesOf(metric, reported))),
  ];
  for (const metric of metrics) register.registerMetric(metric as never);
  return caches;
}

/** What registers use of a metric, and `caches`. */
interface RegisteredMetric {
  /** A register in the OpenMetrics format takes the suffix `_total` off. */
  name: string;
  readonly help: string;
  readonly type: string;
  /** How prom-client combines the values of worker processes. */
  readonly aggregator: 'sum' | 'max';
  readonly caches: ReportedCaches;
  get(): object;
  reset(): void;
}

function registered(
  metric: MetricName,
  caches: ReportedCaches,
  samples: (reported: ReportedCache, metricName: string) => readonly Sample[],
): RegisteredMetric {
  return {
    name: prometheusName(metric),
    help: metric.help,
    type: metric.kind === 'upDownCounter' ? 'gauge' : metric.kind,
    aggregator: metric.kind === 'gauge' ? 'max' : 'sum',
    caches,
    get() {
      const { name, help, type, aggregator } = this;
      const values = caches.read().flatMap((reported) => samples(reported, name));
      return { name, help, type, aggregator, values };
    },
    /** The counts are those of the caches. */
    reset() {},
  };
}

/** A cache has one listener, however many registers report it. */
const durations = new WeakMap<Cache, LoadDurations>();

function durationsOf(cache: Cache): LoadDurations {
  let known = durations.get(cache);
  if (known === undefined) {
    const created = new LoadDurations();
    cache.on('load', ({ loadMs, part }) => created.add(loadMs / 1000, part));
    durations.set(cache, (known = created));
  }
  return known;
}
