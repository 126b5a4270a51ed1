/**
 * The main thread's handle on the agent. The agent runs the bus, membership, consensus and the write lease in a worker
 * thread, so that they continue while the main thread is busy. The files in the parent directory define everything that
 * the two threads exchange.
 */
import type { LookupAddress } from 'node:dns';
import { Worker } from 'node:worker_threads';
import { assert } from '../../../../base/index.js';
import type { Outcome } from '../../../../cluster/index.js';
import type { NodeId, Refusal, Topology, TopologyChange, TopologyNode } from '../../../../topology/index.js';
import type { BusSettings } from '../../../bus/bus-security.js';
import type { Log } from '../../../config/options.js';
import { addressedLog } from '../../addressed-log.js';
import { hostClocks } from '../../host-clocks.js';
import { JoinError } from '../../join-error.js';
import type { PreparedExitNotice } from '../../send-exit-notice.js';
import { newSharedMemory, SharedState } from '../shared-state.js';
import type {
  AgentHostOptions,
  AgentStatus,
  CloseOptions,
  FromWorker,
  MessageHandlers,
  QuestionKind,
  Questions,
  ToWorker,
  WorkerData,
} from '../thread-messages.js';
import { LeaseReader } from './lease-reader.js';
import { WORKER_HUNG_MS, WorkerWatch } from './worker-watch.js';

/** A worker that has not exited after this time is terminated, because its disk may hang. */
const CLOSE_MS = 10_000;

interface Waiting {
  readonly resolve: (answer: never) => void;
  readonly reject: (why: Error) => void;
}

