/**
 * The main thread's handle on the agent: a worker thread with bus, membership, register and write lease, which goes on
 * while the main thread is busy. thread-messages.ts and shared-state.ts have all that the threads exchange.
 *
 * Replication messages may be lost, but are not changed or reordered within one incarnation of their sender.
 */
import { Worker } from 'node:worker_threads';
import { assert } from '../../../../base/index.js';
import type { Outcome } from '../../../../cluster/index.js';
import type {
  NodeId,
  NodeLife,
  Refusal,
  Topology,
  TopologyChange,
  TopologyNode,
} from '../../../../topology/index.js';
import type { BusSettings } from '../../../bus/bus-security.js';
import { PUBLICATIONS, REPLICATION } from '../../../bus/stream-kinds.js';
import type { Log } from '../../../config/options.js';
import type { Delivery } from '../../../pubsub/publications.js';
import { TimeSlicedQueue, TURN_MS } from '../../../time-sliced-queue.js';
import { addressedLog } from '../../addressed-log.js';
import { hostClocks } from '../../host-clocks.js';
import { JoinError } from '../../join-error.js';
import type { PreparedExitNotice } from '../../send-exit-notice.js';
import { SendWindow } from '../send-window.js';
import { SharedMessages } from '../shared-messages.js';
import { newSharedMemory, Received, SharedState } from '../shared-state.js';
import type {
  AgentHostOptions,
  AgentStatus,
  FromWorker,
  MessageHandlers,
  QuestionKind,
  Questions,
  ToWorker,
  WorkerData,
} from '../thread-messages.js';
import { LeaseReader } from './lease-reader.js';
import { WORKER_HUNG_MS, WorkerWatch } from './worker-watch.js';

/** A worker that does not end in time is terminated: its disk may hang. */
const CLOSE_MS = 10_000;

type ReplicationSent = Extract<FromWorker, { kind: 'replication' }>;
type PublicationsSent = Extract<FromWorker, { kind: 'publications' }> & { deliver: Delivery | undefined };

interface Waiting {
  readonly resolve: (answer: never) => void;
  readonly reject: (why: Error) => void;
}

