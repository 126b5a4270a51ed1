/**
 * A TCP proxy with which a test controls the network between clients and a server.
 *
 *   client --> proxy.port --> proxy.targetPort
 *
 * `hang` stops all traffic, and `cut` closes all connections. To delay, hold back or rewrite bytes, pass a `relay`.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/**
 * Is called with the two sockets of each new connection, and returns the handlers for its bytes. A direction without a
 * handler is forwarded unchanged.
 */
export type Relay = (
  client: Socket,
  server: Socket,
) => {
  readonly onClientData?: (chunk: Buffer) => void;
  readonly onServerData?: (chunk: Buffer) => void;
};

export interface TcpProxyOptions {
  /** The loopback address on which the proxy listens. The default is 127.0.0.1, where the server always listens. */
  readonly host?: string;
  /** The port on which the proxy listens. The default is a free one. */
  readonly port?: number;
  readonly relay?: Relay;
}

export class TcpProxy {
  /** The port of the server. As with a DNS record, a change affects only new connections. */
  targetPort: number;
  /** The number of connections that the proxy has accepted so far. */
  connections = 0;

  readonly #listener = createServer({ pauseOnConnect: true });
  readonly #sockets = new Set<Socket>();
  readonly #relay: Relay | undefined;
  #port = 0;
  #isHanging = false;

  private constructor(targetPort: number, relay: Relay | undefined) {
    this.targetPort = targetPort;
    this.#relay = relay;
    this.#listener.on('connection', (client: Socket) => this.#accept(client));
  }

  static async start(targetPort: number, options: TcpProxyOptions = {}): Promise<TcpProxy> {
    const { host = '127.0.0.1', port = 0, relay } = options;
    const proxy = new TcpProxy(targetPort, relay);
    await once(proxy.#listener.listen(port, host), 'listening');
    proxy.#port = (proxy.#listener.address() as AddressInfo).port;
    return proxy;
  }

  /** The port to which clients connect. */
  get port(): number {
    return this.#port;
  }

  /** Stops forwarding in both directions until `resume` is called. New connections are still accepted. */
  hang(): void {
    this.#isHanging = true;
    for (const socket of this.#sockets) socket.pause();
  }

  resume(): void {
    this.#isHanging = false;
    for (const socket of this.#sockets) socket.resume();
  }

  /** Closes all open connections. Clients can reconnect. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async stop(): Promise<void> {
    // A client that connects right now would otherwise stay paused, and the listener would never close.
    this.#isHanging = false;
    this.cut();
    await once(this.#listener.close(), 'close');
  }

  #accept(client: Socket): void {
    this.connections++;
    const server = connect(this.targetPort, '127.0.0.1');
    const handlers = this.#relay?.(client, server);
    this.#forward(client, server, handlers?.onClientData);
    this.#forward(server, client, handlers?.onServerData);
  }

  #forward(from: Socket, to: Socket, onData: ((chunk: Buffer) => void) | undefined): void {
    this.#sockets.add(from);
    from.setNoDelay();
    from.on('data', onData ?? ((chunk: Buffer) => to.write(chunk)));
    // Every error is followed by a 'close' event.
    from.on('error', () => {});
    from.on('close', () => {
      this.#sockets.delete(from);
      to.destroy();
    });
    if (this.#isHanging) from.pause();
    else from.resume();
  }
}
