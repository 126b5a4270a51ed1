/**
 * The clocks of this machine, read one right after the other. `performance.now()` starts anew in each thread, so the
 * monotonic clock is `hrtime`: a deadline means the same to all threads.
 *
 * A thread may lose its core between the two reads, which would look like a suspended machine and cost the lease. So
 * when the difference between the clocks has changed, both are read again. Cost: about 90 ns.
 */
import type { ClockReading } from '../../cluster/index.js';

export type HostClocks = () => ClockReading;

/** The wall clock has whole milliseconds; a little is added. */
const TOLERANCE_MS = 2;
const MAX_READS = 5;

export const hostClocks = withoutPreemption(() => {
  const [seconds, nanoseconds] = process.hrtime();
  return { monotonicMs: seconds * 1000 + nanoseconds / 1e6, wallMs: Date.now() };
});

export function withoutPreemption(read: HostClocks): HostClocks {
  let lastDifferenceMs = Number.NaN;
  return () => {
    for (let reads = 1; ; reads++) {
      const reading = read();
      const differenceMs = reading.wallMs - reading.monotonicMs;
      const isSame = Math.abs(differenceMs - lastDifferenceMs) <= TOLERANCE_MS;
      lastDifferenceMs = differenceMs;
      if (isSame || reads === MAX_READS) return reading;
    }
  };
}
