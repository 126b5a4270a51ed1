/**
 * Reads CPU time and memory of a process from /proc.
 *
 * CPU time is the sum of `task/TID/schedstat` (nanoseconds) over all threads, or, if the kernel does not provide it,
 * utime + stime of `stat` in ticks of 10 ms.
 */
import { readdirSync, readFileSync } from 'node:fs';

const MS_PER_TICK = 10;

/** CPU time of all threads so far, in milliseconds. */
export function cpuMs(pid: number): number {
  let total = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const text = readOrNothing(`/proc/${pid}/task/${thread}/schedstat`);
    if (text === undefined) return cpuMsFromTicks(pid);
    total += Number(text.slice(0, text.indexOf(' '))) / 1e6;
  }
  return total;
}

/** The CPU time of the main thread so far, in milliseconds. The other threads of Node.js mostly collect garbage and compile. */
export function mainThreadCpuMs(pid: number): number {
  const text = readOrNothing(`/proc/${pid}/task/${pid}/schedstat`);
  return text === undefined ? cpuMsFromTicks(pid) : Number.parseInt(text, 10) / 1e6;
}

/** Returns the command line and the CPU time of each running child process. */
export function childrenOf(pid: number): { title: string; ms: number }[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1')
    .split(' ')
    .flatMap((child) => {
      try {
        return { title: readFileSync(`/proc/${Number(child)}/cmdline`, 'latin1'), ms: cpuMs(Number(child)) };
      } catch {
        // The process has just ended.
        return [];
      }
    });
}

/** The CPU time of a process and of all its children so far, in milliseconds. */
export function familyCpuMs(pid: number): number {
  return childrenOf(pid).reduce((total, { ms }) => total + ms, cpuMs(pid) + childrenCpuMs(pid));
}

/** Resident memory in bytes, now or at most. */
export function residentBytes(pid: number, which: 'VmRSS' | 'VmHWM' = 'VmRSS'): number {
  const text = readFileSync(`/proc/${pid}/status`, 'latin1');
  const match = new RegExp(`^${which}:\\s+(\\d+) kB`, 'm').exec(text);
  if (match === null) throw new Error(`/proc/${pid}/status has no ${which}`);
  return Number(match[1]) * 1024;
}

/** CPU time of the child processes that have ended, in milliseconds. */
export function childrenCpuMs(pid: number): number {
  const fields = statFields(pid);
  return (Number(fields[13]) + Number(fields[14])) * MS_PER_TICK;
}

function cpuMsFromTicks(pid: number): number {
  const fields = statFields(pid);
  return (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK;
}

function statFields(pid: number): string[] {
  const text = readFileSync(`/proc/${pid}/stat`, 'latin1');
  // The name in the second field may contain blanks and parentheses, so fields are counted after its last one.
  return text.slice(text.lastIndexOf(')') + 2).split(' ');
}

function readOrNothing(path: string): string | undefined {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return undefined;
  }
}
