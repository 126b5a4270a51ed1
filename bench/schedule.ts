/** Reads how the kernel schedules the main thread of this process. */
import { openSync, readSync } from 'node:fs';

export interface Schedule {
  /** Time that the main thread has run. */
  readonly ranMs: number;
  /** Time that it has waited for a core (run delay). */
  readonly waitedMs: number;
}

/** Reads /proc/PID/schedstat, which takes some microseconds. Returns 0 if the kernel does not provide it. */
export function scheduleReader(): () => Schedule {
  const buffer = Buffer.alloc(128);
  let descriptor: number;
  try {
    descriptor = openSync(`/proc/${process.pid}/schedstat`, 'r');
  } catch {
    return () => ({ ranMs: 0, waitedMs: 0 });
  }
  return () => {
    const length = readSync(descriptor, buffer, 0, buffer.length, 0);
    const [ranNs, waitedNs] = buffer.toString('latin1', 0, length).split(' ').map(Number);
    return { ranMs: (ranNs ?? 0) / 1e6, waitedMs: (waitedNs ?? 0) / 1e6 };
  };
}
