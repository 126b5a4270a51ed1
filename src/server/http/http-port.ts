/**
 * The HTTP port of a node: `/metrics`, `/healthz` and `/readyz`. Only a node with the option `httpPort` loads this
 * directory.
 *
 * Requests are answered on the thread that serves clients, so that `/healthz` fails if that thread hangs. The port has
 * no authentication, so no reply may contain a key, a value, a user name or a secret.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { SPARE_DESCRIPTORS } from '../config/descriptor-limit.js';
import type { TlsOptions } from '../connection/tls-options.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { EXPOSITION_TYPE } from './exposition.js';
import { MachineReadiness, NODE_READINESS_PATH } from './machine-readiness.js';
import { MetricsPage } from './metrics-page.js';
import { Readiness, type Verdict } from './readiness.js';

/** A further connection closes the oldest one. Refusing it would let idle connections make a liveness probe fail. */
export const MAX_CONNECTIONS = SPARE_DESCRIPTORS / 2;
const MAX_HEADER_BYTES = 16 * 1024;
/** A connection is closed if it is silent for this long, or takes this long to send one request. */
const TIMEOUT_MS = 10_000;

interface Reply {
  readonly status: number;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export class HttpPort {
  port = 0;
  isDraining = false;
  /** The TLS options that the node uses now. */
  tls: TlsOptions | undefined;
  readonly #node: CommandNode;
  readonly #readiness: Readiness;
  readonly #machine: MachineReadiness;
  readonly #metrics: MetricsPage;
  readonly #server: Server;
  /** The oldest comes first. */
  readonly #sockets = new Set<Socket>();

  constructor(node: CommandNode) {
    this.#node = node;
    this.tls = node.options.tls;
    this.#readiness = new Readiness(node);
    this.#machine = new MachineReadiness(node.options);
    this.#metrics = new MetricsPage(node, () => ({ isReady: this.#verdict().isReady, tls: this.tls }));
    const limits = {
      maxHeaderSize: MAX_HEADER_BYTES,
      headersTimeout: TIMEOUT_MS,
      requestTimeout: TIMEOUT_MS,
      connectionsCheckingInterval: TIMEOUT_MS,
      // Load balancers often send their checks without this header.
      requireHostHeader: false,
    };
    this.#server = createServer(limits, (request, response) => void this.#answer(request, response));
    this.#server.setTimeout(TIMEOUT_MS).on('connection', (socket) => this.#admit(socket));
  }

  /** Rejects with the system's error, to which `option` is added to tell it from an error about the client port. */
  async listen(): Promise<void> {
    const { host, httpPort, log } = this.#node.options;
    await once(this.#server.listen({ host, port: httpPort }), 'listening').catch((error: Error) => {
      throw Object.assign(error, { option: 'httpPort' });
    });
    this.#server.on('error', (error) => log.error(`Failed to accept an HTTP connection: ${error.message}.`));
    this.port = (this.#server.address() as AddressInfo).port;
    this.#readiness.start();
  }

  close(): void {
    this.#readiness.stop();
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #admit(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    if (this.#sockets.size <= MAX_CONNECTIONS) return;
    const [oldest] = this.#sockets;
    this.#sockets.delete(oldest);
    oldest.destroy();
  }

  async #answer({ method, url = '' }: IncomingMessage, response: ServerResponse): Promise<void> {
    const { status, body, headers } = await this.#reply(method, url.split('?', 1)[0].replace(/\/$/, ''));
    response.statusCode = status;
    response.setHeader('content-type', 'text/plain; charset=utf-8').setHeader('cache-control', 'no-store');
    for (const [name, value] of Object.entries(headers ?? {})) response.setHeader(name, value);
    response.end(body);
  }

  async #reply(method: string | undefined, path: string): Promise<Reply> {
    if (method !== 'GET' && method !== 'HEAD')
      return {
        status: 405,
        body: 'Use GET or HEAD.\n',
        headers: { allow: 'GET, HEAD', connection: 'close' },
      };
    switch (path) {
      case '/metrics':
        return { status: 200, body: this.#metrics.text(), headers: { 'content-type': EXPOSITION_TYPE } };
      case '/healthz':
        return { status: 200, body: 'ok\n' };
      case '/readyz': {
        const own = this.#verdict();
        return verdictReply((own.isReady ? await this.#machine.refusal() : undefined) ?? own);
      }
      case NODE_READINESS_PATH:
        return verdictReply(this.#verdict());
      default:
        return { status: 404, body: 'This Nuthatch node serves /metrics, /healthz and /readyz.\n' };
    }
  }

  #verdict(): Verdict {
    return this.isDraining
      ? { isReady: false, reason: 'the node is shutting down' }
      : this.#readiness.verdict();
  }
}

function verdictReply({ isReady, reason }: Verdict): Reply {
  return { status: isReady ? 200 : 503, body: `${isReady ? 'ready' : 'not ready'}: ${reason}\n` };
}
