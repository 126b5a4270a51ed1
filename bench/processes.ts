/**
 * Child processes of a bench, pinned to cores.
 *
 *   core 0: the servers, one busy at a time        core 1: the load generator (and the bench, idle while it measures)
 *
 * All children are ended with the bench, also after an exception, Ctrl-C or SIGTERM. Without `taskset` they are not
 * pinned, and the results say so.
 */
import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** Whether `taskset` is installed. */
export const pinning: boolean = spawnSync('taskset', ['--version']).status === 0;

/**
 * Where the kernel schedules by session, priorities count only within a session. Therefore each child gets its own
 * session, and the session gets the priority. This needs root.
 */
const PRIORITY = '-15';
let prefers = false;

/** Whether the next children, servers and load alike, have priority over other processes. */
export function preferChildren(preferred: boolean): void {
  prefers = preferred;
}

const children = new Set<ChildProcess>();
const directories = new Set<string>();

/**
 * Starts a command on one core, or on any with `undefined`. The id is that of the command, since taskset replaces
 * itself.
 */
export function spawnPinned(
  core: number | undefined,
  command: string,
  args: string[],
  options: SpawnOptions,
): ChildProcess {
  const detached = { ...options, detached: true };
  const child =
    pinning && core !== undefined
      ? spawn('taskset', ['-c', String(core), command, ...args], detached)
      : spawn(command, args, detached);
  if (prefers && child.pid !== undefined) prefer(child.pid);
  children.add(child);
  child.once('exit', () => children.delete(child));
  child.once('error', () => children.delete(child));
  return child;
}

/** Moves all threads of a running process to these cores. */
export function pin(pid: number, ...cores: number[]): void {
  if (pinning) spawnSync('taskset', ['--all-tasks', '--cpu-list', '--pid', cores.join(','), String(pid)]);
}

function prefer(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, PRIORITY);
  } catch {
    // Not root, or a kernel without sessions: the results are only noisier.
  }
}

/** Sends SIGTERM, and SIGKILL after `graceMs`. */
export async function stopChild(child: ChildProcess, graceMs = 5000): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  await new Promise<void>((resolve) => {
    const timer = setTimeout(() => child.kill('SIGKILL'), graceMs);
    child.once('exit', () => {
      clearTimeout(timer);
      resolve();
    });
    child.kill('SIGTERM');
  });
}

/** Runs a compiled script as a child on `core`, sends it one message, and returns its answer. */
export function askChild<Question extends object, Answer>(
  core: number,
  script: URL,
  question: Question,
  nodeArguments: string[] = [],
): Promise<Answer> {
  const child = spawnPinned(core, process.execPath, [...nodeArguments, fileURLToPath(script)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  return new Promise<Answer>((resolve, reject) => {
    let answer: { value: Answer } | undefined;
    child.once('message', (message) => {
      answer = { value: message as Answer };
    });
    child.once('error', reject);
    child.once('exit', (code, signal) => {
      if (answer !== undefined) resolve(answer.value);
      else reject(new Error(`${script.pathname} ended without a result (${signal ?? `exit code ${code}`})`));
    });
    child.send(question);
  });
}

/** The script side of `askChild`: answers one message if `scriptUrl` is the running program, otherwise does nothing. */
export function answerAsChild<Question, Answer extends object>(
  scriptUrl: string,
  answer: (question: Question) => Answer | Promise<Answer>,
): void {
  if (scriptUrl !== pathToFileURL(process.argv[1] ?? '').href) return;
  process.once('message', async (question) => {
    const answered = await answer(question as Question);
    process.send?.(answered, () => process.disconnect());
  });
}

/** A child that answers each message with one of its own. */
export interface RunningScript {
  readonly child: ChildProcess;
  /** Rejects if the child ends. */
  ask(question: object | string): Promise<unknown>;
}

/** Runs a compiled script as a child on any core. Resolves when it has answered `task`. */
export async function startScript(
  script: URL,
  task: object,
  node = process.execPath,
  nodeArguments: readonly string[] = [],
): Promise<RunningScript> {
  const child = spawnPinned(undefined, node, [...nodeArguments, fileURLToPath(script)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const ended = once(child, 'exit').then(([code, signal]) => {
    throw new Error(`${script.pathname} has ended (${signal ?? `code ${code}`})`);
  });
  ended.catch(() => {});
  const ask = async (question: object | string): Promise<unknown> => {
    const answer = once(child, 'message');
    child.send(question);
    return (await Promise.race([answer, ended]))[0];
  };
  await ask(task);
  return { child, ask };
}

/** A temporary directory that is removed with the bench. */
export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-bench-'));
  directories.add(directory);
  return directory;
}

const removedAtExit: string[] = [];

/** The listener is added late, so that it runs after the test harness has killed the server that writes to the directory. */
export function removeAtExit(directory: string): void {
  if (removedAtExit.push(directory) === 1) process.once('exit', () => removedAtExit.forEach(removeDirectory));
}

export function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  directories.delete(directory);
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Ends all children and removes all temporary directories. */
export async function stopEverything(): Promise<void> {
  await Promise.all([...children].map((child) => stopChild(child)));
  for (const directory of directories) removeDirectory(directory);
}

function killEverything(): void {
  for (const child of children) child.kill('SIGKILL');
  for (const directory of directories) removeDirectory(directory);
}

process.on('exit', killEverything);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => {
    killEverything();
    process.exit(130);
  });
}
