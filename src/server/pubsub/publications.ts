/**
 * Forwards PUBLISH to all other nodes that serve clients, and delivers their publications to the subscribers here.
 *
 * Delivery is at most once: what cannot be sent is dropped and counted. A node's publications keep their order. They
 * are sent in batches, because a message between nodes costs as much as hundreds of copies.
 */
import type { NodeId } from '../../topology/index.js';
import { BusError } from '../bus/bus-error.js';
import { MAX_PUBLICATION_BYTES } from '../bus/stream-kinds.js';
import type { Log } from '../config/options.js';
import type { Stats } from '../observe/stats.js';
import { TURN_MS } from '../time-sliced-queue.js';
import { decodePublications, type Publication, PublicationBatch } from './publication-codec.js';
import type { PubSub } from './pubsub.js';

export type SendPublications = (to: readonly NodeId[], batch: Uint8Array) => void;

/** Delivers a part, and returns whether it was the last one. */
export type Delivery = () => boolean;

export interface PublicationsNode {
  readonly pubsub: PubSub;
  readonly stats: Stats;
}

export class Publications {
  nodes: readonly NodeId[] = [];
  readonly #node: PublicationsNode;
  readonly #log: Log;
  readonly #send: SendPublications;
  readonly #batch = new PublicationBatch();
  #isFlushDue = false;

  constructor(node: PublicationsNode, log: Log, send: SendPublications) {
    this.#node = node;
    this.#log = log;
    this.#send = send;
  }

  forward(publication: Publication): void {
    const { nodes } = this;
    if (nodes.length === 0) return;
    if (publication.channelLength + publication.messageLength > MAX_PUBLICATION_BYTES) {
      this.#node.stats.publicationsDropped += nodes.length;
      return;
    }
    if (!this.#batch.add(publication)) {
      this.#flush();
      this.#batch.add(publication);
    }
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  /** There may be thousands, for thousands of subscribers. */
  receive(from: NodeId, batch: Uint8Array): Delivery {
    const publications = this.#decode(from, batch);
    const { pubsub, stats } = this.#node;
    stats.publicationsReceived += publications.length;
    let next = 0;
    return () => {
      const untilMs = performance.now() + TURN_MS;
      do {
        if (next === publications.length) return true;
        pubsub.publish('channel', publications[next++] as Publication);
      } while (performance.now() < untilMs);
      return next === publications.length;
    };
  }

  #decode(from: NodeId, batch: Uint8Array): readonly Publication[] {
    try {
      return decodePublications(batch);
    } catch (error) {
      if (!(error instanceof BusError)) throw error;
      this.#log.warn(`Dropped Pub/Sub messages from ${from}: ${error.message}.`);
      return [];
    }
  }

  #flush(): void {
    const { count } = this.#batch;
    if (count === 0) return;
    const { nodes } = this;
    const { stats } = this.#node;
    const batch = this.#batch.take();
    // The last other node may have left the cluster.
    if (nodes.length > 0) this.#send(nodes, batch);
    stats.publicationsSent += count * nodes.length;
  }
}
