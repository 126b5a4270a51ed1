/**
 * Asks the other nodes of `nuthatch start --processes` whether they are ready. They stop and start together, and a
 * container has only one readiness probe, so `/readyz` answers for all of them.
 *
 * The topology could not tell this: for a moment after a restart, it still shows the former incarnation of a node as
 * in sync.
 */
import { get } from 'node:http';
import type { ResolvedNodeOptions } from '../config/options.js';
import { isAnyAddress } from '../connection/addresses.js';
import type { Verdict } from './readiness.js';

/** Answers for one node only. */
export const NODE_READINESS_PATH = '/readyz/node';
const ANSWER_MS = 2_000;
const MAX_REASON_LENGTH = 300;

interface Sibling {
  readonly port: number;
  readonly httpPort: number;
}

export class MachineReadiness {
  readonly #host: string;
  readonly #siblings: readonly Sibling[];
  #asking: Promise<Verdict | undefined> | undefined;

  constructor({ host, port: ownPort, httpPort, cluster }: ResolvedNodeOptions) {
    const loopback = host.includes(':') ? '::1' : '127.0.0.1';
    this.#host = isAnyAddress(host) ? loopback : host;
    // If the system chooses the ports, those of the other nodes are unknown.
    const ports = httpPort === 0 || ownPort === 0 ? [] : (cluster?.machinePorts ?? []);
    this.#siblings = ports
      .filter((port) => port !== ownPort)
      .map((port) => ({ port, httpPort: httpPort + port - ownPort }));
  }

  /** Resolves with the verdict of the first other node that is not ready. Concurrent calls share their requests. */
  refusal(): Promise<Verdict | undefined> {
    this.#asking ??= Promise.all(this.#siblings.map((sibling) => this.#ask(sibling))).then((verdicts) => {
      this.#asking = undefined;
      return verdicts.find((verdict) => verdict !== undefined);
    });
    return this.#asking;
  }

  async #ask({ port, httpPort }: Sibling): Promise<Verdict | undefined> {
    const problem = await problemAt(this.#host, httpPort).catch(() => 'the node does not answer');
    return problem === undefined ? undefined : { isReady: false, reason: `port ${port}: ${problem}` };
  }
}

/** Resolves with the reason why the node on this HTTP port is not ready, or with undefined if it is. */
function problemAt(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(ANSWER_MS);
    get({ host, port, path: NODE_READINESS_PATH, agent: false, signal }, (response) => {
      let body = '';
      response.setEncoding('utf8').on('error', reject);
      response.on('data', (text: string) => {
        body = (body + text).slice(0, MAX_REASON_LENGTH);
      });
      response.on('end', () => {
        if (response.statusCode === 200) resolve(undefined);
        else resolve(/^not ready: (.*)/.exec(body)?.[1] ?? `HTTP status ${response.statusCode}`);
      });
    }).on('error', reject);
  });
}
