/**
 * Starts real servers for testing the Lua scripts: redis-server and valkey-server, if they are installed. The servers
 * write nothing to disk, listen on a free port, and are killed when the test process exits at the latest.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, before, describe } from 'node:test';
import { Connection, type ConnectionOptions } from '../../index.js';

/** A deadline that is long enough even on a busy machine. */
export const PATIENCE_MS = 10_000;

interface ServerProgram {
  readonly name: string;
  /** The reason for skipping the tests, or false if the program is installed. */
  readonly skip: string | false;
}

const serverPrograms: readonly ServerProgram[] = ['redis-server', 'valkey-server']
  .map((name) => ({ name, isInstalled: isOfUse(name) }))
  // A missing redis-server is reported as skipped tests, whereas valkey-server is optional.
  .filter(({ name, isInstalled }) => isInstalled || name === 'redis-server')
  .map(({ name, isInstalled }) => ({
    name,
    skip: isInstalled ? false : `${name} 7.0 or newer is missing: apt-get install ${name}`,
  }));

/** Returns true if version 7.0 or newer is installed. */
function isOfUse(program: string): boolean {
  const { stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return / v=([7-9]|\d\d)\./.test(stdout ?? '');
}

class RedisProcess {
  readonly port: number;
  readonly #child: ChildProcess;
  readonly #connections: Connection[] = [];

  private constructor(port: number, child: ChildProcess) {
    this.port = port;
    this.#child = child;
  }

  static async start(program: string, args: readonly string[] = []): Promise<RedisProcess> {
    const port = await freePort();
    const all = ['--port', String(port), '--save', '', '--appendonly', 'no', ...args];
    const child = spawn(program, all, { stdio: 'ignore' });
    process.once('exit', () => child.kill('SIGKILL'));
    const server = new RedisProcess(port, child);
    await server.connect();
    return server;
  }

  /** Opens a connection, which is closed when the server stops. */
  async connect(options: ConnectionOptions = {}): Promise<Connection> {
    const connection = new Connection({
      port: this.port,
      deadlineMs: PATIENCE_MS,
      connectDeadlineMs: PATIENCE_MS,
      ...options,
    });
    this.#connections.push(connection);
    await connection.ready();
    return connection;
  }

  async stop(): Promise<void> {
    for (const connection of this.#connections) connection.close();
    const exit = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exit;
  }
}

/** Defines a suite for each kind of server. Each suite has its own server process, which `connect` connects to. */
export function onEachServer(title: string, body: (connect: () => Promise<Connection>) => void): void {
  for (const { name, skip } of serverPrograms) {
    describe(`${title} on ${name}`, { skip }, () => {
      let server: RedisProcess;
      before(async () => {
        server = await RedisProcess.start(name);
      });
      after(() => server?.stop());
      body(() => server.connect());
    });
  }
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  server.close();
  await once(server, 'close');
  if (address === null || typeof address === 'string') throw new Error('a TCP server has a port');
  return address.port;
}
