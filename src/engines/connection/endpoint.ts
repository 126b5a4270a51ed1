import type { ServerGreeting } from './connection-event.js';

/** The host and port of a server. */
export interface ServerPlace {
  readonly host: string;
  readonly port: number;
}

/**
 * Tracks which server is the primary. All connections to that primary share one endpoint. `SentinelGroup` asks
 * Sentinels for the primary, and `PrimaryEndpoint` detects DNS-based failovers.
 */
export interface Endpoint {
  /** The name that error messages use for the server. Default: the connection's host and port. */
  readonly name?: string;
  /** The number of times that the primary has moved to another server. */
  readonly moves: number;
  /** False while the primary could move without the endpoint hearing of it. Only Sentinels have a quorum. */
  readonly hasQuorum?: boolean;
  /**
   * Finds the primary before each attempt to connect. If the endpoint does not have this method, the connection uses
   * its own host and port.
   */
  locate?(): Promise<ServerPlace>;
  /**
   * Registers a connection.
   *
   * @param renew A function that makes the connection reconnect. The endpoint calls it when the primary moves.
   */
  add(renew: () => void): void;
  /** Unregisters a connection. Pass the same `renew` function that was passed to `add`. */
  remove(renew: () => void): void;
  /**
   * Called after the handshake. Returns true if the connection may use this server.
   *
   * @param server The server information from the handshake.
   * @param moves The value that the endpoint's `moves` property had when the connection opened its socket.
   */
  accepts(server: ServerGreeting, moves: number): boolean;
  /**
   * Returns true if an error reply shows that the primary has moved. The connection then reconnects.
   *
   * @param replyCode The first word of the error reply, such as "READONLY".
   * @param nowMs The current time of the monotonic clock, in milliseconds.
   */
  isMoved(replyCode: string, nowMs: number): boolean;
  /** Called when a connection leaves its server because it has found a better one at the same address. */
  left?(): void;
}
