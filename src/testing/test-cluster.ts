/**
 * `nuthatch/testing`: a whole cluster in the process of a test, with real sockets and failovers.
 *
 *   const cluster = await startTestCluster({ shards: 1, replicas: 2 });
 *   const cache = createCache({ nodes: cluster.urls });
 *   await cluster.primaryOf('user:1').kill();        like a crash; a replica takes over in about 2 s
 *   await cluster.writable('user:1');                resolves when a node may write the key
 *   await cluster.stop();
 *
 * It uses free loopback ports and temporary folders. A node takes about 30 MB besides its data, and a thread.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type NodeOptions, OptionsError, type RunningNode, startNode } from '../server/index.js';
import { initiatorOf } from '../topology/index.js';

const MIB = 2 ** 20;
const CHECK_EVERY_MS = 20;
const READY_WITHIN_MS = 60_000;
/** More threads are too slow to keep their leases on one machine. */
const MAX_NODES = 64;

export interface TestClusterOptions {
  /** Default: 1. */
  readonly shards?: number;
  /** Copies of each shard besides its primary. Default: 1. */
  readonly replicas?: number;
  /**
   * Nodes that vote and hold no data. Default: 1 if there were only two nodes otherwise, so that one can fail; else 0.
   */
  readonly witnesses?: number;
  /** Per node. Default: 32 MiB. */
  readonly maxMemoryBytes?: number;
  /** Other options of each node. */
  readonly node?: Omit<NodeOptions, 'cluster' | 'host' | 'port' | 'maxMemoryBytes'>;
}

const optionNames = ['shards', 'replicas', 'witnesses', 'maxMemoryBytes', 'node'];

/** Resolves when all shards can be written and all replicas are in sync. Rejects with an OptionsError. */
export async function startTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { shards = 1, replicas = 1 } = options;
  const holding = shards * (1 + replicas);
  const { witnesses = holding === 2 ? 1 : 0 } = options;
  const problems = [...optionProblems(options, { shards, replicas, witnesses })];
  if (problems.length > 0) throw new OptionsError(problems);
  const folder = await mkdtemp(join(tmpdir(), 'nuthatch-'));
  const nodes: TestNode[] = [];
  const cluster = new TestCluster(folder, nodes);
  try {
    for (let i = 0; i < holding + witnesses; i++) {
      const node = new TestNode(options, join(folder, `${i + 1}`), i >= holding, nodes);
      await node.start();
      nodes.push(node);
    }
    const addresses = nodes.map(({ address }) => address);
    const statuses = await Promise.all(nodes.map(({ control }) => control.status()));
    // All nodes have the same host, so only their ids matter.
    const id = initiatorOf(statuses.map((status) => ({ ...status, host: '', port: 0, busPort: 0 })));
    const initiator = nodes[statuses.findIndex(({ node }) => node === id)];
    const problem = await initiator?.control.begin({ shards, replicas, addresses });
    if (problem !== undefined) throw new Error(`the cluster was not created: ${problem}`);
    await cluster.ready();
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return cluster;
}

function* optionProblems(
  options: object,
  counts: Required<Pick<TestClusterOptions, 'shards' | 'replicas' | 'witnesses'>>,
): Generator<string> {
  for (const name of Object.keys(options).filter((name) => !optionNames.includes(name)))
    yield `${name} is not an option of a test cluster; the options are ${optionNames.join(', ')}.`;
  for (const [name, count] of Object.entries(counts)) {
    const least = name === 'shards' ? 1 : 0;
    if (!Number.isInteger(count) || count < least || count > MAX_NODES)
      yield `${name} is ${String(count)}; give a whole number from ${least} to ${MAX_NODES}.`;
  }
  const nodes = counts.shards * (1 + counts.replicas) + counts.witnesses;
  if (nodes > MAX_NODES)
    yield `${nodes} nodes are needed, and a cluster in one process has at most ${MAX_NODES}: give fewer shards or replicas.`;
}

export class TestCluster {
  readonly nodes: readonly TestNode[];
  readonly #folder: string;

  constructor(folder: string, nodes: readonly TestNode[]) {
    this.#folder = folder;
    this.nodes = nodes;
  }

  /** redis://HOST:PORT of each running node. */
  get urls(): readonly string[] {
    return this.#running.map(({ address }) => `redis://${address}`);
  }

  /** Throws if the key has no running primary. */
  primaryOf(key: string): TestNode {
    for (const node of this.#running) {
      const address = node.control.primaryOf(key);
      const primary = this.#running.find((one) => one.address === address);
      if (primary !== undefined) return primary;
    }
    throw new Error(`no running node is the primary of ${key}`);
  }

  async writable(key: string): Promise<void> {
    await until(`${key} can be written`, async () => {
      for (const node of this.#running) {
        const { copy } = await node.control.status();
        if (copy?.role === 'primary' && copy.leaseLeftMs > 0 && node.control.primaryOf(key) === node.address)
          return true;
      }
      return false;
    });
  }

  /** Resolves when each running node is a primary that may write, or a replica that is up to date. */
  async ready(): Promise<void> {
    await until('all nodes are ready', async () => {
      const running = this.#running;
      const statuses = await Promise.all(running.map(({ control }) => control.status()));
      const runningIds = new Set(statuses.map(({ node }) => node));
      return statuses.every(({ copy, version }, i) =>
        copy === undefined ? running[i]?.isWitness && version > 0 : isReady(copy, runningIds),
      );
    });
  }

  /** Stops all nodes and removes their folders. */
  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    await rm(this.#folder, { recursive: true, force: true });
  }

  get #running(): TestNode[] {
    return this.nodes.filter(({ isRunning }) => isRunning);
  }
}

export class TestNode {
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

  get isRunning(): boolean {
    return this.#node !== undefined;
  }

  /** HOST:PORT for clients. */
  get address(): string {
    return `127.0.0.1:${this.#ports.client}`;
  }

  /** What an operator can do with the node. Throws if it is not running. */
  get control() {
    const control = this.#node?.cluster;
    if (control === undefined) throw new Error(`the node on ${this.address} does not run`);
    return control;
  }

  /** Starts or restarts the node. After a restart it has its identity and votes, but no data. */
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

  /** Stops it at once, like a crash. */
  async kill(): Promise<void> {
    const node = this.#node;
    this.#node = undefined;
    await node?.stop();
  }

  /** Shuts it down as SIGTERM does: it hands its shard over and answers pending requests. */
  async end(): Promise<void> {
    const node = this.#node;
    this.#node = undefined;
    await node?.drain();
  }
}

type CopyStatus = NonNullable<Awaited<ReturnType<TestNode['control']['status']>>['copy']>;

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
    if (performance.now() > endMs) throw new Error(`not within ${READY_WITHIN_MS / 1000} s: ${goal}`);
    await new Promise((resolve) => setTimeout(resolve, CHECK_EVERY_MS));
  }
}
