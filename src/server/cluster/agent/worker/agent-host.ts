/**
 * Connects the parts of a node that run in the worker: the data directory, the bus and the agent. This
 * class starts no thread and no timer, so that tests can drive it.
 */
import { randomInt } from 'node:crypto';
import { addressText, Random } from '../../../../base/index.js';
import type { TopologyNode } from '../../../../topology/index.js';
import { Bus, type BusEvents } from '../../../bus/bus.js';
import { BusSecurity } from '../../../bus/bus-security.js';
import type { Log } from '../../../config/options.js';
import { DataDirectory } from '../../../data-directory/data-directory.js';
import { hostClocks } from '../../host-clocks.js';
import type { SharedState } from '../shared-state.js';
import type { AgentHostOptions, AgentStatus, CloseOptions } from '../thread-messages.js';
import { AgentLoop, type AgentLoopEvents } from './agent-loop.js';
import { checkVersions } from './check-versions.js';
import { HangDetector } from './hang-detector.js';

export const TICK_MS = 50;
/** Two such ticks are just longer than the interval of the heartbeats, so that none has to wait for a third. */
const CALM_TICK_MS = 126;
const SEEDS = 2 ** 32;

export class AgentHost {
  readonly self: TopologyNode;
  readonly loop: AgentLoop;
  readonly bus: Bus;
  readonly #folder: DataDirectory;
  readonly #shared: SharedState;
  readonly #hangs: HangDetector;

  /** If the start fails, this closes everything again, and rejects with an error that says what to do. */
  static async start(
    options: AgentHostOptions,
    shared: SharedState,
    log: Log,
    events: AgentLoopEvents & Pick<BusEvents, 'silent'>,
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
        silent: (node) => events.silent?.(node),
      },
    });
    let busPort: number;
    try {
      busPort = await bus.listen({ ...options.bus, announced: options.host });
      const members = folder.saved?.accepted?.value.nodes.filter(({ node }) => node !== folder.node);
      await checkVersions(bus, members?.map((one) => addressText(one.host, one.busPort)) ?? options.seeds);
    } catch (error) {
      await bus.close();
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
    events: AgentLoopEvents,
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
  }

  /** Returns the time until the next tick. Most of an idle node's CPU time goes into waking up. */
  tick(): number {
    this.#shared.countWorkerTick();
    const { monotonicMs } = hostClocks();
    this.bus.tick(monotonicMs);
    this.loop.tick(this.#hangs.isHung(monotonicMs, this.loop.leaseMs));
    return this.loop.isCalm ? CALM_TICK_MS : TICK_MS;
  }

  status(): AgentStatus {
    return { ...this.loop.status(), bus: this.bus.status };
  }

  async close({ leaves }: CloseOptions): Promise<void> {
    if (leaves) this.loop.leave();
    await this.loop.idle();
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
