/**
 * Runs one node as a child process.
 *
 * The node stops when this process exits, because the IPC channel between them closes (see `stopWithParent`). The node
 * has its own process group, so that Ctrl-C reaches only this process, which then stops all nodes.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { ALL_END, STOP_WITH_ME } from '../start/shutdown.js';

const MAX_LINE = 16 * 1024;

export interface NodeEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface NodeProcessEvents {
  /** Receives a line of the node's log, which is one JSON object. */
  logged(line: string): void;
  /** Receives a line of standard error, which explains why the node did not start or why Node.js crashed. */
  complained(line: string): void;
  ended(end: NodeEnd): void;
}

export class NodeProcess {
  readonly #child: ChildProcess;
  #hasEnded = false;

  constructor(
    program: string,
    args: readonly string[],
    variables: NodeJS.ProcessEnv,
    events: NodeProcessEvents,
  ) {
    const child = spawn(process.execPath, [...process.execArgv, program, ...args], {
      env: variables,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: process.platform !== 'win32',
    });
    this.#child = child;
    // The empty callback swallows the error that occurs if the process has already exited.
    child.send(STOP_WITH_ME, () => {});
    lines(child.stdout, (line) => events.logged(line));
    lines(child.stderr, (line) => events.complained(line));
    const ended = (end: NodeEnd) => {
      if (this.#hasEnded) return;
      this.#hasEnded = true;
      events.ended(end);
    };
    child.on('error', (error) => {
      events.complained(error.message);
      if (child.pid === undefined) ended({ code: 1, signal: null });
    });
    // Unlike 'exit', 'close' is emitted only after the last output has been read.
    child.on('close', (code, signal) => ended({ code, signal }));
  }

  get pid(): number | undefined {
    return this.#hasEnded ? undefined : this.#child.pid;
  }

  /** Stops the node without handing its shard over. */
  end(): void {
    if (this.#hasEnded) return;
    this.#child.send(ALL_END, (error) => {
      if (error !== null) this.#child.kill('SIGTERM');
    });
  }

  kill(): void {
    if (!this.#hasEnded) this.#child.kill('SIGKILL');
  }
}

function lines(stream: NodeJS.ReadableStream | null, take: (line: string) => void): void {
  let rest = '';
  stream?.setEncoding('utf8');
  stream?.on('data', (text: string) => {
    const parts = (rest + text).split('\n');
    rest = (parts.pop() ?? '').slice(0, MAX_LINE);
    for (const line of parts) if (line !== '') take(line.slice(0, MAX_LINE));
  });
  stream?.on('end', () => {
    if (rest !== '') take(rest);
  });
}
