/** A histogram in the form of Prometheus: each bucket also counts what is in those before it. */
import { durationBounds } from './cache-metrics.js';
import type { Sample } from './reported-caches.js';

/** The histograms of one cache, by the names of its parts. The cache limits the number of those names. */
export class LoadDurations {
  readonly #byPart = new Map<string | undefined, Histogram>([[undefined, new Histogram()]]);

  add(seconds: number, part?: string): void {
    const histogram = this.#byPart.get(part) ?? new Histogram();
    this.#byPart.set(part, histogram);
    histogram.add(seconds);
  }

  samples(metric: string, cache: string): Sample[] {
    return [...this.#byPart].flatMap(([part, histogram]) =>
      histogram.samples(metric, { cache, ...(part !== undefined && { part }) }),
    );
  }
}

class Histogram {
  /** For each bound, and the last for longer loads. */
  readonly #counts: number[] = [...durationBounds.map(() => 0), 0];
  #seconds = 0;

  add(seconds: number): void {
    const bucket = durationBounds.findIndex((bound) => seconds <= bound);
    this.#counts[bucket === -1 ? durationBounds.length : bucket]!++;
    this.#seconds += seconds;
  }

  samples(metric: string, labels: Sample['labels']): Sample[] {
    let count = 0;
    const buckets = this.#counts.map((added, index) => ({
      metricName: `${metric}_bucket`,
      labels: { ...labels, le: `${durationBounds[index] ?? '+Inf'}` },
      value: (count += added),
    }));
    return [
      ...buckets,
      { metricName: `${metric}_sum`, labels, value: this.#seconds },
      { metricName: `${metric}_count`, labels, value: count },
    ];
  }
}
