/** `nuthatch/testing` runs a whole cluster inside the process of a test, with real sockets and real failovers. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type ClusterControl,
  type ClusterStatus,
  type CopyStatus,
  type NodeOptions,
  OptionsError,
  type ResizeOptions,
  type RunningNode,
  startNode,
} from '../server/index.js';
import {
  initiatorOf,
  isSameLife,
  type NodeLife,
  topologyDefaults,
  writeLeaseRangeMs,
} from '../topology/index.js';

const MIB = 2 ** 20;
const CHECK_EVERY_MS = 20;
const READY_WITHIN_MS = 60_000;
/** With more threads than this on one machine, the nodes are too slow to keep their write leases. */
const MAX_NODES = 64;

/** The options of `startTestCluster`. A test cluster can have at most 64 nodes in total. */
export interface TestClusterOptions {
  /** The number of shards. Default: 1. */
  readonly shards?: number;
  /** The number of replicas of each shard, not counting its primary. Default: 1. */
  readonly replicas?: number;
  /**
   * The number of witnesses, which are nodes that vote but hold no data. Default: 1 if the cluster has exactly two
   * other nodes, and 0 otherwise. Two nodes need a witness so that a majority of the voters remains if one of them
   * fails.
   */
  readonly witnesses?: number;
  /** The memory limit of each node, in bytes. Default: 32 MiB. */
  readonly maxMemoryBytes?: number;
  /**
   * The duration of the write lease in milliseconds, from 500 to 5,000. A shorter lease makes failovers faster, but
   * causes needless ones on a busy machine. Default: 1,500.
   */
  readonly writeLeaseMs?: number;
  /** Further options that are passed to `startNode` for every node. */
  readonly node?: Omit<NodeOptions, 'cluster' | 'host' | 'port' | 'maxMemoryBytes'>;
}

const optionNames = ['shards', 'replicas', 'witnesses', 'maxMemoryBytes', 'writeLeaseMs', 'node'];

/**
 * Starts a Nuthatch cluster inside this process. It listens on free loopback ports and uses temporary directories. Each
 * node takes one thread and about 30 MB in addition to its data. Call `stop` when the test ends.
 *
 * @param options The size of the cluster. By default it has one primary, one replica and one witness.
 * @returns A promise that resolves once all shards accept writes and all replicas are in sync.
 * @throws {OptionsError} If any option is invalid.
 * @throws {Error} If the cluster cannot be created, or is not ready within 60 seconds.
 * @example
 * const cluster = await startTestCluster({ shards: 1, replicas: 2 });
 * const cache = createCache({ nodes: cluster.urls });
 * await cluster.primaryOf('user:1').kill(); // A replica takes over in about 2 seconds.
 * await cluster.writable('user:1');
 * await cache.close();
 * await cluster.stop();
 */
export async function startTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { shards = 1, replicas = 1, writeLeaseMs = topologyDefaults.lease.leaseMs } = options;
  const holding = shards * (1 + replicas);
  const { witnesses = holding === 2 ? 1 : 0 } = options;
  const problems = [...optionProblems(options, { shards, replicas, witnesses })];
  if (problems.length > 0) throw new OptionsError(problems);
  const folder = await mkdtemp(join(tmpdir(), 'nuthatch-'));
  const nodes: TestNode[] = [];
  const cluster = new TestCluster(folder, nodes, options);
  try {
    for (let i = 0; i < holding + witnesses; i++) await startAnother(nodes, options, folder, i >= holding);
    const addresses = nodes.map(({ address }) => address);
    const statuses = await Promise.all(nodes.map(({ control }) => control.status()));
    // All nodes have the same host, so only their ids matter.
    const id = initiatorOf(statuses.map((status) => ({ ...status, host: '', port: 0, busPort: 0 })));
    const initiator = nodes[statuses.findIndex(({ node }) => node === id)];
    const problem = await initiator?.control.begin({ shards, replicas, addresses, writeLeaseMs });
    if (problem !== undefined) throw new Error(`The test cluster could not be created: ${problem}.`);
    await cluster.ready();
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return cluster;
}

async function startAnother(
  nodes: TestNode[],
  options: TestClusterOptions,
  folder: string,
  isWitness: boolean,
): Promise<void> {
  const node = new TestNode(options, join(folder, `${nodes.length + 1}`), isWitness, nodes);
  await node.start();
  nodes.push(node);
}

function* optionProblems(
  options: TestClusterOptions,
  counts: Required<Pick<TestClusterOptions, 'shards' | 'replicas' | 'witnesses'>>,
): Generator<string> {
  for (const name of Object.keys(options).filter((name) => !optionNames.includes(name)))
    yield `${name} is not an option of a test cluster. The options are ${optionNames.join(', ')}.`;
  for (const [name, count] of Object.entries(counts)) {
    const least = name === 'shards' ? 1 : 0;
    if (!Number.isInteger(count) || count < least || count > MAX_NODES)
      yield `${name} must be an integer from ${least} to ${MAX_NODES}, but is ${String(count)}.`;
  }
  const { min, max } = writeLeaseRangeMs;
  const { writeLeaseMs = min } = options;
  if (!Number.isInteger(writeLeaseMs) || writeLeaseMs < min || writeLeaseMs > max)
    yield `writeLeaseMs must be an integer from ${min} to ${max}, but is ${String(writeLeaseMs)}.`;
  const nodes = counts.shards * (1 + counts.replicas) + counts.witnesses;
  if (nodes > MAX_NODES)
    yield `These options need ${nodes} nodes, but a test cluster can have at most ${MAX_NODES}. Use fewer shards or replicas.`;
}

