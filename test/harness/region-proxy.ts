/**
 * A TCP proxy between two regions, in front of a server that listens on another loopback address. It tells clients apart
 * by the name that they give with HELLO:
 *
 *   clients named `FAR_NAME` --> 40 ms --> server        cut: bytes wait, as they do in a network that loses packets
 *   all others               ------------> server
 */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/** Of clients in the other region. */
export const FAR_NAME = 'other-region';
const ONE_WAY_MS = 40;

export class RegionProxy {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #held: (() => void)[] = [];
  #isCut = false;

  private constructor(server: Server, port: number, targetHost: string) {
    this.#server = server;
    server.on('connection', (client: Socket) => this.#join(client, connect(port, targetHost)));
  }

  static async start(host: string, port: number, targetHost: string): Promise<RegionProxy> {
    const server = createServer({ noDelay: true });
    const proxy = new RegionProxy(server, port, targetHost);
    server.listen(port, host);
    await once(server, 'listening');
    return proxy;
  }

  cut(): void {
    this.#isCut = true;
  }

  heal(): void {
    this.#isCut = false;
    for (const send of this.#held.splice(0)) send();
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
    await once(this.#server, 'close');
  }

  #join(client: Socket, server: Socket): void {
    let isFar: boolean | undefined;
    const pass = (to: Socket, chunk: Buffer): void => {
      if (isFar !== true) {
        to.write(chunk);
        return;
      }
      // Timers of the same length keep their order.
      const send = (): void => {
        setTimeout(() => !to.destroyed && to.write(chunk), ONE_WAY_MS);
      };
      if (this.#isCut) this.#held.push(send);
      else send();
    };
    client.on('data', (chunk: Buffer) => {
      isFar ??= chunk.includes(FAR_NAME);
      pass(server, chunk);
    });
    server.on('data', (chunk: Buffer) => pass(client, chunk));
    for (const [one, other] of [
      [client, server],
      [server, client],
    ]) {
      this.#sockets.add(one);
      one.setNoDelay();
      one.on('error', () => {});
      one.on('close', () => {
        this.#sockets.delete(one);
        other.destroy();
      });
    }
  }
}
