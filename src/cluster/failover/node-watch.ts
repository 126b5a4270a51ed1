/**
 * Measures how long nodes have been gone, and how long the voters and the topology have been the same. It counts only
 * while this node leads, since a new leader does not know what happened before.
 */
import type { NodeId, Topology } from '../../topology/index.js';

/** A leader updates it every 100 ms. After a longer gap, it starts to count again. */
const MAX_GAP_MS = 2_000;

export class NodeWatch {
  /** By node. */
  readonly #goneMs = new Map<NodeId, number>();
  #voterVersion = 0;
  #votersMs = 0;
  #version = 0;
  #changedMs = 0;
  #updatedMs = Number.NEGATIVE_INFINITY;

  update({ nodes, version, voterVersion }: Topology, nowMs: number, isGone: (node: NodeId) => boolean): void {
    const isNew = nowMs - this.#updatedMs > MAX_GAP_MS;
    this.#updatedMs = nowMs;
    if (isNew) this.#goneMs.clear();
    if (isNew || voterVersion !== this.#voterVersion) {
      this.#voterVersion = voterVersion;
      this.#votersMs = nowMs;
    }
    if (isNew || version !== this.#version) {
      this.#version = version;
      this.#changedMs = nowMs;
    }
    const gone = new Set(nodes.flatMap(({ node }) => (isGone(node) ? [node] : [])));
    for (const node of this.#goneMs.keys()) if (!gone.has(node)) this.#goneMs.delete(node);
    for (const node of gone) if (!this.#goneMs.has(node)) this.#goneMs.set(node, nowMs);
  }

  /** How long the node has been gone, in ms; 0 if it is there. */
  goneForMs(node: NodeId, nowMs: number): number {
    const sinceMs = this.#goneMs.get(node);
    return sinceMs === undefined ? 0 : nowMs - sinceMs;
  }

  votersForMs(nowMs: number): number {
    return nowMs - this.#votersMs;
  }

  unchangedForMs(nowMs: number): number {
    return nowMs - this.#changedMs;
  }
}
