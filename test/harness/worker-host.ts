/**
 * Runs the worker processes of the torture tests and the soak test. A worker gets its settings as an argument, and sends messages
 * to its parent. It exits when the parent disconnects, and may treat SIGTERM as a request to finish its work.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

export interface Worker {
  readonly name: string;
  readonly child: ChildProcess;
  readonly exited: Promise<unknown>;
  isFrozen: boolean;
}

/** The host adds these to the settings of each worker. */
export interface Identity {
  readonly name: string;
  readonly seed: number;
}

/** A frozen process would not notice that its parent has exited. */
const children = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});

export abstract class WorkerHost<W extends Worker, Settings extends Identity, Message> {
  /** All workers so far, including those that have exited. */
  readonly started: W[] = [];
  readonly #running = new Set<W>();
  readonly #program: string;
  readonly #seed: number;

  constructor(program: URL, seed: number) {
    this.#program = fileURLToPath(program);
    this.#seed = seed;
  }

  /** The workers that are running or frozen, and have not been told to end. */
  get workers(): W[] {
    return [...this.#running];
  }

  /** Resolves when the workers have exited. */
  async end(workers: readonly W[], signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    for (const worker of workers) {
      this.#running.delete(worker);
      worker.child.kill(signal);
      worker.child.kill('SIGCONT');
    }
    await Promise.all(workers.map(({ exited }) => exited));
  }

  async whileFrozen(workers: readonly W[], work: () => Promise<unknown>): Promise<void> {
    for (const worker of workers) this.setFrozen(worker, true);
    await work().finally(() => {
      for (const worker of workers) this.setFrozen(worker, false);
    });
  }

  protected setFrozen(worker: W, isFrozen: boolean): void {
    worker.isFrozen = isFrozen;
    worker.child.kill(isFrozen ? 'SIGSTOP' : 'SIGCONT');
  }

  /** @param node The command that starts Node.js, with its flags. */
  protected start(
    settings: Omit<Settings, keyof Identity>,
    state: Omit<W, keyof Worker>,
    node = [process.execPath],
  ): W {
    const number = this.started.length + 1;
    const name = `process ${number}`;
    const argument = JSON.stringify({ ...settings, name, seed: this.#seed * 1_000 + number });
    const child = spawn(node[0], [...node.slice(1), this.#program, argument], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    });
    const worker = { ...state, name, child, exited: once(child, 'exit'), isFrozen: false } as Worker as W;
    children.add(child);
    this.started.push(worker);
    this.#running.add(worker);
    child.on('message', (message) => this.onMessage(worker, message as Message));
    child.on('exit', (code, signal) => {
      children.delete(child);
      // A terminal sends Ctrl-C to the children too.
      const isUnexpected = this.#running.delete(worker) && signal !== 'SIGINT';
      this.onExit(worker, `${name} has exited with ${signal ?? code}.`, isUnexpected);
    });
    return worker;
  }

  protected abstract onMessage(worker: W, message: Message): void;

  protected abstract onExit(worker: W, text: string, isUnexpected: boolean): void;
}

/** A worker calls this to get its settings, and the function that sends a message to its parent. */
export function joinHost<Settings, Message>(): [settings: Settings, send: (message: Message) => void] {
  process.once('disconnect', () => process.exit(0));
  return [JSON.parse(process.argv[2]), (message) => void process.send?.(message, () => {})];
}