export class AgentClient {
  readonly lease: LeaseReader;
  /** The newest committed topology that this thread knows. */
  topology: Topology | undefined;
  /** Nodes that are dead or have left. A new set on each change. */
  deadNodes: ReadonlySet<NodeId> = new Set();
  /** Called with each new committed topology. */
  onTopology: (topology: Topology) => void = () => {};
  /** What a supervisor should send if this node exits, according to the newest committed topology. */
  exitNotice?: PreparedExitNotice | undefined;
  /** Called when `exitNotice` has been replaced. */
  onExitNotice?: () => void;
  /** Called when the set of dead nodes changes. */
  onDeadNodes: (nodes: ReadonlySet<NodeId>) => void = () => {};
  /** Called with each complete message of another node. */
  onReplication: (from: NodeLife, message: Uint8Array<ArrayBuffer>) => void = () => {};
  /** Called repeatedly while a large replication message arrives. */
  onReplicationProgress: (from: NodeLife) => void = () => {};
  /** Called with a batch of publications. The result delivers more of it, and returns whether all is delivered. */
  onPublications: (from: NodeId, batch: Uint8Array<ArrayBuffer>) => Delivery = () => () => true;
  /** Called with the number of further publications that were dropped, counted per receiving node. */
  onPublicationsDropped: (count: number) => void = () => {};
  /** The worker has died or hangs. This node can get no lease any more, and must end with this error. */
  onDeath: (error: Error) => void = (error) => {
    throw error;
  };
  readonly #worker: Worker;
  readonly #shared: SharedState;
  readonly #watch: WorkerWatch;
  readonly #messages: SharedMessages;
  readonly #replicationWindow: SendWindow;
  readonly #publicationWindow: SendWindow;
  /** Shows addresses instead of node ids. */
  readonly log: Log;
  readonly #started: Promise<void>;
  readonly #ended: Promise<void>;
  #onStarted: () => void = () => {};
  #onRefused: (error: Error) => void = () => {};
  #self: TopologyNode | undefined;
  readonly #questions = new Map<number, Waiting>();
  /** Separate queues, so that neither delays the other. */
  readonly #replication = new TimeSlicedQueue<ReplicationSent>(TURN_MS, (message) =>
    this.#deliverReplication(message),
  );
  readonly #publications = new TimeSlicedQueue<PublicationsSent>(TURN_MS, (message) =>
    this.#deliverPublications(message),
  );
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
    deadNodes: ({ nodes }) => {
      this.deadNodes = new Set(nodes);
      this.onDeadNodes(this.deadNodes);
    },
    replication: (message) => this.#replication.push(message),
    replicationProgress: ({ from }) => this.onReplicationProgress(from),
    publications: (message) => this.#publications.push({ ...message, deliver: undefined }),
    publicationsDropped: ({ count }) => this.onPublicationsDropped(count),
    answer: ({ number, answer }) => {
      this.#questions.get(number)?.resolve(answer as never);
      this.#questions.delete(number);
    },
    log: ({ level, message }) => this.log[level](message),
  };
  #lastNumber = 0;
  #isClosing = false;
  #hasEnded = false;

  /** Rejects with the worker's reason, which says what to do. */
  static async start(options: AgentHostOptions, log: Log): Promise<AgentClient> {
    const memory = newSharedMemory();
    const shared = new SharedState(memory);
    // Reads the clocks for the first time before the worker exists.
    const lease = new LeaseReader(shared, hostClocks);
    const messages = new SharedMessages();
    const workerData: WorkerData = { options, memory, messages: messages.memory };
    // Options of the host program such as --import are not for the worker.
    const worker = new Worker(new URL('../../../../commonjs/worker.js', import.meta.url), {
      workerData,
      execArgv: [],
    });
    const client = new AgentClient(worker, shared, messages, lease, log);
    await client.#started;
    return client;
  }

  private constructor(
    worker: Worker,
    shared: SharedState,
    messages: SharedMessages,
    lease: LeaseReader,
    log: Log,
  ) {
    this.#worker = worker;
    this.#shared = shared;
    this.#watch = new WorkerWatch(shared);
    this.#messages = messages;
    const { REPLICATION_BY_WORKER, PUBLICATIONS_BY_WORKER } = Received;
    this.#replicationWindow = new SendWindow(REPLICATION.windowBytes, shared, REPLICATION_BY_WORKER);
    this.#publicationWindow = new SendWindow(PUBLICATIONS.windowBytes, shared, PUBLICATIONS_BY_WORKER);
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

  /** To be called every 100 ms or so. Without these calls, the lease is not renewed: see hang-detector.ts. */
  alive(): void {
    // Keeps the clocks compared even when nobody writes.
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

  /** Room for a message that is given to `sendReplication` next; undefined if it needs a buffer of its own. */
  roomForReplication(length: number): Uint8Array | undefined {
    return this.#messages.take(length);
  }

  /** Hands the message over to the worker. It may be lost. */
  sendReplication(to: NodeId, message: Uint8Array): void {
    const { byteOffset: at, length } = message;
    if (!this.#replicationWindow.trySend(length)) this.#messages.release(message);
    else if (this.#messages.has(message)) this.#post({ kind: 'sharedReplication', to, at, length });
    else this.#post({ kind: 'replication', to, bytes: message }, [ownBuffer(message)]);
  }

  /** Transfers the batch to the worker. Returns false if it was dropped, since too much is waiting there. */
  sendPublications(to: readonly NodeId[], batch: Uint8Array): boolean {
    const buffer = ownBuffer(batch);
    if (!this.#publicationWindow.trySend(batch.length)) return false;
    this.#post({ kind: 'publications', to, bytes: batch }, [buffer]);
    return true;
  }

  setSecurity(settings: BusSettings): void {
    this.#post({ kind: 'security', settings });
  }

  /** Creates a cluster. Must run on a voter of its first topology. Resolves with the reason if it is refused. */
  begin(first: Topology): Promise<Refusal | undefined> {
    return this.#ask('begin', first);
  }

  /** Proposes changes, all or none. Never rejects. */
  async propose(changes: readonly TopologyChange[]): Promise<Outcome> {
    try {
      return await this.#ask('propose', changes);
    } catch (error) {
      return { kind: 'unknown', why: (error as Error).message };
    }
  }

  /** Gives up the write lease of this epoch. Resolves when the voters are being told. */
  async release(): Promise<void> {
    // The voters may learn of it before the shared memory shows it.
    this.lease.suspend(true);
    await this.#ask('release', undefined);
    if (!this.#isClosing) this.lease.suspend(false);
  }

  status(): Promise<AgentStatus> {
    return this.#ask('status', undefined);
  }

  /** Leaves the cluster without a hand-over, and resolves when the thread has ended. */
  close(): Promise<void> {
    return this.#close(true);
  }

  /** Ends like a crash: no other node is told. */
  kill(): Promise<void> {
    return this.#close(false);
  }

  async #close(leaves: boolean): Promise<void> {
    this.lease.suspend(true);
    if (!this.#isClosing) {
      this.#isClosing = true;
      // Errors are already in the log.
      this.#ask('close', { leaves }).catch(() => {});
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

  /** The worker has ended, or has been given up. */
  #end(cause: Error | undefined, code: number): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.lease.suspend(true);
    this.#replication.clear();
    this.#publications.clear();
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

  #post(message: ToWorker, transferred: readonly ArrayBuffer[] = []): void {
    this.#worker.postMessage(message, transferred);
  }

  #deliverReplication({ from, bytes }: ReplicationSent): boolean {
    this.#shared.addReceived(Received.REPLICATION_BY_MAIN, bytes.byteLength);
    this.onReplication(from, bytes);
    return true;
  }

  #deliverPublications(message: PublicationsSent): boolean {
    const { from, bytes } = message;
    message.deliver ??= this.onPublications(from, bytes);
    const isDone = message.deliver();
    if (isDone) this.#shared.addReceived(Received.PUBLICATIONS_BY_MAIN, bytes.byteLength);
    return isDone;
  }
}

/** The buffer of a message, to be transferred. */
function ownBuffer({ byteLength, buffer }: Uint8Array): ArrayBuffer {
  assert(
    buffer instanceof ArrayBuffer && byteLength === buffer.byteLength,
    'a message has a buffer of its own, which it fills',
  );
  return buffer;
}
