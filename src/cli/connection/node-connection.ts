/**
 * One connection to a node: commands go out, replies and pushes come in, in order.
 *
 * The socket and the encoding are the client library's. Its `Connection` speaks RESP3 only, reconnects, and expects one
 * reply to each command, so it cannot serve RESP2 subscriptions, MONITOR and CLIENT REPLY.
 */
import type { Socket } from 'node:net';
import { addressText, type Block, readableSeconds } from '../../base/index.js';
import { openSocket } from '../../client/connection/open-socket.js';
import { Outlet } from '../../client/connection/outlet.js';
import { NEED_MORE, READY, type Reply, ReplyReader } from '../../resp/index.js';
import { escaped } from '../terminal/safe-text.js';

const CONNECT_TIMEOUT_MS = 5000;

/** The certificates and the key are PEM texts. */
export interface NodeTls {
  /** False for the nodes of `nuthatch up`, which are our own. */
  readonly isChecked: boolean;
  /** Default: the authorities of the system. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface NodeTarget {
  readonly host: string;
  readonly port: number;
  readonly tls?: NodeTls | undefined;
}

/** `brief` of a ConnectionError if the port is closed, and its beginning if the host is silent. */
export const NOTHING_LISTENS = 'nothing listens there';
export const OUT_OF_REACH = 'cannot be reached';

/** There is no connection, or it broke. The message has the reason and the remedy. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  /** The reason alone, for lists of nodes. */
  readonly brief: string;

  /** Both texts may quote a server: its reply, the names in its certificate, or an address that it redirects to. */
  constructor(message: string, brief = 'the connection broke') {
    super(escaped(message));
    this.brief = escaped(brief);
  }
}

export class NodeConnection {
  readonly address: string;
  /** The number of commands sent. */
  sent = 0;
  readonly #target: NodeTarget;
  readonly #socket: Socket;
  readonly #outlet: Outlet;
  readonly #reader = ReplyReader.ofBytes();
  readonly #replies: Reply[] = [];
  #waiter: { readonly resolve: (reply: Reply) => void; readonly reject: (error: Error) => void } | undefined;
  #failure: ConnectionError | undefined;
  #isOpen = false;
  #hasRead = false;

  private constructor(target: NodeTarget) {
    const { host, port, tls } = target;
    const address = addressText(host, port);
    this.#target = target;
    this.address = address;
    this.#socket = openSocket(
      { host, port, address, tls: tls && { ...tls, rejectUnauthorized: tls.isChecked } },
      {
        opened: () => {
          this.#isOpen = true;
          // Ends the wait of `connect`.
          this.#received(null);
        },
        receive: (block, end) => this.#read(block, end),
        failed: ({ cause }) =>
          this.#fail(cause === undefined ? this.#closed() : this.#problem(cause as Error)),
      },
    );
    this.#outlet = new Outlet(this.#socket);
    this.#outlet.onFree = () => this.#outlet.flush();
  }

  /** Rejects with a ConnectionError. */
  static async connect(target: NodeTarget, timeoutMs = CONNECT_TIMEOUT_MS): Promise<NodeConnection> {
    const connection = new NodeConnection(target);
    await connection.next(timeoutMs);
    return connection;
  }

  /** Sends a command; each word is the bytes of an argument. */
  send(words: readonly Uint8Array[]): void {
    this.sent++;
    this.#outlet.encoder.encode(words, Number.MAX_SAFE_INTEGER);
    this.#outlet.flush();
  }

  /** The next reply or push. Rejects with a ConnectionError. A timeout ends the connection; the default is none. */
  async next(timeoutMs?: number): Promise<Reply> {
    if (this.#replies.length > 0) return this.#replies.shift() as Reply;
    if (this.#failure !== undefined) throw this.#failure;
    const timer = timeoutMs && setTimeout(() => this.#fail(this.#timeout(timeoutMs)), timeoutMs);
    // The client's sockets do not keep the process alive.
    this.#socket.ref();
    try {
      return await new Promise<Reply>((resolve, reject) => {
        this.#waiter = { resolve, reject };
      });
    } finally {
      clearTimeout(timer);
    }
  }

  close(): void {
    this.#socket.destroy();
  }

  #read(block: Block, end: number): void {
    this.#hasRead = true;
    this.#reader.feed(block, 0, end);
    let result = this.#reader.next();
    for (; result === READY; result = this.#reader.next()) this.#received(this.#reader.reply);
    if (result === NEED_MORE) return;
    const message = `${this.address} does not speak the Redis protocol: ${this.#reader.error}.`;
    this.#fail(new ConnectionError(message));
  }

  #received(reply: Reply): void {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    if (waiter === undefined) this.#replies.push(reply);
    else waiter.resolve(reply);
  }

  /** The first error is the cause of the others. */
  #fail(error: ConnectionError): void {
    this.#socket.destroy();
    this.#failure ??= error;
    this.#waiter?.reject(this.#failure);
    this.#waiter = undefined;
  }

  #timeout(timeoutMs: number): ConnectionError {
    const within = `within ${readableSeconds(timeoutMs)}`;
    const address = this.address;
    if (this.#isOpen)
      return new ConnectionError(`${address} gave no answer ${within}.`, `no answer ${within}`);
    const message = `${address} did not answer ${within}. Is it the right address, and does a firewall let you through?`;
    return new ConnectionError(message, `${OUT_OF_REACH} ${within}`);
  }

  #closed(): ConnectionError {
    // A node that expects TLS answers a plain client with an error, which does not always arrive.
    const hint = this.#hasRead || this.#target.tls ? '' : ' If it speaks TLS, add --tls or --tls-ca.';
    return new ConnectionError(`${this.address} closed the connection before it answered.${hint}`);
  }

  #problem(error: NodeJS.ErrnoException & { readonly reason?: string }): ConnectionError {
    const { host, port } = this.#target;
    const address = this.address;
    const { code = '', message, reason = message } = error;
    const problem = (text: string, brief?: string) => new ConnectionError(text, brief);
    // With TLS 1.3 this alert comes when the connection is open already.
    if (/ALERT_(CERTIFICATE_|BAD_CERTIFICATE|UNKNOWN_CA)/.test(code))
      return problem(
        `${address} does not accept the certificate of this client (${reason}): give the right --tls-cert and --tls-key.`,
        'does not accept our certificate',
      );
    if (this.#isOpen) return problem(`The connection to ${address} broke: ${reason}.`);
    if (code === 'ECONNREFUSED')
      return problem(
        `Nothing listens on ${address}. Start a node with \`nuthatch start${port === 6379 ? '' : ` --port ${port}`}\`, or name another one with --host and --port.`,
        NOTHING_LISTENS,
      );
    if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
      return problem(`There is no host named ${host}. Name another one.`, 'there is no such host');
    if (code === 'ERR_SSL_WRONG_VERSION_NUMBER')
      return problem(`${address} does not speak TLS. Leave --tls out.`, 'does not speak TLS');
    if (/SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)|^CERT_HAS_EXPIRED$/.test(code))
      return problem(
        `The certificate of ${address} is not accepted: ${message}. Name the authority that signed it with --tls-ca.`,
        'its certificate is not accepted',
      );
    if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
      return problem(
        `The certificate of ${address} is for other names: ${message}. Give one of them as --host, or use a certificate for ${host}.`,
        `its certificate does not name ${host}`,
      );
    return problem(`Cannot connect to ${address}: ${message}.`, message);
  }
}
