/**
 * Starts servers as child processes: Nuthatch, Redis, Valkey, or any other program that listens on a port. Each server
 * gets a free port, and is killed when this process exits, even after a crash.
 */
import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { fileURLToPath } from 'node:url';
import { becomesTrue } from './eventually.js';
import { freePort } from './ports.js';

export interface TestServer {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
  /** The exit code or signal with which the process has exited, or undefined while it is running. */
  readonly ended: string | undefined;
  /** The last 20,000 characters that the process has printed. */
  readonly output: string;
  /** Returns the resident memory in bytes. It works only on Linux, and returns 0 elsewhere. */
  residentBytes(): number;
  /** Returns the CPU time that the process has used. It works only on Linux, and returns 0 elsewhere. */
  cpuMs(): number;
  signal(name: NodeJS.Signals): void;
  /** Sends SIGTERM, or SIGKILL if that does not help, and waits until the process has exited. */
  stop(): Promise<void>;
}

export interface StartOptions {
  /** The port on which the server will listen. The default is a free one. */
  readonly port?: number | undefined;
  /** The user that runs the server. The default is the current user. */
  readonly uid?: number | undefined;
  /** Replaces `child_process.spawn`. The benchmarks use this to pin a server to a core. */
  readonly spawn?: Spawn | undefined;
  /**
   * A request that the server must answer before it counts as started. It is sent every millisecond, so that the start
   * can be timed. Without it, the server counts as started once it accepts a connection.
   */
  readonly probe?: string;
}

export type Spawn = (program: string, args: string[], options: SpawnOptions) => ChildProcess;

const START_TIMEOUT_MS = 20_000;
const STOP_TIMEOUT_MS = 5_000;

const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** Returns true if the program can be run with `--version`. */
export function installed(program: string): boolean {
  return spawnSync(program, ['--version'], { stdio: 'ignore' }).status === 0;
}

/** Returns a value for the `skip` option of a test: false if the program is installed, or else how to install it. */
export function missing(program: string, packageName = program): string | false {
  return !installed(program) && `${program} is missing: apt-get install ${packageName}`;
}

/** Works like `missing`, for a redis-server of at least the given version. */
export function missingRedis(least: '6.2' | '7.0' = '7.0'): string | false {
  return (
    !(redisVersion() >= Number(least)) &&
    `redis-server ${least} or newer is missing: apt-get install redis-server`
  );
}

/** Works like `missing`, for tests that compare replies with Redis 7.0. Later versions have other error texts. */
export function missingRedis70(): string | false {
  return (
    redisVersion() !== 7 &&
    'redis-server 7.0, which replies are compared with, is missing: apt-get install redis-server (Debian 12, Ubuntu 24.04)'
  );
}

/** Returns the major and minor version as a number, such as 7.2 for 7.2.8, or NaN if the program is not installed. */
export function redisVersion(program = 'redis-server'): number {
  const { stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return Number(/ v=(\d+\.\d+)/.exec(stdout ?? '')?.[1]);
}

/** Starts a redis-server or valkey-server without persistence. Returns undefined if it is not installed. */
export async function startRedis(
  args: readonly string[] = [],
  program = 'redis-server',
): Promise<TestServer | undefined> {
  if (!installed(program)) return undefined;
  const always = [
    '--save',
    '',
    '--appendonly',
    'no',
    '--maxmemory',
    '256mb',
    '--maxmemory-policy',
    'allkeys-lru',
  ];
  return start(program, (port) => [program, '--port', String(port), ...always, ...args]);
}

/**
 * Starts a Nuthatch server.
 *
 * @param flags Additional flags for `nuthatch start`.
 * @param nodeArgs Arguments for Node.js itself.
 * @param port The default is a free port.
 */
export async function startNuthatch(
  flags: readonly string[] = [],
  nodeArgs: readonly string[] = [],
  port?: number,
): Promise<TestServer> {
  const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));
  const always = ['--max-memory', '256mb', '--log-format', 'json', '--log-level', 'warn'];
  return start(
    'nuthatch',
    (port) => [process.execPath, ...nodeArgs, program, 'start', '--port', String(port), ...always, ...flags],
    { port },
  );
}

