/**
 * A connection to one node. It sends commands, and returns replies and push messages in the order in which they arrive.
 *
 * It shares the socket and encoding code of the client library, but not the library's `Connection` class. That class
 * speaks only RESP3, reconnects automatically and expects exactly one reply per command, so it cannot support RESP2
 * subscriptions, MONITOR or CLIENT REPLY.
 */
import type { Socket } from 'node:net';
import { addressText, type Block, readableSeconds } from '../../base/index.js';
import { openSocket } from '../../client/connection/open-socket.js';
import { SocketWriter } from '../../client/connection/socket-writer.js';
import { NEED_MORE, READY, type Reply, ReplyReader } from '../../resp/index.js';
import { escaped } from '../text/safe-text.js';

const CONNECT_TIMEOUT_MS = 5000;

/** The TLS settings of a connection. The certificates and the key are strings in PEM format. */
export interface NodeTls {
  /** True if the node's certificate is verified. `nuthatch up` turns this off for the nodes that it has started. */
  readonly isChecked: boolean;
  /** The trusted certificate authorities. The default is those that Node.js trusts. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface NodeTarget {
  readonly host: string;
  readonly port: number;
  readonly tls?: NodeTls | undefined;
}

/** The `brief` of a ConnectionError if the connection was refused. */
export const NOTHING_LISTENS = 'nothing listens there';
/** The beginning of the `brief` of a ConnectionError if the attempt to connect timed out. */
export const OUT_OF_REACH = 'cannot be reached';
/** The beginning of the `brief` of a ConnectionError if the node's machine accepted the connection, but the node is silent. */
export const NO_ANSWER = 'no answer';

/** The connection could not be opened, or it was lost. The message says why, and what to do. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  /** The reason in a few words, for use in lists of nodes. */
  readonly brief: string;

  /** Both strings are escaped, because they may quote a server's reply, its certificate, or a redirection address. */
  constructor(message: string, brief = 'the connection broke') {
    super(escaped(message));
    this.brief = escaped(brief);
  }
}

export class NodeConnection {
  readonly address: string;
  readonly #target: NodeTarget;
  readonly #socket: Socket;
  readonly #writer: SocketWriter;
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
        onOpen: () => {
          this.#isOpen = true;
          // `connect` is waiting in `next`, so this placeholder reply lets it continue.
          this.#received(null);
        },
        onData: (block, end) => this.#read(block, end),
        onError: ({ cause }) =>
          this.#fail(cause === undefined ? this.#closed() : this.#problem(cause as Error)),
      },
    );
    this.#writer = new SocketWriter(this.#socket);
    this.#writer.onFree = () => this.#writer.flush();
  }

  /** Rejects with a ConnectionError. */
  static async connect(target: NodeTarget, timeoutMs = CONNECT_TIMEOUT_MS): Promise<NodeConnection> {
    const connection = new NodeConnection(target);
    await connection.next(timeoutMs);
    return connection;
  }

  /** Sends a command. Each element of `words` contains the bytes of one argument. */
  send(words: readonly Uint8Array[]): void {
    this.#writer.encoder.encode(words, Number.MAX_SAFE_INTEGER);
    this.#writer.flush();
  }

  /**
   * Waits for the next reply or push message. Rejects with a ConnectionError.
   *
   * @param timeoutMs The time after which the connection is closed. By default, there is no timeout.
   */
  async next(timeoutMs?: number): Promise<Reply> {
    if (this.#replies.length > 0) return this.#replies.shift() as Reply;
    if (this.#failure !== undefined) throw this.#failure;
    const timer = timeoutMs && setTimeout(() => this.#fail(this.#timeout(timeoutMs)), timeoutMs);
    // `openSocket` returns an unreferenced socket, which would not keep the process alive while it waits.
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

  /** Closes the connection. Only the first error is kept, because any later ones are its consequences. */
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
      return new ConnectionError(`${address} did not reply ${within}.`, `${NO_ANSWER} ${within}`);
    if (!this.#socket.connecting)
      return new ConnectionError(
        `${address} did not complete the TLS handshake ${within}. The server may hang, or may not use TLS.`,
        `${NO_ANSWER} ${within}`,
      );
    const message = `Could not connect to ${address} ${within}. Check that the address is correct and that no firewall blocks it.`;
    return new ConnectionError(message, `${OUT_OF_REACH} ${within}`);
  }

  #closed(): ConnectionError {
    // A node that expects TLS sends an error to a client without TLS, but that error does not always arrive.
    const hint = this.#hasRead || this.#target.tls ? '' : ' If the node uses TLS, add --tls or --tls-ca.';
    return new ConnectionError(`${this.address} closed the connection before it replied.${hint}`);
  }

  #problem(error: NodeJS.ErrnoException & { readonly reason?: string }): ConnectionError {
    const { host, port } = this.#target;
    const address = this.address;
    const { code = '', message, reason = message } = error;
    const problem = (text: string, brief?: string) => new ConnectionError(text, brief);
    // With TLS 1.3, this alert arrives after the connection is already open, so it is checked first.
    if (/ALERT_(CERTIFICATE_|BAD_CERTIFICATE|UNKNOWN_CA)/.test(code))
      return problem(
        `${address} rejected the client certificate (${reason}). Check --tls-cert and --tls-key.`,
        'does not accept our certificate',
      );
    if (this.#isOpen) return problem(`The connection to ${address} was lost: ${reason}.`);
    if (code === 'ECONNREFUSED')
      return problem(
        `Nothing is listening on ${address}. Start a node with \`nuthatch start${port === 6379 ? '' : ` --port ${port}`}\`, or use --host and --port to connect to a different one.`,
        NOTHING_LISTENS,
      );
    if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
      return problem(
        `The host name ${host} could not be resolved. Check its spelling.`,
        'there is no such host',
      );
    if (code === 'ERR_SSL_WRONG_VERSION_NUMBER')
      return problem(`${address} does not use TLS. Connect without --tls.`, 'does not speak TLS');
    if (/SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)|^CERT_HAS_EXPIRED$/.test(code))
      return problem(
        `The certificate of ${address} is not accepted: ${message}. Use --tls-ca to pass the certificate authority that signed it.`,
        'its certificate is not accepted',
      );
    if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
      return problem(
        `The certificate of ${address} was issued for other host names: ${message}. Pass one of those names with --host, or give the node a certificate for ${host}.`,
        `its certificate does not name ${host}`,
      );
    return problem(`Cannot connect to ${address}: ${message}.`, message);
  }
}