/** A cluster that runs inside this process. Use `startTestCluster` to create one. */
export class TestCluster {
  /**
   * All nodes of the cluster, including those that have been stopped. The initial data nodes come first, then the
   * witnesses, and then the nodes that `addShard` has started.
   */
  readonly nodes: readonly TestNode[];
  readonly #nodes: TestNode[];
  readonly #folder: string;
  readonly #options: TestClusterOptions;

  constructor(folder: string, nodes: readonly TestNode[], options: TestClusterOptions = {}) {
    this.#folder = folder;
    this.nodes = nodes;
    this.#nodes = nodes as TestNode[];
    this.#options = options;
  }

  /** The URL of each running node, as `redis://HOST:PORT`. Pass them to `createCache` as `nodes`. */
  get urls(): readonly string[] {
    return this.#running.map(({ address }) => `redis://${address}`);
  }

  /**
   * Returns the node that is currently the primary for a key.
   *
   * @param key The key as the server sees it, including the cache's prefix.
   * @throws {Error} If no running node is the primary for the key, for example during a failover.
   */
  primaryOf(key: string): TestNode {
    for (const node of this.#running) {
      const address = node.control.primaryOf(key);
      const primary = this.#running.find((one) => one.address === address);
      if (primary !== undefined) return primary;
    }
    throw new Error(
      `No running node is the primary of the key ${key}. After stopping a node, await writable(key) to let the failover finish.`,
    );
  }

  /**
   * Waits until a running primary accepts writes for a key, for example after a failover.
   *
   * @param key The key as the server sees it, including the cache's prefix.
   * @throws {Error} If that takes longer than 60 seconds.
   */
  async writable(key: string): Promise<void> {
    await until(`the key ${key} to become writable`, async () => {
      for (const node of this.#running) {
        const { copy } = await node.control.status();
        if (copy?.role === 'primary' && copy.leaseLeftMs > 0 && node.control.primaryOf(key) === node.address)
          return true;
      }
      return false;
    });
  }

  /**
   * Waits until every running node is ready. A primary is ready when it accepts writes, a replica when it is up to
   * date, and a witness when it knows the topology. A spare is ready when it knows the topology and no shard needs it.
   *
   * @throws {Error} If that takes longer than 60 seconds.
   */
  async ready(): Promise<void> {
    await until('all nodes to become ready', async () => {
      const statuses = await this.#statuses();
      const runningIds = new Set(statuses.map(({ node }) => node));
      const copies = statuses.filter(({ copy }) => copy !== undefined).length;
      return statuses.every(({ copy, version, holdsData, shards }) => {
        if (copy !== undefined) return isReady(copy, runningIds);
        return version > 0 && (!holdsData || copies >= shards.length * this.#nodesPerShard);
      });
    });
  }

  /**
   * Adds a shard, and waits until its slots have moved to it. That takes at least 5 seconds. The shard uses spare nodes
   * if there are any. Otherwise, this method starts new nodes and appends them to `nodes`.
   *
   * @param options Pass `{ copy: false }` to move the slots without their keys.
   * @returns A promise that resolves to the id of the new shard.
   * @throws {Error} If the cluster refuses the change, or if the move takes longer than 60 seconds.
   * @example
   * const id = await cluster.addShard();
   * await cluster.removeShard(id);
   */
  async addShard(options: ResizeOptions = {}): Promise<number> {
    await this.ready();
    const spares = (await this.#statuses()).filter(({ copy, holdsData }) => holdsData && copy === undefined);
    const missing = this.#nodesPerShard - spares.length;
    if (this.nodes.length + missing > MAX_NODES)
      throw new Error(`The shard could not be added: a test cluster can have at most ${MAX_NODES} nodes.`);
    for (let i = 0; i < missing; i++) await startAnother(this.#nodes, this.#options, this.#folder, false);
    await until('the new nodes to join', async () => {
      const statuses = await this.#statuses();
      const isKnown = (life: NodeLife) =>
        statuses[0]?.members.some((one) => isSameLife(one, life) && one.state === 'alive');
      return statuses.every((status) => status.version > 0 && isKnown(status));
    });
    const shards = await this.#resize('added', (control) => control.addShards(1, options));
    return Math.max(...shards);
  }

  /**
   * Removes a shard, and waits until its slots have moved to the other shards. Its nodes keep running as spares.
   *
   * @param id The id of the shard. The initial shards have the ids 1, 2, 3 and so on.
   * @param options Pass `{ copy: false }` to move the slots without their keys.
   * @throws {Error} If the cluster refuses the change, or if the move takes longer than 60 seconds.
   */
  async removeShard(id: number, options: ResizeOptions = {}): Promise<void> {
    await this.#resize('removed', (control) => control.removeShards([id], options));
  }

  /** Resolves with the ids of the shards, once all running nodes know that the move is complete. */
  async #resize(
    done: 'added' | 'removed',
    request: (control: ClusterControl) => Promise<string | undefined>,
  ): Promise<readonly number[]> {
    const control = this.#running.at(0)?.control;
    if (control === undefined) throw new Error(`The shard could not be ${done}: no node is running.`);
    const problem = await request(control);
    if (problem !== undefined) throw new Error(`The shard could not be ${done}: ${problem}.`);
    const requested = await control.status();
    await until(`the shard to be ${done}`, async () =>
      (await this.#statuses()).every(
        ({ version, isResizing }) => version >= requested.version && !isResizing,
      ),
    );
    await this.ready();
    return requested.shards;
  }

  /** Stops all nodes immediately and removes their data directories. */
  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    await rm(this.#folder, { recursive: true, force: true });
  }

  #statuses(): Promise<ClusterStatus[]> {
    return Promise.all(this.#running.map(({ control }) => control.status()));
  }

  get #nodesPerShard(): number {
    return 1 + (this.#options.replicas ?? 1);
  }

  get #running(): TestNode[] {
    return this.nodes.filter(({ isRunning }) => isRunning);
  }
}

/**
 * One node of a `TestCluster`, which a test can stop and restart.
 *
 * @example
 * const node = cluster.primaryOf('user:1');
 * await node.kill();
 * await cluster.writable('user:1');
 * await node.start();
 * await cluster.ready();
 */
export class TestNode {
  /** True if the node only votes and holds no data. */
  readonly isWitness: boolean;
  readonly #options: TestClusterOptions;
  readonly #folder: string;
  readonly #others: readonly TestNode[];
  #node: RunningNode | undefined;
  #ports = { client: 0, bus: 0 };

