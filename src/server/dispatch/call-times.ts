/**
 * The durations of a command's calls, in the same buckets as Redis.
 *
 * This is an HdrHistogram with two significant digits. It has one bucket per nanosecond up to 255 ns, and 128 buckets
 * per power of two above that, so durations are accurate to 0.8 %. A call that takes longer than a second counts as one
 * second. The buckets take 24 KB, and are allocated at the first call.
 */
const MAX_NS = 1_000_000_000;
const EXACT_NS = 256;
const BUCKETS_PER_OCTAVE = 128;
const BUCKETS = 3072;
/** Each step is twice as long as the one before. */
const FIRST_STEP_NS = 1024;

export interface TimeStep {
  readonly us: number;
  readonly calls: number;
}

export class CallTimes {
  calls = 0;
  totalUs = 0;
  #buckets: Float64Array | undefined;

  add(us: number, calls: number): void {
    this.#buckets ??= new Float64Array(BUCKETS);
    this.#buckets[bucketOf(us * 1000)] += calls;
    this.calls += calls;
    this.totalUs += us * calls;
  }

  /** Returns the duration that this share of the calls did not exceed. */
  percentileUs(share: number): number {
    const wanted = Math.max(1, Math.floor(share * this.calls + 0.5));
    const buckets = this.#buckets ?? NONE;
    let calls = 0;
    for (let bucket = 0; bucket < buckets.length; bucket++) {
      calls += buckets[bucket];
      if (calls >= wanted) return longestNs(bucket) / 1000;
    }
    return 0;
  }

  /** Returns the cumulative number of calls up to each step. Steps that add no calls are omitted. */
  steps(): TimeStep[] {
    const steps: TimeStep[] = [];
    const buckets = this.#buckets ?? NONE;
    let calls = 0;
    let bucket = 0;
    for (let stepNs = FIRST_STEP_NS; bucket < buckets.length; stepNs *= 2) {
      const last = stepNs > MAX_NS ? BUCKETS - 1 : bucketOf(stepNs);
      const before = calls;
      for (; bucket <= last; bucket++) calls += buckets[bucket];
      if (calls > before) steps.push({ us: Math.floor(longestNs(last) / 1000), calls });
    }
    return steps;
  }

  /** For each of the ascending bounds, returns the number of calls that took at most that long. */
  callsUpTo(boundsUs: readonly number[]): number[] {
    const buckets = this.#buckets ?? NONE;
    let calls = 0;
    let bucket = 0;
    return boundsUs.map((us) => {
      // Most commands are fast, so the buckets after the slowest call are usually the majority.
      for (const last = bucketOf(us * 1000); bucket <= last && calls < this.calls; bucket++)
        calls += buckets[bucket];
      return calls;
    });
  }

  reset(): void {
    this.calls = 0;
    this.totalUs = 0;
    this.#buckets = undefined;
  }
}

const NONE = new Float64Array(0);

function bucketOf(ns: number): number {
  const whole = Math.min(MAX_NS, Math.max(1, Math.round(ns)));
  if (whole < EXACT_NS) return whole;
  const shift = 24 - Math.clz32(whole);
  return shift * BUCKETS_PER_OCTAVE + (whole >>> shift);
}

function longestNs(bucket: number): number {
  if (bucket < EXACT_NS) return bucket;
  const shift = Math.floor(bucket / BUCKETS_PER_OCTAVE) - 1;
  return ((bucket % BUCKETS_PER_OCTAVE) + BUCKETS_PER_OCTAVE + 1) * 2 ** shift - 1;
}
