/**
 * Starts real servers for testing the Lua scripts: redis-server and valkey-server, if they are installed. The servers
 * write nothing to disk, listen on a free port, and are killed when the test process exits at the latest.
 */
import { afterAll, beforeAll, describe } from 'vitest';
import { redisVersion, start, type TestServer } from '#test/harness/servers.js';
import { skipFor } from '#test/harness/skip.js';
import { Connection } from '../../connection/connection.js';
import type { ConnectionOptions } from '../../connection/connection-options.js';

/** A deadline that is long enough even on a busy machine. */
export const PATIENCE_MS = 10_000;

interface ServerProgram {
  readonly name: string;
  /** The reason for skipping the tests, or false if the program is installed. */
  readonly skip: string | false;
}

const serverPrograms: readonly ServerProgram[] = ['redis-server', 'valkey-server']
  .map((name) => ({ name, isInstalled: redisVersion(name) >= 7 }))
  // A missing redis-server is reported as skipped tests, whereas valkey-server is optional.
  .filter(({ name, isInstalled }) => isInstalled || name === 'redis-server')
  .map(({ name, isInstalled }) => ({
    name,
    skip: isInstalled ? false : `${name} 7.0 or newer is missing: apt-get install ${name}`,
  }));

class RedisProcess {
  readonly port: number;
  readonly #server: TestServer;
  readonly #connections: Connection[] = [];

  private constructor(server: TestServer) {
    this.port = server.port;
    this.#server = server;
  }

  static async start(program: string, args: readonly string[] = []): Promise<RedisProcess> {
    const command = (port: number) => [
      program,
      '--port',
      String(port),
      '--save',
      '',
      '--appendonly',
      'no',
      ...args,
    ];
    const server = new RedisProcess(await start(program, command));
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
    this.#server.signal('SIGKILL');
    await this.#server.stop();
  }
}

/** Defines a suite for each kind of server. Each suite has its own server process, which `connect` connects to. */
export function onEachServer(title: string, body: (connect: () => Promise<Connection>) => void): void {
  for (const { name, skip } of serverPrograms) {
    describe(`${title} on ${name}`, skipFor(skip), () => {
      let server: RedisProcess;
      beforeAll(async () => {
        server = await RedisProcess.start(name);
      });
      afterAll(() => server?.stop());
      body(() => server.connect());
    });
  }
}
