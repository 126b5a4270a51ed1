/** Runs the `nuthatch` command as a child process. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

const ownProgram = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));

export interface Ended {
  /** The exit code, or undefined if a signal killed the process. */
  readonly code: number | undefined;
  readonly signal: string | undefined;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly variables?: Readonly<Record<string, string>>;
  readonly input?: string | Buffer;
  /** Arguments for Node.js itself. */
  readonly nodeArgs?: readonly string[];
  /** The path of another version's `main.js`, to run instead of this checkout. */
  readonly program?: string;
  /** A command that runs Node.js in its place, such as `ip netns exec NAME`. */
  readonly prefix?: readonly string[];
}

export async function nuthatch(args: readonly string[], options: RunOptions = {}): Promise<Ended> {
  const command = new Command(args, options);
  command.child.stdin?.end(options.input ?? '');
  return command.ended;
}

/** A running `nuthatch` command. The test is responsible for stopping it. */
export class Command {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  stdout = '';
  stderr = '';
  #waiters: (() => void)[] = [];
  #isOver = false;

  constructor(
    args: readonly string[],
    { variables = {}, nodeArgs = [], program = ownProgram, prefix = [] }: RunOptions = {},
  ) {
    // The developer's own environment variables must not change how the command behaves.
    const own = Object.entries(process.env).filter(
      ([name]) => !name.startsWith('NUTHATCH_') && name !== 'FORCE_COLOR',
    );
    const [command, ...words] = [...prefix, process.execPath, ...nodeArgs, program, ...args];
    this.child = spawn(command, words, {
      stdio: 'pipe',
      env: { ...Object.fromEntries(own), ...variables },
    });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
      this.#wake();
    });
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
      this.#wake();
    });
    this.child.stdin?.on('error', () => {});
    this.ended = once(this.child, 'close').then(([code, signal]: (number | string | null)[]) => {
      this.#isOver = true;
      this.#wake();
      return {
        code: typeof code === 'number' ? code : undefined,
        signal: typeof signal === 'string' ? signal : undefined,
        stdout: this.stdout,
        stderr: this.stderr,
      };
    });
  }

  /** Waits until standard output matches the pattern. */
  async printed(pattern: RegExp): Promise<RegExpExecArray> {
    for (;;) {
      const match = pattern.exec(this.stdout);
      if (match !== null) return match;
      if (this.#isOver)
        throw new Error(`The command exited before it printed ${pattern}: ${this.stdout}${this.stderr}`);
      await new Promise<void>((resolve) => this.#waiters.push(resolve));
    }
  }

  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  #wake(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const wake of waiters) wake();
  }
}

/** Starts a node on a free port, calls `use`, and then kills the node. */
export async function withNode<T>(
  args: readonly string[],
  use: (node: Command, port: number) => Promise<T>,
  options: RunOptions = {},
): Promise<T> {
  const node = new Command(['start', '--port', '0', '--max-memory', '16mb', ...args], options);
  try {
    const [, port] = await node.printed(/ready on \S+:(\d+)/);
    return await use(node, Number(port));
  } finally {
    node.signal('SIGKILL');
    await node.ended;
  }
}