/**
 * Starts a server, and resolves when it is listening.
 *
 * @param name Names the server in error messages.
 * @param command Returns the program and its arguments for a port.
 */
export async function start(
  name: string,
  command: (port: number) => string[],
  options: StartOptions = {},
): Promise<TestServer> {
  const { uid, probe, spawn: spawnChild = spawn as Spawn } = options;
  const port = options.port ?? (await freePort());
  const [program, ...args] = command(port);
  const child = spawnChild(program, args, {
    stdio: ['ignore', 'pipe', 'pipe'],
    ...(uid !== undefined && { uid }),
  });
  const server = new ServerProcess(name, port, child);
  const isListening = async (): Promise<boolean> => {
    if (await answers(port, probe)) return true;
    if (server.ended === undefined) return false;
    throw new Error(`${name} did not start (${server.ended}): ${server.output}`);
  };
  const intervalMs = probe === undefined ? 20 : 1;
  if (await becomesTrue(isListening, { timeoutMs: START_TIMEOUT_MS, intervalMs })) return server;
  await server.stop();
  throw new Error(`${name} did not answer on port ${port} within ${START_TIMEOUT_MS} ms: ${server.output}`);
}

/**
 * Returns true if a node replies on the port, even with an error. An accepted connection does not prove that, because a
 * supervisor listens on each port for a moment to find out whether it is free.
 */
export function isServing(port: number, host?: string): Promise<boolean> {
  return answers(port, 'PING\r\n', host);
}

/** Returns true if the port accepts a connection, and also replies to the probe if there is one. */
async function answers(port: number, probe: string | undefined, host = '127.0.0.1'): Promise<boolean> {
  const socket = connect({ port, host, noDelay: true });
  const hasAnswered = await new Promise<boolean>((resolve) => {
    socket.on('connect', () => (probe === undefined ? resolve(true) : socket.write(probe)));
    socket.on('data', () => resolve(true));
    socket.on('error', () => resolve(false));
    socket.on('close', () => resolve(false));
  });
  socket.destroy();
  return hasAnswered;
}

class ServerProcess implements TestServer {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
  ended: string | undefined;
  output = '';
  readonly #child: ChildProcess;

  constructor(name: string, port: number, child: ChildProcess) {
    this.name = name;
    this.port = port;
    this.pid = child.pid ?? 0;
    this.#child = child;
    running.add(child);
    child.once('error', (error) => {
      this.ended ??= error.message;
    });
    child.once('exit', (code, signal) => {
      this.ended ??= signal ? `signal ${signal}` : `exit code ${code}`;
      running.delete(child);
    });
    const take = (chunk: Buffer) => {
      this.output = (this.output + chunk.toString()).slice(-20_000);
    };
    child.stdout?.on('data', take);
    child.stderr?.on('data', take);
  }

  residentBytes(): number {
    return Number(/VmRSS:\s+(\d+) kB/.exec(this.#proc('status'))?.[1] ?? 0) * 1024;
  }

  cpuMs(): number {
    // Fields 14 and 15 hold the user and system time in ticks of 10 ms. Counting starts after the name of the program,
    // which is in parentheses and may contain spaces.
    const fields = this.#proc('stat').split(') ')[1]?.split(' ') ?? [];
    return fields.length > 12 ? (Number(fields[11]) + Number(fields[12])) * 10 : 0;
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exit = once(this.#child, 'exit');
    this.#child.kill('SIGTERM');
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await exit;
    clearTimeout(timer);
  }

  #proc(file: string): string {
    try {
      return readFileSync(`/proc/${this.pid}/${file}`, 'utf8');
    } catch {
      return '';
    }
  }
}
