/**
 * A TCP proxy that makes a server seem far away.
 *
 *   client ── delayMs ──> server ── delayMs ──> client       the first bytes wait for one more round trip, as connecting does
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

export class DistantProxy {
  readonly port: number;
  /** Number of connections so far. */
  connections = 0;
  readonly #server: Server;
  readonly #delayMs: number;
  readonly #sockets = new Set<Socket>();

  private constructor(server: Server, target: number, delayMs: number) {
    this.port = (server.address() as AddressInfo).port;
    this.#server = server;
    this.#delayMs = delayMs;
    server.on('connection', (client: Socket) => {
      this.connections++;
      const far = connect({ port: target, host: '127.0.0.1', noDelay: true });
      this.#pass(client, far, 2 * delayMs);
      this.#pass(far, client, 0);
    });
  }

  static async start(target: number, delayMs: number): Promise<DistantProxy> {
    const server = createServer({ noDelay: true });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return new DistantProxy(server, target, delayMs);
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await once(this.#server.close(), 'close');
  }

  #pass(from: Socket, to: Socket, connectMs: number): void {
    const chunks: Buffer[] = [];
    const openMs = performance.now() + connectMs;
    this.#sockets.add(from);
    from.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      const waitMs = Math.max(0, openMs - performance.now()) + this.#delayMs;
      // The oldest one: timers of different lengths may run in another order.
      setTimeout(() => to.write(chunks.shift() as Buffer), waitMs);
    });
    from.on('error', () => {});
    from.on('close', () => {
      this.#sockets.delete(from);
      to.destroy();
    });
  }
}
