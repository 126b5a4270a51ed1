/**
 * Reports the metrics of caches to an OpenTelemetry meter. The application passes the meter, so nothing is imported.
 */
import { cacheMetrics, durationBounds, loadDuration } from './cache-metrics.js';
import { checkOptions, type MetricsOptions, ReportedCaches, samplesOf } from './reported-caches.js';

type Attributes = Record<string, string>;

interface InstrumentOptions {
  unit: string;
  description: string;
  advice?: { explicitBucketBoundaries: number[] };
}

interface Observations {
  observe(instrument: object, value: number, attributes: Attributes): void;
}

interface Histogram {
  record(value: number, attributes: Attributes): void;
}

/**
 * A `Meter` from `@opentelemetry/api`. This interface lists only the methods that Nuthatch uses, so any `Meter`
 * satisfies it.
 */
export interface OpenTelemetryMeter {
  /** Creates the histogram of load durations. */
  createHistogram(name: string, options: InstrumentOptions): Histogram;
  /** Creates an instrument for a count that only grows, such as hits. */
  createObservableCounter(name: string, options: InstrumentOptions): object;
  /** Creates an instrument for a value that can be added up across processes, such as running loads. */
  createObservableUpDownCounter(name: string, options: InstrumentOptions): object;
  /** Creates an instrument for a value that cannot be added up across processes, such as staleness. */
  createObservableGauge(name: string, options: InstrumentOptions): object;
  /** Registers the callback that reads the statistics of the caches at each collection. */
  addBatchObservableCallback(callback: (result: Observations) => void, instruments: object[]): void;
}

/** The options of `openTelemetryMetrics`. */
export interface OpenTelemetryMetricsOptions extends MetricsOptions {
  /**
   * The meter to report to, such as `metrics.getMeter('nuthatch')`. Obtain the meter after the OpenTelemetry SDK has
   * started.
   */
  readonly meter: OpenTelemetryMeter;
}

interface Instruments {
  readonly caches: ReportedCaches;
  readonly loadSeconds: Histogram;
}

const meters = new WeakMap<OpenTelemetryMeter, Instruments>();

/**
 * Reports the metrics of a cache to an OpenTelemetry meter. Call it once for each cache. The attribute
 * `nuthatch.cache.name` tells the caches apart.
 *
 * The statistics of the cache are read whenever the meter collects its metrics. After you close the cache, its metrics
 * appear in one more collection.
 *
 * @param options The cache, the meter, and optionally a name for the cache.
 * @throws {ClientOptionsError} If an option is invalid, or another open cache reports to this meter under the same
 *   name.
 * @example
 * import { metrics } from '@opentelemetry/api';
 * import { openTelemetryMetrics } from 'nuthatch/metrics';
 *
 * openTelemetryMetrics({ cache, meter: metrics.getMeter('nuthatch'), name: 'products' });
 */
export function openTelemetryMetrics(options: OpenTelemetryMetricsOptions): void {
  checkOptions(options, 'meter', 'addBatchObservableCallback', 'a Meter from @opentelemetry/api');
  const { cache, meter, name = cache.prefix } = options;
  let instruments = meters.get(meter);
  if (instruments === undefined) meters.set(meter, (instruments = createInstruments(meter)));
  const { caches, loadSeconds } = instruments;
  if (!caches.add(name, cache)) return;
  cache.on('load', ({ loadMs, part }) =>
    loadSeconds.record(loadMs / 1000, attributesOf({ cache: name, ...(part !== undefined && { part }) })),
  );
}

function createInstruments(meter: OpenTelemetryMeter): Instruments {
  const caches = new ReportedCaches();
  const create = {
    counter: meter.createObservableCounter,
    upDownCounter: meter.createObservableUpDownCounter,
    gauge: meter.createObservableGauge,
  };
  const instruments = cacheMetrics.map(({ name, kind, unit, help }) =>
    create[kind].call(meter, name, { unit, description: help }),
  );
  /** For each metric, the attributes of the last collection, by their JSON. */
  const observed = cacheMetrics.map(() => new Map<string, Attributes>());
  const observe = (result: Observations): void => {
    for (const [index, metric] of cacheMetrics.entries()) {
      const current = new Map<string, Attributes>();
      for (const { labels, value } of caches.read().flatMap((reported) => samplesOf(metric, reported))) {
        const attributes = attributesOf(labels);
        current.set(JSON.stringify(attributes), attributes);
        result.observe(instruments[index]!, value, attributes);
      }
      if (metric.kind === 'counter') continue;
      // The SDK repeats the last value of a series that has ended, for example when a closed cache was replaced by one
      // that has the same name but other groups or regions.
      for (const [id, attributes] of observed[index]!) {
        if (!current.has(id)) result.observe(instruments[index]!, 0, attributes);
      }
      observed[index] = current;
    }
  };
  meter.addBatchObservableCallback(observe, instruments);
  const { name, unit, help: description } = loadDuration;
  const advice = { explicitBucketBoundaries: [...durationBounds] };
  return { caches, loadSeconds: meter.createHistogram(name, { unit, description, advice }) };
}

/** Attributes are in the namespace of the metrics. */
function attributesOf(labels: Readonly<Record<string, string>>): Attributes {
  return Object.fromEntries(
    Object.entries(labels).map(([label, value]) => [
      `nuthatch.cache.${label === 'cache' ? 'name' : label}`,
      value,
    ]),
  );
}
