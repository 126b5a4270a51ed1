/**
 * The HTTP port of a node: `/metrics`, `/healthz` and `/readyz`. Only a node with the option `httpPort` loads this
 * directory.
 *
 * Requests are answered on the thread that serves clients, so that `/healthz` fails if that thread hangs. The port has
 * no authentication, so no reply may contain a key, a value, a user name or a secret.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { SPARE_DESCRIPTORS } from '../connection/descriptor-limit.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { EXPOSITION_TYPE } from './exposition.js';
import { MachineReadiness, NODE_READINESS_PATH } from './machine-readiness.js';
import { MetricsPage } from './metrics-page.js';
import { type Reply, serveOneRequest } from './one-request.js';
import { refreshPrefixes } from './prefix-metrics.js';
import { Readiness, type Verdict } from './readiness.js';
import { RecentStatus } from './recent-status.js';

/** A further connection closes the oldest one. Refusing it would let idle connections make a liveness probe fail. */
export const MAX_CONNECTIONS = SPARE_DESCRIPTORS / 2;

export class HttpPort {
  port = 0;
  isDraining = false;
  readonly #node: CommandNode;
  readonly #readiness: Readiness;
  readonly #machine: MachineReadiness;
  readonly #status: RecentStatus;
  readonly #metrics: MetricsPage;
  readonly #server: Server;
  /** The oldest comes first. */
  readonly #sockets = new Set<Socket>();

  constructor(node: CommandNode) {
    this.#node = node;
    this.#readiness = new Readiness(node);
    this.#machine = new MachineReadiness(node.options);
    this.#status = new RecentStatus(node);
    this.#metrics = new MetricsPage(node, () => ({
      isReady: this.#verdict().isReady,
      status: this.#status.value,
    }));
    this.#server = createServer({ allowHalfOpen: true }, (socket) => this.#admit(socket));
  }

  /** Rejects with the system's error, to which `option` is added to tell it from an error about the client port. */
  async listen(): Promise<void> {
    const { host, httpPort, log } = this.#node.options;
    await once(this.#server.listen({ host, port: httpPort }), 'listening').catch((error: Error) => {
      throw Object.assign(error, { option: 'httpPort' });
    });
    // This error can recur for each connection, so it is logged only once.
    this.#server.once('error', (error) =>
      log.error(`Failed to accept an HTTP connection: ${error.message}.`),
    );
    this.#server.on('error', () => {});
    this.port = (this.#server.address() as AddressInfo).port;
    this.#readiness.start();
  }

  close(): void {
    this.#readiness.stop();
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #admit(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    serveOneRequest(socket, (path) => this.#reply(path));
    if (this.#sockets.size <= MAX_CONNECTIONS) return;
    const [oldest] = this.#sockets;
    this.#sockets.delete(oldest);
    oldest.destroy();
  }

  async #reply(path: string): Promise<Reply> {
    switch (path) {
      case '/metrics':
        await Promise.all([this.#status.refresh(), refreshPrefixes(this.#node)]);
        return { status: 200, body: this.#metrics.text(), type: EXPOSITION_TYPE };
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
