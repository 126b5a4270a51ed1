/**
 * Puts a server at a distance. The proxy runs in the process of the benchmark, so no server or client is charged for
 * its CPU time. Unlike netem, it needs neither privileges nor a kernel module.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { TcpProxy } from '#test/harness/tcp-proxy.js';
import { runAt } from './polling.js';

/** Holds all bytes for `delayMs` in each direction. */
export function startDelayingProxy(port: number, delayMs: number): Promise<TcpProxy> {
  const sendLater = (to: Socket) => (chunk: Buffer) =>
    runAt(performance.now() + delayMs, () => to.write(chunk));
  return TcpProxy.start(port, {
    relay: (client, server) => ({ onClientData: sendLater(server), onServerData: sendLater(client) }),
  });
}

export interface Pinger {
  /** Resolves to the duration of a `PING` in milliseconds. Only one may be in flight. */
  ping(): Promise<number>;
  close(): void;
}

/** Opens a connection that measures the round trip to a cache server. */
export function openPinger(port: number): Pinger {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true });
  return {
    ping: async () => {
      const startMs = performance.now();
      socket.write('PING\r\n');
      await once(socket, 'data');
      return performance.now() - startMs;
    },
    close: () => socket.destroy(),
  };
}
