/**
 * Runs one node as a child process.
 *
 * The node stops when this process exits, because the IPC channel between them closes (see supervisor-link.ts). The
 * node has its own process group, so that Ctrl-C reaches only this process, which then stops all nodes.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { type Assignment, type NodeMessage, SUPERVISED_FLAG, type SupervisorMessage } from './messages.js';
import { reportExitOf } from './report-exit.js';

/**
 * Each node has about one core. By default, V8 would compile and collect garbage on four more threads in each of them.
 * After a change of the topology, all nodes compile at the same time, and those threads would keep clients waiting.
 */
const ONE_HELPER_THREAD = '--v8-pool-size=1';

const MAX_LINE = 16 * 1024;

export interface NodeCommand {
  /** The path of the `nuthatch` command. */
  readonly program: string;
  readonly args: readonly string[];
  readonly variables: NodeJS.ProcessEnv;
  /** If this is set, the node uses these settings, and ignores its flags and its environment variables. */
  readonly assignment?: Assignment;
}

export interface NodeEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface NodeProcessEvents {
  /** Receives a line of the node's log, which is one JSON object. */
  logged(line: string): void;
  /** Receives a line of standard error, which explains why the node did not start or why Node.js crashed. */
  complained(line: string): void;
  ready(): void;
  heartbeat(): void;
}

export class NodeProcess {
  /** Resolves when the process has exited and all of its output has been read. */
  readonly ended: Promise<NodeEnd>;
  /** Resolves when the node has drained its clients during a shutdown, or has exited. */
  readonly drained: Promise<unknown>;
  readonly #child: ChildProcess;

  constructor({ program, args, variables, assignment }: NodeCommand, events: NodeProcessEvents) {
    const nodeArgs = [ONE_HELPER_THREAD, ...process.execArgv];
    const child = spawn(process.execPath, [...nodeArgs, program, ...args, SUPERVISED_FLAG], {
      env: variables,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: process.platform !== 'win32',
    });
    this.#child = child;
    reportExitOf(child);
    this.send({ kind: 'start', assignment });
    lines(child.stdout, (line) => events.logged(line));
    lines(child.stderr, (line) => events.complained(line));
    this.ended = new Promise((resolve) => {
      child.on('error', (error) => {
        events.complained(error.message);
        if (child.pid === undefined) resolve({ code: 1, signal: null });
      });
      // Unlike 'exit', 'close' is emitted only after the last output has been read.
      child.on('close', (code, signal) => resolve({ code, signal }));
    });
    this.drained = Promise.race([this.#received('drained'), this.ended]);
    child.on('message', ({ kind }: NodeMessage) => {
      if (kind === 'heartbeat') events.heartbeat();
    });
    void this.#received('ready').then(() => events.ready());
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  send(message: SupervisorMessage): void {
    // The empty callback swallows the error that occurs if the process exits at this moment.
    if (this.#child.connected) this.#child.send(message, () => {});
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  #received(kind: NodeMessage['kind']): Promise<void> {
    return new Promise((resolve) => {
      this.#child.on('message', (message: NodeMessage) => {
        if (message.kind === kind) resolve();
      });
    });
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
