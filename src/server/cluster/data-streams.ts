/**
 * The connections that carry data between nodes: replication, moves and Pub/Sub. They belong to the main thread, which
 * has the data. The bus port belongs to the worker, so they go to the client port: see connection/listener.ts. Their
 * handshake, authentication and TLS are those of the bus.
 *
 * Messages may be lost, but those of one incarnation of a sender are never changed or reordered.
 */
import { randomInt } from 'node:crypto';
import { addressText, Random } from '../../base/index.js';
import type { NodeId, NodeLife } from '../../topology/index.js';
import { Bus } from '../bus/bus.js';
import { BusSecurity, type BusSettings } from '../bus/bus-security.js';
import { MessageBuffers, type Room } from '../bus/message-buffers.js';
import { MessageStreams } from '../bus/message-streams.js';
import { MAX_UNDELIVERED_BYTES, PUBLICATIONS, REPLICATION } from '../bus/stream-kinds.js';
import { publicationCount } from '../pubsub/publication-codec.js';
import { PublicationFan } from '../pubsub/publication-fan.js';
import type { Delivery } from '../pubsub/publications.js';
import { TimeSlicedQueue, TURN_MS } from '../time-sliced-queue.js';
import type { AgentClient } from './agent/main/agent-client.js';

interface Undelivered {
  readonly from: NodeId;
  readonly batch: Uint8Array;
  deliver: Delivery | undefined;
}

export class DataStreams {
  /** Called with each complete message of another node. Its bytes are valid only during the call. */
  onReplication: (from: NodeLife, message: Uint8Array) => void = () => {};
  /** Called repeatedly while a large replication message arrives. */
  onReplicationProgress: (from: NodeLife) => void = () => {};
  /**
   * Called with a batch of publications. Each call of the returned function delivers a part of the batch, and returns
   * true once all of it has been delivered.
   */
  onPublications: (from: NodeId, batch: Uint8Array) => Delivery = () => () => true;
  /** Called with the number of newly dropped publications. Each counts once for every node that has missed it. */
  onPublicationsDropped: (count: number) => void = () => {};
  readonly bus: Bus;
  readonly #buffers = new MessageBuffers();
  /** Returns the memory for a message that is then passed to `sendReplication`. */
  readonly room: Room = this.#buffers.take;
  readonly #replication: MessageStreams;
  readonly #publications: MessageStreams;
  readonly #fan = new PublicationFan((to, batch) => this.#publications.send(to, batch));
  readonly #undelivered = new TimeSlicedQueue<Undelivered>(TURN_MS, (one) => this.#deliver(one));
  #undeliveredBytes = 0;

  constructor(
    agent: Pick<AgentClient, 'self' | 'topology' | 'log' | 'onSilent' | 'lookUp'>,
    settings: BusSettings,
  ) {
    const random = new Random(randomInt(2 ** 32));
    const cluster = (): string | undefined => agent.topology?.clusterId;
    const bus = new Bus({
      node: agent.self.node,
      life: agent.self.incarnation,
      security: new BusSecurity(settings),
      random,
      log: agent.log,
      cluster,
      addressOf: (id) => {
        const found = agent.topology?.nodes.find(({ node }) => node === id);
        return found && addressText(found.host, found.port);
      },
      lookUp: (host) => agent.lookUp(host),
      events: {
        stream: (peer, channel) =>
          (peer.purpose === PUBLICATIONS.purpose ? this.#publications : this.#replication).accept(
            peer,
            channel,
          ),
      },
    });
    this.bus = bus;
    agent.onSilent = (node) => bus.closeSilentStreams(node);
    this.#replication = new MessageStreams({
      kind: REPLICATION,
      cluster,
      random,
      open: (to, events) => bus.openStream(to, REPLICATION.purpose, events),
      take: (from, message) => this.onReplication(from, message),
      progress: (from) => this.onReplicationProgress(from),
      settled: (message) => this.#buffers.release(message),
    });
    this.#publications = new MessageStreams({
      kind: PUBLICATIONS,
      cluster,
      random,
      open: (to, events) => bus.openStream(to, PUBLICATIONS.purpose, events),
      take: ({ node }, batch) => this.#takePublications(node, batch),
      progress: () => {},
      settled: (batch, isSent) => this.#fan.settled(batch, isSent),
    });
  }

  /** Takes over the message, which may be lost. */
  sendReplication(to: NodeId, message: Uint8Array): void {
    this.#replication.send(to, message);
  }

  /** Takes over the batch, which may be lost on its way to any of the nodes. */
  sendPublications(to: readonly NodeId[], batch: Uint8Array): void {
    this.#fan.send(to, batch);
  }

  /** Must be called at least every 100 ms. */
  tick(nowMs: number): void {
    this.bus.tick(nowMs);
    this.#replication.tick(nowMs);
    this.#publications.tick(nowMs);
    const dropped = this.#fan.takeDropped();
    if (dropped > 0) this.onPublicationsDropped(dropped);
  }

  close(): Promise<void> {
    this.#undelivered.clear();
    return this.bus.close();
  }

  #takePublications(from: NodeId, batch: Uint8Array): void {
    if (this.#undeliveredBytes > MAX_UNDELIVERED_BYTES) this.onPublicationsDropped(publicationCount(batch));
    else {
      this.#undeliveredBytes += batch.length;
      this.#undelivered.push({ from, batch: Buffer.from(batch), deliver: undefined });
    }
  }

  #deliver(one: Undelivered): boolean {
    one.deliver ??= this.onPublications(one.from, one.batch);
    const isDone = one.deliver();
    if (isDone) this.#undeliveredBytes -= one.batch.length;
    return isDone;
  }
}
