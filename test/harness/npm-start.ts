/** Runs `npm start` in this checkout: npm, its shell, the command, and the processes that it starts. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const endDeadlineMs = 20_000;

export class NpmStart {
  /** The output of all of them. */
  output = '';
  readonly #npm: ChildProcess;
  #hasEnded = false;

  constructor(args: readonly string[], environment: Readonly<Record<string, string>> = {}) {
    this.#npm = spawn('npm', ['start', '--', ...args], {
      cwd: checkout,
      env: { ...process.env, ...environment },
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
      if (this.#hasEnded) throw new Error(`npm start ended before it said "${text}": ${this.output}`);
      await Promise.race([once(this.#npm.stdout as NodeJS.EventEmitter, 'data'), closed]);
    }
  }

  /** Stops npm, and waits until the output is closed, which happens when the last of the processes has ended. */
  async end(): Promise<void> {
    this.#npm.kill('SIGTERM');
    await once(this.#npm, 'close', { signal: AbortSignal.timeout(endDeadlineMs) });
  }

  /** The process id of the command, from its output. */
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