  constructor(options: TestClusterOptions, folder: string, isWitness: boolean, others: readonly TestNode[]) {
    this.#options = options;
    this.#folder = folder;
    this.isWitness = isWitness;
    this.#others = others;
  }

  /** True from when `start` has resolved until `kill` or `end` is called. */
  get isRunning(): boolean {
    return this.#node !== undefined;
  }

  /** The address to which clients connect, as `HOST:PORT`. It stays the same across restarts. */
  get address(): string {
    return `127.0.0.1:${this.#ports.client}`;
  }

  /**
   * The node's `ClusterControl`, which lets you read the node's status or promote one of its replicas.
   *
   * @throws {Error} If the node is not running.
   */
  get control() {
    const control = this.#node?.cluster;
    if (control === undefined)
      throw new Error(`The node at ${this.address} is not running. Call start() first.`);
    return control;
  }

  /**
   * Starts the node, unless it is already running. A restarted node keeps its node id and its election state, but loses
   * its cached data.
   *
   * @throws {Error} If the node cannot start, for example because another program has taken its port.
   */
  async start(): Promise<void> {
    if (this.#node !== undefined) return;
    const { maxMemoryBytes = 32 * MIB, node } = this.#options;
    const others = this.#others.filter(({ isRunning }) => isRunning);
    this.#node = await startNode({
      ...node,
      host: '127.0.0.1',
      port: this.#ports.client,
      maxMemoryBytes,
      cluster: {
        busPort: this.#ports.bus,
        dataFolder: this.#folder,
        isWitness: this.isWitness,
        join: others.map(({ control }) => `127.0.0.1:${control.busPort}`),
      },
    });
    this.#ports = { client: this.#node.port, bus: this.control.busPort };
  }

  /** Stops the node immediately, as if it had crashed. */
  async kill(): Promise<void> {
    const node = this.#node;
    this.#node = undefined;
    await node?.stop();
  }

  /**
   * Shuts the node down gracefully, as SIGTERM does. If the node is a primary, it first hands its role over to a
   * replica. The node replies to pending requests before it stops.
   */
  async end(): Promise<void> {
    const node = this.#node;
    this.#node = undefined;
    await node?.drain();
  }
}

/** A replica that has every write of the last second is up to date. */
const FOLLOWS_MS = 1_000;

function isReady(
  { role, leaseLeftMs, staleMs, followers }: CopyStatus,
  runningIds: ReadonlySet<string>,
): boolean {
  if (role === 'replica') return staleMs < FOLLOWS_MS;
  return leaseLeftMs > 0 && followers.every(({ node, isInSync }) => isInSync || !runningIds.has(node));
}

async function until(goal: string, isReached: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + READY_WITHIN_MS;
  while (!(await isReached())) {
    if (performance.now() > endMs)
      throw new Error(`Timed out after ${READY_WITHIN_MS / 1000} s while waiting for ${goal}.`);
    await new Promise((resolve) => setTimeout(resolve, CHECK_EVERY_MS));
  }
}
