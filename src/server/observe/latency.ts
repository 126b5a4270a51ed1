/** LATENCY: slow commands, slow slices of active expiry, and late ticks of the event loop. */
export type LatencyEvent = 'command' | 'expire-cycle' | 'event-loop';

export interface LatencySample {
  readonly atSeconds: number;
  readonly ms: number;
}

/** Per event, as in Redis. */
const MAX_SAMPLES = 160;

interface History {
  samples: LatencySample[];
  maxMs: number;
}

export class Latency {
  thresholdMs: number;
  readonly #wallMs: () => number;
  readonly #histories = new Map<LatencyEvent, History>();

  constructor(thresholdMs: number, wallMs: () => number) {
    this.thresholdMs = thresholdMs;
    this.#wallMs = wallMs;
  }

  add(event: LatencyEvent, ms: number): void {
    if (this.thresholdMs === 0 || ms < this.thresholdMs) return;
    let history = this.#histories.get(event);
    if (history === undefined) {
      history = { samples: [], maxMs: 0 };
      this.#histories.set(event, history);
    }
    const sample = { atSeconds: Math.floor(this.#wallMs() / 1000), ms: Math.round(ms) };
    history.maxMs = Math.max(history.maxMs, sample.ms);
    const last = history.samples.at(-1);
    // Only the slowest of each second is kept.
    if (last !== undefined && last.atSeconds === sample.atSeconds) {
      if (sample.ms > last.ms) history.samples[history.samples.length - 1] = sample;
      return;
    }
    history.samples.push(sample);
    if (history.samples.length > MAX_SAMPLES) history.samples.shift();
  }

  events(): readonly { event: LatencyEvent; latest: LatencySample; maxMs: number }[] {
    return [...this.#histories].map(([event, { samples, maxMs }]) => ({
      event,
      latest: samples[samples.length - 1],
      maxMs,
    }));
  }

  history(event: string): readonly LatencySample[] {
    return this.#histories.get(event as LatencyEvent)?.samples ?? [];
  }

  /** Without `events` all are removed. */
  reset(events: readonly string[]): number {
    if (events.length > 0)
      return events.filter((event) => this.#histories.delete(event as LatencyEvent)).length;
    const count = this.#histories.size;
    this.#histories.clear();
    return count;
  }
}
