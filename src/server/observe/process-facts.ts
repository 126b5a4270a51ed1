/**
 * Facts about the process that Node.js reads from files on Linux. Commands must get them from here, because they have to
 * work when the process has no free file descriptor.
 */
import { availableParallelism, cpus } from 'node:os';

let lastResidentBytes = 0;
let knownCpuCount = 0;

/** The resident set size. While it cannot be read, this returns the last reading, or else the peak. */
export function residentBytes(): number {
  try {
    lastResidentBytes = process.memoryUsage.rss();
  } catch {
    lastResidentBytes ||= process.resourceUsage().maxRSS * 1024;
  }
  return lastResidentBytes;
}

export function cpuCount(): number {
  // The list is empty if it cannot be read.
  knownCpuCount ||= cpus().length;
  return knownCpuCount || availableParallelism();
}
