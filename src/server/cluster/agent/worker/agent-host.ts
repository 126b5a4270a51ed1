/**
 * Connects the parts of a node that run in the worker: the data directory, the bus, the agent and the streams. This
 * class starts no thread and no timer, so that tests can drive it.
 */
import { randomInt } from 'node:crypto';
import { Random } from '../../../../base/index.js';
import type { NodeId, NodeLife, TopologyNode } from '../../../../topology/index.js';
import { Bus } from '../../../bus/bus.js';
import { BusSecurity } from '../../../bus/bus-security.js';
import type { Room } from '../../../bus/message-frames.js';
import { MessageStreams } from '../../../bus/message-streams.js';
import { PUBLICATIONS, REPLICATION } from '../../../bus/stream-kinds.js';
import type { Log } from '../../../config/options.js';
import { DataDirectory } from '../../../data-directory/data-directory.js';
import { publicationCount } from '../../../pubsub/publication-codec.js';
import { PublicationFan } from '../../../pubsub/publication-fan.js';
import { hostClocks } from '../../host-clocks.js';
import type { SharedState } from '../shared-state.js';
import type { AgentHostOptions, AgentStatus, CloseOptions } from '../thread-messages.js';
import { AgentLoop, type AgentLoopEvents } from './agent-loop.js';
import { HangDetector } from './hang-detector.js';

export const TICK_MS = 50;
const SEEDS = 2 ** 32;

export interface AgentHostEvents extends AgentLoopEvents {
  /** Provides the memory for the message that `replication` receives next. */
  readonly replicationRoom?: Room;
  /** Takes ownership of a replication message. Returns false if there is no room for it. */
  replication(from: NodeLife, message: Uint8Array): boolean;
  /** More of a large replication message has arrived. */
  replicationProgress(from: NodeLife): void;
  /** A message for another node was sent or dropped, so its memory may be used again. */
  replicationSettled(message: Uint8Array): void;
  /** Takes ownership of a batch of publications. Returns false if there is no room for it. */
  publications(from: NodeId, batch: Uint8Array): boolean;
  /** A publication counts once for every node that has missed it. */
  publicationsDropped(count: number): void;
}

export class AgentHost {
  readonly self: TopologyNode;
  readonly loop: AgentLoop;
  readonly bus: Bus;
  readonly #folder: DataDirectory;
  readonly replication: MessageStreams;
  readonly #publications: MessageStreams;
  readonly #fan: PublicationFan;
  readonly #events: AgentHostEvents;
  readonly #shared: SharedState;
  readonly #hangs: HangDetector;

  /** If the start fails, this closes everything again, and rejects with an error that says what to do. */
  static async start(
    options: AgentHostOptions,
    shared: SharedState,
    log: Log,
    events: AgentHostEvents,
  ): Promise<AgentHost> {
    const security = new BusSecurity(options.security);
    const folder = await DataDirectory.open(options.folder);
    let host: AgentHost | undefined;
    const bus = new Bus({
      node: folder.node,
      security,
      random: new Random(randomInt(SEEDS)),
      log,
      cluster: () => host?.loop.clusterId,
      addressOf: (node) => host?.loop.addressOf(node),
      events: {
        // Messages that arrive before the agent exists are dropped. The protocols tolerate lost messages.
        message: (from, message) => host?.loop.receive(from, message),
        stream: (from, stream, purpose) => {
          if (host === undefined) stream.destroy();
          else if (purpose === 'publications') host.#publications.accept(from, stream);
          else host.replication.accept(from, stream);
        },
      },
    });
    let busPort: number;
    try {
      busPort = await bus.listen({ ...options.bus, announced: options.host });
    } catch (error) {
      await folder.close();
      throw listenProblem(error as Error, options);
    }
    const { node, incarnation } = folder;
    const { host: announced, port, zone, holdsData } = options;
    const self = { node, incarnation, host: announced, port, busPort, zone, holdsData };
    host = new AgentHost(self, options, bus, folder, shared, log, events);
    return host;
  }

  private constructor(
    self: TopologyNode,
    { seeds }: AgentHostOptions,
    bus: Bus,
    folder: DataDirectory,
    shared: SharedState,
    log: Log,
    events: AgentHostEvents,
  ) {
    this.self = self;
    this.bus = bus;
    this.#folder = folder;
    this.#shared = shared;
    this.#hangs = new HangDetector(shared);
    this.loop = new AgentLoop({
      self,
      saved: folder.saved,
      disk: folder,
      bus,
      clocks: hostClocks,
      random: new Random(randomInt(SEEDS)),
      seeds,
      shared,
      log,
      events,
    });
    this.#events = events;
    const common = {
      life: self.incarnation,
      cluster: () => this.loop.clusterId,
      random: new Random(randomInt(SEEDS)),
      log,
    };
    this.replication = new MessageStreams({
      ...common,
      kind: REPLICATION,
      open: (to) => bus.openStream(to, REPLICATION.purpose),
      room: events.replicationRoom,
      take: (from, message) => events.replication(from, message),
      progress: (from) => events.replicationProgress(from),
      settled: (message) => events.replicationSettled(message),
    });
    this.#fan = new PublicationFan((to, batch) => this.#publications.send(to, batch));
    this.#publications = new MessageStreams({
      ...common,
      kind: PUBLICATIONS,
      open: (to) => bus.openStream(to, PUBLICATIONS.purpose),
      take: ({ node }, batch) => {
        // The stream stays open, because there may be room for the next batch.
        if (!events.publications(node, batch)) events.publicationsDropped(publicationCount(batch));
        return true;
      },
      progress: () => {},
      settled: (batch, isSent) => this.#fan.settled(batch, isSent),
    });
  }

  tick(): void {
    this.#shared.countWorkerTick();
    const { monotonicMs } = hostClocks();
    this.bus.tick(monotonicMs);
    this.replication.tick(monotonicMs);
    this.#publications.tick(monotonicMs);
    const dropped = this.#fan.takeDropped();
    if (dropped > 0) this.#events.publicationsDropped(dropped);
    this.loop.tick(this.#hangs.isHung(monotonicMs, this.loop.leaseMs));
  }

  /** Takes ownership of the batch, which may be lost on its way to any of the nodes. */
  sendPublications(to: readonly NodeId[], batch: Uint8Array): void {
    this.#fan.send(to, batch);
  }

  status(): AgentStatus {
    return { ...this.loop.status(), bus: this.bus.status };
  }

  async close({ leaves }: CloseOptions): Promise<void> {
    if (leaves) this.loop.leave();
    await this.loop.idle();
    this.replication.close();
    this.#publications.close();
    await this.bus.close();
    await this.#folder.close();
  }
}

function listenProblem(error: Error, { bus: { host, port } }: AgentHostOptions): Error {
  const { code = '' } = error as NodeJS.ErrnoException;
  const advice: Record<string, string> = {
    EADDRINUSE: 'another program or node is using it. Choose a different port or bus port',
    EACCES: 'this user is not allowed to use it. Choose a bus port of 1024 or higher',
    EADDRNOTAVAIL: 'this machine does not have that address. Choose one of its addresses',
    ENOTFOUND: 'the host name could not be resolved. Use an address such as 127.0.0.1',
  };
  if (!Object.hasOwn(advice, code)) return error;
  const message = `The bus cannot listen on port ${port} of ${host} because ${advice[code]}.`;
  return Object.assign(new Error(message, { cause: error }), { code });
}
