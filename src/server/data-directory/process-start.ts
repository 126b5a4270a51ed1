/**
 * When a process started, to distinguish it from a later one with the same id. On Linux: boot id and start time in
 * ticks, such as 'd0c1f2a9e377-81230412'. Elsewhere: the start time from `ps`.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

const PS_TIMEOUT_MS = 5_000;

/** Undefined if there is no such process; '' if its start time is unknown. */
export function processStart(pid: number): string | undefined {
  if (!exists(pid)) return undefined;
  return process.platform === 'linux' ? linuxMark(pid) : psMark(pid);
}

function exists(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // EPERM: it exists, but belongs to another user.
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

function linuxMark(pid: number): string | undefined {
  try {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').replaceAll(/[^0-9a-f]/g, '');
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The program's name, in parentheses, may contain blanks and parentheses.
    const [state, ...fields] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    // A zombie keeps its id, but uses no files.
    if (state === 'Z' || state === 'X') return undefined;
    return `${boot.slice(0, 12)}-${fields[18]}`;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH' ? undefined : '';
  }
}

function psMark(pid: number): string {
  try {
    const output = execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], {
      encoding: 'utf8',
      timeout: PS_TIMEOUT_MS,
      stdio: ['ignore', 'pipe', 'ignore'],
      env: { ...process.env, LC_ALL: 'C', TZ: 'UTC' },
    });
    return output
      .trim()
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, '-');
  } catch {
    return '';
  }
}
