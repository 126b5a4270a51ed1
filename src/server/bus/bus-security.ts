/**
 * How a node protects its connections with other nodes: what it dials with, and what it accepts. A node can accept more
 * than it dials with, so a running cluster can change both its secret and its use of TLS in three passes:
 *
 *                        before      pass 1      pass 2      pass 3
 *   dials with           old         old         new         new
 *   accepts              old         both        both        new
 *   secret, secondary    A           A, B        B, A        B
 *   busTls               off         accept      dial        require
 *
 * Nodes that are at most one pass apart can talk to each other.
 *
 * With TLS, the dialer verifies the certificate's chain, but not its names, and presents no certificate itself. The
 * handshake of the bus identifies both nodes, and is bound to the TLS session: see handshake.ts.
 */
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext, TLSSocket } from 'node:tls';
import { STREAM_MARK } from '../connection/stream-mark.js';
import { type CertificateFacts, certificateFacts, type TlsOptions } from '../connection/tls-options.js';
import { BusError } from './bus-error.js';
import { ClusterSecret } from './cluster-secret.js';

export const busTlsModes = ['off', 'accept', 'dial', 'require'] as const;
/**
 * Whether the connections between nodes use TLS. With `'accept'`, a node accepts both TLS and plain connections, but
 * opens plain ones. With `'dial'`, it accepts both, and opens TLS connections. With `'require'`, it uses only TLS.
 */
export type BusTls = (typeof busTlsModes)[number];

/** Plain data, which can be sent to another thread. */
export interface BusSettings {
  /** An empty string means none, which is allowed on loopback only. */
  readonly secret: string;
  readonly secondarySecret?: string;
  readonly busTls?: BusTls;
  /** A process that only dials needs only `ca`. */
  readonly tls?: Partial<TlsOptions>;
}

/** What an open connection was established with. */
export interface Protection {
  readonly secret: ClusterSecret;
  readonly isTls: boolean;
}

/** The first byte of a TLS handshake. A bus handshake begins with 0. */
const TLS_HANDSHAKE = 0x16;

export class BusSecurity {
  /** The secret that this node dials with. */
  readonly secret: ClusterSecret;
  readonly acceptedSecrets: readonly ClusterSecret[];
  readonly busTls: BusTls;
  /** Undefined unless this node accepts TLS. */
  readonly certificate: CertificateFacts | undefined;
  readonly #context: SecureContext | undefined;

  /** Throws if a secret is too short. */
  constructor({ secret, secondarySecret = '', busTls = 'off', tls = {} }: BusSettings) {
    this.secret = new ClusterSecret(secret);
    this.acceptedSecrets = [
      this.secret,
      ...(secondarySecret === '' ? [] : [new ClusterSecret(secondarySecret)]),
    ];
    this.busTls = busTls;
    const { cert, key, ca } = tls;
    this.certificate = busTls === 'off' || cert === undefined ? undefined : certificateFacts(tls);
    this.#context =
      busTls === 'off' ? undefined : createSecureContext({ cert, key, ca, minVersion: 'TLSv1.3' });
  }

  connect(address: TcpNetConnectOpts, isStream = false): Socket {
    const socket = connect(address);
    if (isStream) socket.write(Buffer.of(STREAM_MARK));
    if (!dialsTls(this.busTls)) return socket;
    // The explicit value overrides NODE_TLS_REJECT_UNAUTHORIZED.
    const checks = { rejectUnauthorized: true, checkServerIdentity: () => undefined };
    return connectTls({ socket, ...checks, secureContext: this.#context });
  }

  /**
   * Decides from the first bytes of an incoming connection whether it uses TLS. If so, returns the socket to use from now
   * on, which has taken those bytes over. Throws a BusError if this node does not accept that kind of connection.
   */
  upgrade(socket: Socket, first: Buffer): TLSSocket | undefined {
    const isTls = first[0] === TLS_HANDSHAKE;
    if (!this.#acceptsTransport(isTls)) throw new BusError(isTls ? 'tls-off' : 'tls-required');
    if (!isTls) return undefined;
    socket.pause().unshift(first);
    return new TLSSocket(socket, { isServer: true, secureContext: this.#context });
  }

  /** Whether this node would dial the same kind of connection now. */
  dials({ secret, isTls }: Protection): boolean {
    return secret.equals(this.secret) && isTls === dialsTls(this.busTls);
  }

  accepts({ secret, isTls }: Protection): boolean {
    return this.acceptedSecrets.some((one) => one.equals(secret)) && this.#acceptsTransport(isTls);
  }

  #acceptsTransport(isTls: boolean): boolean {
    return this.busTls !== (isTls ? 'off' : 'require');
  }
}

export function dialsTls(busTls: BusTls): boolean {
  return busTls === 'dial' || busTls === 'require';
}
