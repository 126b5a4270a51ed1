/** Reads the state of the cluster of `nuthatch up`, and sends commands to it. */

import { type Access, ask, withNode } from '../../admin/connection/node-client.js';
import { isExpected } from '../../admin/connection/node-errors.js';
import { type ClusterView, type ViewOptions, viewCluster } from '../../admin/index.js';
import { UP_HOST } from './up-options.js';

/** A node may need this long for a change of the topology, if a leader has to be elected first. */
const CHANGE_TIMEOUT_MS = 30_000;

export class UpCluster {
  readonly #ports: () => readonly number[];
  readonly #access: Access;

  constructor(ports: () => readonly number[], { username, password, tls }: Access) {
    this.#ports = ports;
    this.#access = { username, password, tls };
  }

  /**
   * Fetches a view through the first node that knows the topology, which a node does not right after its restart. It
   * resolves with undefined if no node answers.
   */
  async view(options: ViewOptions = {}): Promise<ClusterView | undefined> {
    let view: ClusterView | undefined;
    for (const port of this.#ports()) {
      try {
        view = await viewCluster({ host: UP_HOST, port, ...this.#access }, options);
        if (view.topology !== undefined) break;
      } catch (error) {
        if (!isExpected(error)) throw error;
      }
    }
    return view;
  }

  /** Sends a command that changes the topology to the first node, which is never removed. */
  async change(words: readonly string[]): Promise<void> {
    const first = { host: UP_HOST, port: this.#ports()[0], ...this.#access };
    await withNode(first, (client) => ask(client, words, CHANGE_TIMEOUT_MS));
  }
}
