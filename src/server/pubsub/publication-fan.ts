/**
 * Sends batches of publications to several nodes, each at its own speed.
 *
 * What a slow node does not take is dropped and counted. If such nodes together hold more than MAX_HELD_BYTES, new
 * batches are dropped for all.
 */
import { assert } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import { publicationCount } from './publication-codec.js';

const MAX_HELD_BYTES = 64 * 1024 * 1024;

export class PublicationFan {
  readonly #send: (to: NodeId, batch: Uint8Array) => void;
  /** How many nodes still need it. */
  readonly #ways = new Map<Uint8Array, number>();
  #heldBytes = 0;
  #dropped = 0;

  /** `settled` must be called once for each call of `send`. */
  constructor(send: (to: NodeId, batch: Uint8Array) => void) {
    this.#send = send;
  }

  send(nodes: readonly NodeId[], batch: Uint8Array): void {
    if (this.#heldBytes > MAX_HELD_BYTES) {
      this.#dropped += nodes.length * publicationCount(batch);
      return;
    }
    this.#ways.set(batch, nodes.length);
    this.#heldBytes += batch.length;
    for (const node of nodes) this.#send(node, batch);
  }

  settled(batch: Uint8Array, isSent: boolean): void {
    if (!isSent) this.#dropped += publicationCount(batch);
    const ways = this.#ways.get(batch);
    assert(ways !== undefined, 'a batch that is settled has ways left');
    if (ways > 1) {
      this.#ways.set(batch, ways - 1);
      return;
    }
    this.#ways.delete(batch);
    this.#heldBytes -= batch.length;
  }

  /** Since the last call, counted for each node. */
  takeDropped(): number {
    const dropped = this.#dropped;
    this.#dropped = 0;
    return dropped;
  }
}
