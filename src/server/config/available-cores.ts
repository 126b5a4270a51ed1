/** The CPU cores that this process may keep busy: those that it may run on, or fewer if a cgroup has a quota. */
import { availableParallelism } from 'node:os';
import { cgroups } from './cgroups.js';

/**
 * A quota is rounded down, but not below 1. The kernel pauses all processes of a group that has used up its quota, so
 * an additional process for a fraction of a core would stall the others.
 *
 * @param root A directory that is put before every path, for tests.
 */
export function availableCores(root = '/', machineCores: number = availableParallelism()): number {
  let cores = machineCores;
  for (const { version, read } of cgroups('cpu', root)) {
    const [quotaUs, periodUs] =
      version === 2 ? read('cpu.max').split(' ') : [read('cpu.cfs_quota_us'), read('cpu.cfs_period_us')];
    // A group without a quota has "max" or -1 in its file.
    const quota = Number(quotaUs) / Number(periodUs);
    if (quota > 0) cores = Math.min(cores, Math.max(1, Math.floor(quota)));
  }
  return cores;
}
