/**
 * Reads single key presses from the terminal, without waiting for Enter.
 *
 * This requires raw mode, in which the terminal no longer turns Ctrl-C and Ctrl-Z into signals, so this module sends
 * the signals itself. A background process must not change the mode of the terminal, or the system would suspend it.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

const CTRL_C = '\u0003';
const CTRL_Z = '\u001a';

/** If Ctrl-Z has not suspended the process after this time, there is no shell with job control, and reading resumes. */
const SUSPEND_MS = 100;

export type KeyInput = NodeJS.ReadableStream & {
  readonly isTTY?: boolean;
  setRawMode?(isRaw: boolean): unknown;
};

/** The operating system functions that `listenToKeys` uses. Tests replace them. */
export interface KeyHost {
  readonly isInForeground: () => boolean;
  readonly signal: (to: 'process' | 'group', name: NodeJS.Signals) => void;
}

const thisHost: KeyHost = {
  isInForeground,
  signal: (to, name) => process.kill(to === 'group' ? 0 : process.pid, name),
};

/**
 * Calls `pressed` for each key, and returns a function that stops listening and restores the terminal. Does nothing and
 * returns undefined if the input is not a terminal, or if the process is in the background.
 */
export function listenToKeys(
  input: KeyInput,
  pressed: (key: string) => void,
  { isInForeground, signal }: KeyHost = thisHost,
): (() => void) | undefined {
  if (input.isTTY !== true || !isInForeground()) return undefined;
  let resumeTimer: NodeJS.Timeout | undefined;
  const take = () => {
    clearTimeout(resumeTimer);
    if (!isInForeground()) return;
    input.setRawMode?.(true);
    input.resume();
  };
  const release = () => {
    input.setRawMode?.(false);
    input.pause();
  };
  const suspend = () => {
    release();
    signal('group', 'SIGTSTP');
    resumeTimer = setTimeout(take, SUSPEND_MS).unref();
  };
  const typed = (bytes: Buffer) => {
    for (const key of bytes.toString()) {
      if (key === CTRL_C) signal('process', 'SIGINT');
      else if (key === CTRL_Z) suspend();
      else pressed(key);
    }
  };
  input.on('data', typed);
  process.on('SIGCONT', take);
  take();
  return () => {
    clearTimeout(resumeTimer);
    process.off('SIGCONT', take);
    input.off('data', typed);
    release();
  };
}

function isInForeground(): boolean {
  const { pid, platform } = process;
  if (platform === 'win32') return true;
  if (platform === 'linux') {
    // pid (name) state parent group session terminal foreground-group ...
    const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    return fields[2] === fields[5];
  }
  const { stdout } = spawnSync('ps', ['-o', 'pgid=,tpgid=', '-p', String(pid)], { encoding: 'utf8' });
  const [group, foreground] = stdout.trim().split(/\s+/);
  return group === foreground;
}
