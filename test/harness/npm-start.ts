/** Runs `npm start` in this checkout. That starts several processes: npm, its shell, the script, and its children. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { npmEnvironment } from './npm-environment.js';

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const endDeadlineMs = 20_000;

export class NpmStart {
  /** What all these processes have written to standard output. */
  output = '';
  readonly #npm: ChildProcess;
  #hasEnded = false;

  constructor(args: readonly string[], environment: Readonly<Record<string, string>> = {}) {
    this.#npm = spawn('npm', ['start', '--', ...args], {
      cwd: checkout,
      env: { ...npmEnvironment(), ...environment },
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    this.#npm.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.output += text;
    });
    this.#npm.once('close', () => {
      this.#hasEnded = true;
    });
  }

  /** Waits until the output contains the text. */
  async printed(text: string): Promise<void> {
    const closed = once(this.#npm, 'close');
    while (!this.output.includes(text)) {
      if (this.#hasEnded) throw new Error(`npm start exited before it printed "${text}": ${this.output}`);
      await Promise.race([once(this.#npm.stdout as NodeJS.EventEmitter, 'data'), closed]);
    }
  }

  /** Stops npm, and waits until the output is closed, which happens when the last process has exited. */
  async end(): Promise<void> {
    this.#npm.kill('SIGTERM');
    await once(this.#npm, 'close', { signal: AbortSignal.timeout(endDeadlineMs) });
  }

  /** The process id of the script, as found in its output. */
  get pid(): number {
    return Number(/(?:"pid":|kill -USR2 )(\d+)/.exec(this.output)?.[1]);
  }

  /** Kills the remaining processes. */
  kill(): void {
    if (this.#hasEnded) return;
    if (this.pid > 0) process.kill(this.pid, 'SIGKILL');
    this.#npm.kill('SIGKILL');
  }
}
