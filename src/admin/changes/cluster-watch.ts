/** Polls a cluster during a long operation. If the node that it asks fails, it asks another one. */
import { setTimeout as sleep } from 'node:timers/promises';
import { splitAddress } from '../../base/index.js';
import type { Topology } from '../../topology/index.js';
import { type AskedNode, ask, nodeAt, withNode } from '../connection/node-client.js';
import { isExpected } from '../connection/node-errors.js';
import { type ClusterView, type ViewOptions, viewCluster } from '../view/cluster-view.js';
import type { AdminRefusal } from './admin-refusal.js';

export const POLL_MS = 200;
/** The watch gives up when no node has answered for this long. */
const SILENCE_MS = 30_000;
/** This is longer than any node works on a request. */
const REPLY_MS = 40_000;

export class ClusterWatch {
  view: ClusterView;
  /** The newest topology that has been seen. */
  topology: Topology;
  /** The node that has answered last. */
  #asked: AskedNode;
  #lookMs = 0;

  /** @param view The first view, from the node `asked`. */
  static of(asked: AskedNode, view: ClusterView): ClusterWatch | AdminRefusal {
    if (view.topology !== undefined) return new ClusterWatch(asked, view, view.topology);
    if (view.nodes.some(({ status }) => status?.clusterId !== undefined)) return { refused: 'no-topology' };
    return { refused: 'no-cluster' };
  }

  private constructor(asked: AskedNode, view: ClusterView, topology: Topology) {
    this.#asked = asked;
    this.view = view;
    this.topology = topology;
  }

  /** Waits a moment, and updates `view` and `topology`. Rejects like `viewCluster` if no node answers for long. */
  async next(options?: ViewOptions): Promise<void> {
    const endMs = performance.now() + SILENCE_MS;
    // Each poll asks all nodes, so a large cluster is asked less often.
    await sleep(Math.min(10 * POLL_MS, Math.max(POLL_MS, 2 * this.#lookMs)));
    for (;;) {
      for (const asked of this.#candidates()) {
        const isLate = performance.now() > endMs;
        try {
          if ((await this.#look(asked, options)) || isLate) return;
        } catch (error) {
          if (!isExpected(error) || isLate) throw error;
        }
      }
      await sleep(POLL_MS);
    }
  }

  /** Polls until `isReached` returns true, or the time is over. Returns whether it was reached. */
  async until(isReached: () => boolean, withinMs: number, options?: ViewOptions): Promise<boolean> {
    const endMs = performance.now() + withinMs;
    while (!isReached()) {
      if (performance.now() > endMs) return false;
      await this.next(options);
    }
    return true;
  }

  /** Sends a command to the node at `address`, or else to the one that has answered last. Rejects like `ask`. */
  async send(words: readonly string[], address?: string): Promise<void> {
    const node = address === undefined ? this.#asked : nodeAt(this.#asked, splitAddress(address));
    await withNode(node, (client) => ask(client, words, REPLY_MS));
  }

  /** Returns false if the node has restarted and knows nothing yet, or if it belongs to another cluster. */
  async #look(asked: AskedNode, options?: ViewOptions): Promise<boolean> {
    const startMs = performance.now();
    const view = await viewCluster(asked, options);
    this.#lookMs = performance.now() - startMs;
    if (view.topology?.clusterId !== this.topology.clusterId) return false;
    if (view.topology.version > this.topology.version) this.topology = view.topology;
    this.view = { ...view, topology: this.topology };
    this.#asked = asked;
    return true;
  }

  /** The nodes that answered last time come first. */
  #candidates(): AskedNode[] {
    const reports = this.view.nodes.toSorted((a, b) => Number(!a.status) - Number(!b.status));
    return [this.#asked, ...reports.map(({ address }) => nodeAt(this.#asked, splitAddress(address)))];
  }
}
