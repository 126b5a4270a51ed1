/**
 * The memory that this process may use: that of the machine, or less if a cgroup limits it.
 *
 * `process.constrainedMemory()` ignores the groups above that of the process (libuv 1.46 to 1.51), and so would miss
 * the limit of a slice or pod.
 */
import { totalmem } from 'node:os';
import { posix } from 'node:path';
import { cgroups } from './cgroups.js';

export interface MemoryLimit {
  readonly bytes: number;
  /** Undefined if it is the machine's memory. */
  readonly file: string | undefined;
}

export const DEFAULT_MEMORY_SHARE = 0.5;

/** `root` is put before every path, for tests. */
export function memoryLimit(root = '/', machineBytes: number = totalmem()): MemoryLimit {
  let limit: MemoryLimit = { bytes: machineBytes, file: undefined };
  for (const { version, directory, read } of cgroups('memory', root)) {
    for (const name of version === 2 ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes']) {
      const text = read(name);
      // "max", and the huge number of version 1, mean no limit.
      const bytes = /^\d+$/.test(text) ? Number(text) : Infinity;
      if (bytes < limit.bytes) limit = { bytes, file: posix.join(directory, name) };
    }
  }
  return limit;
}

export function defaultMemoryBytes(limit: MemoryLimit = memoryLimit()): number {
  return Math.floor(limit.bytes * DEFAULT_MEMORY_SHARE);
}
