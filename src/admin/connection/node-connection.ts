/**
 * A connection to one node. It sends commands, and returns replies and push messages in the order in which they arrive.
 *
 * It shares the socket and encoding code of the client library, but not the library's `Connection` class. That class
 * speaks only RESP3, reconnects automatically and expects exactly one reply per command, so it cannot support RESP2
 * subscriptions, MONITOR or CLIENT REPLY.
 */
import type { Socket } from 'node:net';
import { addressText, type Block, readableSeconds } from '../../base/index.js';
import { isResolving, openSocket } from '../../engines/connection/open-socket.js';
import { SocketWriter } from '../../engines/connection/socket-writer.js';
import { NEED_MORE, READY, type Reply, ReplyReader } from '../../resp/index.js';
import { ConnectionError } from './node-errors.js';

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
    const timer = timeoutMs && setTimeout(() => this.#fail(this.timeoutError(timeoutMs)), timeoutMs);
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

  /** Returns the error for a node that has not completed the current step within `timeoutMs`. */
  timeoutError(timeoutMs: number): ConnectionError {
    const within = `within ${readableSeconds(timeoutMs)}`;
    const address = this.address;
    const brief = `no answer ${within}`;
    if (this.#isOpen)
      return new ConnectionError('no-answer', this.#target, `${address} did not reply ${within}.`, { brief });
    if (!this.#socket.connecting) {
      const message = `${address} did not complete the TLS handshake ${within}.`;
      const advice = 'The server may hang, or may not use TLS.';
      return new ConnectionError('no-answer', this.#target, message, { brief, advice });
    }
    return new ConnectionError('out-of-reach', this.#target, `Could not connect to ${address} ${within}.`, {
      brief: `cannot be reached ${within}`,
      advice: isResolving(this.#socket)
        ? 'DNS has not answered the lookup of its name. Check the name servers of this machine, or pass an IP address.'
        : 'Check that the address is correct and that no firewall blocks it.',
    });
  }

  #read(block: Block, end: number): void {
    this.#hasRead = true;
    this.#reader.feed(block, 0, end);
    let result = this.#reader.next();
    for (; result === READY; result = this.#reader.next()) this.#received(this.#reader.reply);
    if (result === NEED_MORE) return;
    const message = `${this.address} does not speak the Redis protocol: ${this.#reader.error}.`;
    this.#fail(new ConnectionError('broken', this.#target, message));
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

  #closed(): ConnectionError {
    // A node that expects TLS sends an error to a client without TLS, but that error does not always arrive.
    const kind = this.#hasRead || this.#target.tls ? 'broken' : 'may-need-tls';
    return new ConnectionError(
      kind,
      this.#target,
      `${this.address} closed the connection before it replied.`,
      this.#certificateAdvice(),
    );
  }

  /** A node that does not trust the certificate of a client closes the connection without a TLS alert. */
  #certificateAdvice(): { readonly advice?: string } {
    if (this.#hasRead || this.#target.tls?.cert === undefined) return {};
    return { advice: 'It may have rejected the client certificate. If so, its log has the reason.' };
  }

  #problem(error: NodeJS.ErrnoException & { readonly reason?: string }): ConnectionError {
    const target = this.#target;
    const address = this.address;
    const { code = '', message, reason = message } = error;
    // With TLS 1.3, this alert arrives after the connection is already open, so it is checked first.
    if (/ALERT_(CERTIFICATE_|BAD_CERTIFICATE|UNKNOWN_CA)/.test(code)) {
      const text = `${address} rejected the client certificate (${reason}).`;
      return new ConnectionError('client-certificate-rejected', target, text);
    }
    if (this.#isOpen)
      return new ConnectionError(
        'broken',
        target,
        `The connection to ${address} was lost: ${reason}.`,
        this.#certificateAdvice(),
      );
    if (code === 'ECONNREFUSED')
      return new ConnectionError('nothing-listens', target, `Nothing is listening on ${address}.`);
    if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') {
      const text = `The host name ${target.host} could not be resolved.`;
      return new ConnectionError('unknown-host', target, text, { advice: 'Check its spelling.' });
    }
    if (code === 'ERR_SSL_WRONG_VERSION_NUMBER')
      return new ConnectionError('has-no-tls', target, `${address} does not use TLS.`);
    if (code === 'CERT_HAS_EXPIRED')
      return new ConnectionError(
        'certificate-expired',
        target,
        `The certificate of ${address} has expired.`,
        {
          advice: 'Renew it, and reload the node with SIGHUP.',
        },
      );
    if (/SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)/.test(code)) {
      const text = `The certificate of ${address} is not accepted: ${message}.`;
      return new ConnectionError('certificate-untrusted', target, text);
    }
    if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
      const text = `The certificate of ${address} was issued for other host names: ${message}.`;
      const brief = `its certificate does not name ${target.host}`;
      return new ConnectionError('certificate-for-other-host', target, text, { brief });
    }
    return new ConnectionError('broken', target, `Cannot connect to ${address}: ${message}.`, {
      brief: message,
    });
  }
}
