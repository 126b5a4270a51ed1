/**
 * Starts servers as child processes: a node, and a real redis-server to compare with. Each gets a free port, writes
 * nothing to disk, and is stopped by its process id, even if the test run crashes.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { fileURLToPath } from 'node:url';

export interface TestServer {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
  /** Why the process ended by itself; undefined while it runs. */
  readonly ended: string | undefined;
  /** What the process has printed so far. */
  readonly output: string;
  /** Resident memory in bytes. 0 except on Linux; tests that need it are then skipped. */
  residentBytes(): number;
  /** CPU time of the process so far, in ms. 0 except on Linux. */
  cpuMs(): number;
  signal(name: NodeJS.Signals): void;
  /** Ends the process and waits for it. */
  stop(): Promise<void>;
}

const startDeadlineMs = 20_000;

/** Whether the program can be run with `--version`. */
export function installed(program: string): boolean {
  return spawnSync(program, ['--version'], { stdio: 'ignore' }).status === 0;
}

/** Why tests that need this program are skipped; false if it is installed. */
export function missing(program: string, packageName = program): string | false {
  return !installed(program) && `${program} is missing: apt-get install ${packageName}`;
}

/** The same for the redis-server on which caches are tested. */
export function missingRedis(least: '6.2' | '7.0' = '7.0'): string | false {
  return (
    !(redisVersion() >= Number(least)) &&
    `redis-server ${least} or newer is missing: apt-get install redis-server`
  );
}

/** Why replies are not compared with those of Redis; false if they are. Later versions have other error texts. */
export function missingRedis70(): string | false {
  return (
    redisVersion() !== 7 &&
    'redis-server 7.0, which replies are compared with, is missing: apt-get install redis-server (Debian 12, Ubuntu 24.04)'
  );
}

/** 7.2 for version 7.2.8; NaN if the program is not installed. */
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

/** Starts a node with these flags, on a free port if none is given. `nodeArgs`: arguments of Node.js itself. */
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
    undefined,
    port,
  );
}

/**
 * A port on which nothing listens now. It is below the range from which the system assigns ports, so that no other
 * program gets it before the server listens.
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = 20_000 + Math.floor(Math.random() * 12_000);
    const server = createServer().listen(port, '127.0.0.1');
    const isFree = await once(server, 'listening').then(
      () => true,
      (error: NodeJS.ErrnoException) => {
        if (error.code !== 'EADDRINUSE') throw error;
        return false;
      },
    );
    if (!isFree) continue;
    server.close();
    await once(server, 'close');
    return port;
  }
}

/** Starts a program that listens on the port `given`, or else on a free one. `uid`: the user that runs it. */
export async function start(
  name: string,
  command: (port: number) => string[],
  uid?: number,
  given?: number,
): Promise<TestServer> {
  const port = given ?? (await freePort());
  const [program, ...args] = command(port);
  const child = spawn(program, args, {
    stdio: ['ignore', 'pipe', 'pipe'],
    ...(uid !== undefined && { uid }),
  });
  const server = new ServerProcess(name, port, child);
  const until = performance.now() + startDeadlineMs;
  while (!(await answers(port))) {
    if (server.ended !== undefined)
      throw new Error(`${name} did not start (${server.ended}): ${server.output}`);
    if (performance.now() > until) {
      await server.stop();
      throw new Error(
        `${name} did not answer on port ${port} within ${startDeadlineMs} ms: ${server.output}`,
      );
    }
  }
  return server;
}

/** Whether a connection to the port is accepted. If not, it returns after 20 ms, so that callers need not wait. */
async function answers(port: number): Promise<boolean> {
  const socket = connect({ port, host: '127.0.0.1' });
  const accepted = await new Promise<boolean>((resolve) => {
    socket.on('connect', () => resolve(true));
    socket.on('error', () => setTimeout(resolve, 20, false));
  });
  socket.destroy();
  return accepted;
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
    const killWithUs = () => child.kill('SIGKILL');
    process.once('exit', killWithUs);
    child.once('error', (error) => {
      this.ended ??= error.message;
    });
    child.once('exit', (code, signal) => {
      this.ended ??= signal ? `signal ${signal}` : `exit code ${code}`;
      process.removeListener('exit', killWithUs);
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
    // Fields 14 and 15, in ticks of 10 ms. The name of the program is in parentheses before them, and may have spaces.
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
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), 5_000);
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