export class AgentClient {
  readonly lease: LeaseReader;
  /** The newest committed topology that this thread knows. */
  topology: Topology | undefined;
  /** The nodes that are dead or have left. Each change creates a new set. */
  deadNodes: ReadonlySet<NodeId> = new Set();
  /** The dead nodes that have not announced their shutdown. */
  failedNodes: ReadonlySet<NodeId> = new Set();
  /** Called with each new committed topology. */
  onTopology: (topology: Topology) => void = () => {};
  /** What a supervisor should send if this node exits, according to the newest committed topology. */
  exitNotice?: PreparedExitNotice | undefined;
  /** Called when `exitNotice` has been replaced. */
  onExitNotice?: () => void;
  /** Called when the set of dead nodes changes. */
  onDeadNodes: (nodes: ReadonlySet<NodeId>) => void = () => {};
  /** Called when a bus connection with this node has fallen silent. */
  onSilent: (node: NodeId) => void = () => {};
  /**
   * Called if the worker has died or hangs. The node can no longer get a write lease, and must stop with this error.
   */
  onDeath: (error: Error) => void = (error) => {
    throw error;
  };
  readonly #worker: Worker;
  readonly #shared: SharedState;
  readonly #watch: WorkerWatch;
  /** A log that replaces the ids of nodes with their addresses. */
  readonly log: Log;
  readonly #started: Promise<void>;
  readonly #ended: Promise<void>;
  #onStarted: () => void = () => {};
  #onRefused: (error: Error) => void = () => {};
  #self: TopologyNode | undefined;
  readonly #questions = new Map<number, Waiting>();
  readonly #handlers: MessageHandlers<FromWorker> = {
    started: ({ self }) => {
      this.#self = self;
      this.#onStarted();
    },
    refused: ({ message, code }) => this.#onRefused(Object.assign(new Error(message), { code })),
    topology: ({ topology, exitNotice }) => {
      this.exitNotice = exitNotice;
      this.onExitNotice?.();
      this.topology = topology;
      this.onTopology(topology);
    },
    deadNodes: ({ failed, left }) => {
      this.failedNodes = new Set(failed);
      this.deadNodes = new Set([...failed, ...left]);
      this.onDeadNodes(this.deadNodes);
    },
    silent: ({ node }) => this.onSilent(node),
    answer: ({ number, answer }) => {
      this.#questions.get(number)?.resolve(answer as never);
      this.#questions.delete(number);
    },
    log: ({ level, message }) => this.log[level](message),
  };
  #lastNumber = 0;
  #isClosing = false;
  #hasEnded = false;

  /** Starts the worker. If that fails, it rejects with the worker's error, which says what to do. */
  static async start(options: AgentHostOptions, log: Log): Promise<AgentClient> {
    const memory = newSharedMemory();
    const shared = new SharedState(memory);
    // The reader must take its first reading of the clocks before the worker exists.
    const lease = new LeaseReader(shared, hostClocks);
    const workerData: WorkerData = { options, memory };
    // The options of the host program, such as --import, must not apply to the worker.
    const worker = new Worker(new URL('../../../../commonjs/worker.js', import.meta.url), {
      workerData,
      execArgv: [],
    });
    const client = new AgentClient(worker, shared, lease, log);
    await client.#started;
    return client;
  }

  private constructor(worker: Worker, shared: SharedState, lease: LeaseReader, log: Log) {
    this.#worker = worker;
    this.#shared = shared;
    this.#watch = new WorkerWatch(shared);
    this.lease = lease;
    this.log = addressedLog(log, () => this.topology);
    this.#started = new Promise((resolve, reject) => {
      this.#onStarted = resolve;
      this.#onRefused = reject;
    });
    worker.on('message', (message: FromWorker) => this.#handlers[message.kind](message as never));
    let cause: Error | undefined;
    worker.on('error', (error) => {
      cause = error;
    });
    this.#ended = new Promise((resolve) => {
      worker.on('exit', (code) => {
        this.#end(cause, code);
        resolve();
      });
    });
  }

  /** This node, in its current incarnation. */
  get self(): TopologyNode {
    assert(this.#self !== undefined, 'the cluster thread has started');
    return this.#self;
  }

  /** Must be called about every 100 ms. Otherwise the worker stops renewing the write lease. See hang-detector.ts. */
  alive(): void {
    // Reading the clocks detects a jump even while no client writes.
    const { monotonicMs } = this.lease.readClocks();
    this.#shared.heartbeat();
    if (this.#isClosing || this.#hasEnded || !this.#watch.isHung(monotonicMs)) return;
    // A thread that is blocked in a system call cannot be terminated, so its exit is not awaited.
    void this.#worker.terminate();
    this.#end(new Error(`it has not responded for ${WORKER_HUNG_MS / 1000} s`), 1);
  }

  /** While the node handles an event, such as a slow command, `alive` may be late: see hang-detector.ts. */
  setInEvent(isInEvent: boolean): void {
    this.#shared.setInEvent(isInEvent);
  }

  setSecurity(settings: BusSettings): void {
    this.#post({ kind: 'security', settings });
  }

  /** Creates a cluster. Must run on a voter of its first topology. Resolves with the reason if it is refused. */
  begin(first: Topology): Promise<Refusal | undefined> {
    return this.#ask('begin', first);
  }

  /** Starts the cluster over after the loss of a majority of its voters. Resolves with the reason if it is refused. */
  recover(survivors: readonly NodeId[]): Promise<Refusal | undefined> {
    return this.#ask('recover', survivors);
  }

  /** Proposes changes, which are committed either all together or not at all. Never rejects. */
  async propose(changes: readonly TopologyChange[]): Promise<Outcome> {
    try {
      return await this.#ask('propose', changes);
    } catch (error) {
      return { kind: 'unknown', why: (error as Error).message };
    }
  }

  /** Releases the write lease of this epoch. Resolves once the worker has begun to notify the voters. */
  async release(): Promise<void> {
    // Writes stop first, because the voters may be notified before this thread sees the release in shared memory.
    this.lease.suspend();
    await this.#ask('release', undefined);
    if (!this.#isClosing) this.lease.resume();
  }

  /** Resolves with at least one address. */
  async lookUp(host: string): Promise<LookupAddress[]> {
    const addresses = await this.#ask('lookUp', host);
    if (addresses.length === 0) throw new Error(`the name ${host} could not be resolved`);
    return addresses;
  }

  status(): Promise<AgentStatus> {
    return this.#ask('status', undefined);
  }

  /** Leaves the cluster without a hand-over, and resolves when the thread has ended. */
  close(): Promise<void> {
    return this.#close({ leaves: true });
  }

  /** Stops without notifying the other nodes, as a crash would. */
  kill(): Promise<void> {
    return this.#close({ leaves: false });
  }

  async #close(options: CloseOptions): Promise<void> {
    this.lease.suspend();
    if (!this.#isClosing) {
      this.#isClosing = true;
      // Errors are already in the log.
      this.#ask('close', options).catch(() => {});
    }
    const timer = setTimeout(() => void this.#worker.terminate(), CLOSE_MS);
    await this.#ended;
    clearTimeout(timer);
  }

  #ask<K extends QuestionKind>(kind: K, asked: Questions[K]['asked']): Promise<Questions[K]['answer']> {
    return new Promise((resolve, reject) => {
      if (this.#hasEnded) {
        reject(new Error('the cluster thread has ended'));
        return;
      }
      const number = ++this.#lastNumber;
      this.#questions.set(number, { resolve, reject });
      this.#post({ kind, number, asked } as ToWorker);
    });
  }

  /** Called when the worker has exited, or is considered hung. */
  #end(cause: Error | undefined, code: number): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.lease.suspend();
    // Errors lose their class between threads.
    const why =
      (cause as Partial<JoinError> | undefined)?.code === JoinError.code
        ? new JoinError((cause as Error).message, { cause })
        : new Error(`the cluster thread has ended: ${cause?.message ?? `code ${code}`}`, { cause });
    for (const { reject } of this.#questions.values()) reject(why);
    this.#questions.clear();
    if (this.#self === undefined) this.#onRefused(why);
    else if (!this.#isClosing) this.onDeath(why);
    else if (cause !== undefined) this.log.error(why.message);
  }

  #post(message: ToWorker): void {
    this.#worker.postMessage(message);
  }
}
