/**
 * Starts a real cluster of Redis or Valkey servers, and does to it what an operator would do.
 *
 *   const cluster = await RedisCluster.start('redis-server');
 *   await cluster.moveSlot(7629, 1);          moves the keys as redis-cli --cluster reshard does
 *   await cluster.kill(0); ...; await cluster.restart(0);
 *   await cluster.stop();
 *
 * Nodes are identified by their index: first the initial primaries, then the initial replicas. Each node has its own
 * directory for nodes.conf, and keeps no data on disk. By default there are three primaries with one replica each, and
 * a dead primary is replaced after about two seconds.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { RawConnection } from './connection.js';
import { becomesTrue, eventually } from './eventually.js';
import type { Plain } from './frames.js';
import { createMemoryDirectory } from './memory-directory.js';
import { BUS_PORT_OFFSET, freeClusterPorts, freePort } from './ports.js';
import { redisVersion, type Spawn, start, type TestServer } from './servers.js';

const SLOTS = 16_384;
/** The `cluster-node-timeout` that Redis and Valkey use unless they are configured otherwise. */
export const REDIS_DEFAULT_NODE_TIMEOUT_MS = 15_000;
const SHORT_NODE_TIMEOUT_MS = 1_000;
const POLL = { timeoutMs: 60_000, intervalMs: 50 } as const;
const GOSSIP_POLL = { ...POLL, intervalMs: 5 } as const;
const MEET_AGAIN_MS = 1_000;
const KEYS_PER_MIGRATE = 100;
const MIGRATE_MS = 10_000;

export interface RedisClusterOptions {
  /** The default is 3. */
  readonly primaries?: number;
  /** The default is 1. */
  readonly replicasPerPrimary?: number;
  /** The time without an answer after which a node counts as dead. The default is 1 s, to keep tests short. */
  readonly nodeTimeoutMs?: number;
  /** Additional arguments for every server. */
  readonly args?: readonly string[];
  /** Returns additional arguments for one server. */
  readonly argsOf?: (node: number) => readonly string[];
  /** The paths of certificate files. If they are set, clients and nodes use TLS, but `call` does not. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
  /** Replaces `child_process.spawn`. */
  readonly spawn?: Spawn;
}

export interface RedisNodeAddress {
  readonly host: string;
  readonly port: number;
  readonly busPort: number;
}

interface Range {
  readonly first: number;
  readonly last: number;
  readonly owner: number;
}

interface ClusterNode extends RedisNodeAddress {
  readonly tlsPort: number;
  readonly folder: string;
  server: TestServer | undefined;
}

export class RedisCluster {
  readonly #program: string;
  readonly #choosesBusPort: boolean;
  readonly #options: RedisClusterOptions;
  readonly #folder = createMemoryDirectory('nuthatch-redis-cluster-');
  readonly #nodes: ClusterNode[] = [];
  readonly #removeFolder = (): void => rmSync(this.#folder, { recursive: true, force: true });

  private constructor(program: string, options: RedisClusterOptions) {
    this.#program = program;
    // Before 7.0, Redis has no option for the port of the cluster bus.
    this.#choosesBusPort = redisVersion(program) >= 7;
    this.#options = options;
    process.once('exit', this.#removeFolder);
  }

  /** @param program The name or path of a redis-server (6.2 or newer) or a valkey-server. */
  static async start(program: string, options: RedisClusterOptions = {}): Promise<RedisCluster> {
    const cluster = new RedisCluster(program, options);
    try {
      await cluster.#form();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** The ports of the initial primaries, followed by those of the initial replicas. */
  get ports(): readonly number[] {
    return this.#nodes.map(({ port }) => port);
  }

  /** The process ids of the running servers. */
  get pids(): readonly number[] {
    return this.#nodes.flatMap(({ server }) => server?.pid ?? []);
  }

  get urls(): readonly string[] {
    const { tls } = this.#options;
    return this.#nodes.map(({ port, tlsPort }) =>
      tls === undefined ? `redis://127.0.0.1:${port}` : `rediss://localhost:${tlsPort}`,
    );
  }

  /** Returns the CPU time that all running servers have used together. */
  cpuMs(): number {
    return this.#nodes.reduce((sum, { server }) => sum + (server?.cpuMs() ?? 0), 0);
  }

  /** Runs a command on one node. Returns an error reply as the string `-ERR ...`, and undefined if the node is down. */
  call(node: number, ...words: string[]): Promise<Plain | undefined> {
    return callNode(this.#nodes[node], ...words);
  }

  /** Returns the node that owns a slot. The node `but` is not asked. */
  async ownerOf(slot: number, but?: number): Promise<number | undefined> {
    return (await this.#ranges(but)).find(({ first, last }) => first <= slot && slot <= last)?.owner;
  }

  async slotsOf(node: number): Promise<ReadonlySet<number>> {
    const slots = new Set<number>();
    for (const { first, last, owner } of await this.#ranges())
      for (let slot = first; owner === node && slot <= last; slot++) slots.add(slot);
    return slots;
  }

  /** Returns all primaries that own slots. */
  async primaries(): Promise<number[]> {
    return [...new Set((await this.#ranges()).map(({ owner }) => owner))];
  }

  /** Resolves when a node other than `former` owns the slot. */
  async replaced(slot: number, former: number): Promise<void> {
    const isReplaced = async () => ((await this.ownerOf(slot, former)) ?? former) !== former;
    await eventually(isReplaced, `node ${former} is replaced`, POLL);
  }

  /** Moves a slot with all its keys to another primary. */
  async moveSlot(slot: number, to: number): Promise<void> {
    const from = await this.ownerOf(slot);
    if (from === undefined || from === to) return;
    await this.beginMove(slot, from, to);
    await this.moveRest(slot, from, to);
  }

  /**
   * Moves the keys that `from` still has, completes the move, and waits until all nodes have learnt of it. If the next
   * move overtook that gossip, Redis could delete the keys of a slot, and leave two nodes redirecting to each other.
   */
  async moveRest(slot: number, from: number, to: number): Promise<void> {
    for (;;) {
      const keys = await this.call(from, 'CLUSTER', 'GETKEYSINSLOT', String(slot), String(KEYS_PER_MIGRATE));
      if (!Array.isArray(keys)) throw new Error(`Cannot list the keys of slot ${slot}: ${String(keys)}`);
      if (keys.length === 0) break;
      await this.migrate(from, to, keys.map(String));
    }
    const target = await this.#idOf(to);
    // The target is updated first. It gets the newest config epoch, which decides which node owns the slot.
    for (const node of [to, from])
      await this.#expect(node, 'CLUSTER', 'SETSLOT', String(slot), 'NODE', target);
    const isKnown = async () => (await this.#viewsOf(target)).size === 1;
    await eventually(isKnown, `all nodes know that slot ${slot} has moved to node ${to}`, GOSSIP_POLL);
  }

  /** Starts a move. From then on, `from` redirects clients to `to` for keys that it does not have. */
  async beginMove(slot: number, from: number, to: number): Promise<void> {
    const [source, target] = [await this.#idOf(from), await this.#idOf(to)];
    await this.#expect(to, 'CLUSTER', 'SETSLOT', String(slot), 'IMPORTING', source);
    await this.#expect(from, 'CLUSTER', 'SETSLOT', String(slot), 'MIGRATING', target);
  }

  async migrate(from: number, to: number, keys: readonly string[]): Promise<void> {
    const { port } = this.#nodes[to];
    const where = ['127.0.0.1', String(port), '', '0', String(MIGRATE_MS), 'REPLACE', 'KEYS'];
    const reply = await this.call(from, 'MIGRATE', ...where, ...keys);
    if (reply !== 'OK' && reply !== 'NOKEY') throw new Error(`MIGRATE was answered with ${String(reply)}`);
  }

  async kill(node: number): Promise<void> {
    const { server } = this.#nodes[node];
    server?.signal('SIGKILL');
    await server?.stop();
    this.#nodes[node].server = undefined;
  }

  /** Restarts a killed node without its data. If it has been replaced, it becomes a replica of its successor. */
  async restart(node: number): Promise<void> {
    await this.#start(this.#nodes[node]);
  }

  /** Resolves when all nodes agree, every slot has a primary, and all replicas are connected. */
  async ready(): Promise<void> {
    let problem: string | undefined;
    if (await becomesTrue(async () => (problem = await this.#problem()) === undefined, POLL)) return;
    throw new Error(`The cluster is not ready after ${POLL.timeoutMs / 1_000} s: ${problem}.`);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((_, node) => this.kill(node)));
    process.off('exit', this.#removeFolder);
    this.#removeFolder();
  }

  async #form(): Promise<void> {
    const { primaries = 3, replicasPerPrimary = 1 } = this.#options;
    for (let i = 0; i < primaries * (1 + replicasPerPrimary); i++) {
      const folder = join(this.#folder, String(i));
      mkdirSync(folder);
      const [port, tlsPort] = [await freeClusterPorts(), await freePort()];
      const busPort = port + BUS_PORT_OFFSET;
      const node = { host: '127.0.0.1', port, tlsPort, busPort, folder, server: undefined };
      this.#nodes.push(node);
      await this.#start(node);
    }
    await formRedisCluster(this.#nodes, primaries);
    await this.ready();
  }

  async #start(node: ClusterNode): Promise<void> {
    const { port, tlsPort, busPort, folder } = node;
    const { tls, args = [], argsOf, nodeTimeoutMs = SHORT_NODE_TIMEOUT_MS, spawn } = this.#options;
    const withTls = tls && [
      ...['--tls-port', String(tlsPort), '--tls-cluster', 'yes', '--tls-replication', 'yes'],
      ...['--tls-ca-cert-file', tls.ca, '--tls-cert-file', tls.cert, '--tls-key-file', tls.key],
      ...['--tls-auth-clients', 'no'],
    ];
    const command = (): string[] => [
      ...[this.#program, '--port', String(port), '--dir', folder],
      ...(this.#choosesBusPort ? ['--cluster-port', String(busPort)] : []),
      ...['--cluster-enabled', 'yes', '--cluster-node-timeout', String(nodeTimeoutMs)],
      ...['--save', '', '--appendonly', 'no', '--repl-diskless-sync-delay', '0'],
      ...(withTls ?? []),
      ...args,
      ...(argsOf?.(this.#nodes.indexOf(node)) ?? []),
    ];
    // A server accepts connections before it opens its bus port. If that fails, it exits without answering the probe.
    node.server = await start(this.#program, command, { port, spawn, probe: 'PING\r\n' });
  }

  async #problem(): Promise<string | undefined> {
    const maps = new Set<string>();
    for (const [node, { server }] of this.#nodes.entries()) {
      if (server === undefined) continue;
      const info = String(await this.call(node, 'CLUSTER', 'INFO'));
      if (!info.includes('cluster_state:ok')) return `node ${node} says ${info.split('\r\n')[0]}`;
      const role = await this.call(node, 'ROLE');
      if (Array.isArray(role) && role[0] === 'slave' && role[3] !== 'connected')
        return `replica ${node} is ${String(role[3])}`;
      const ranges = await this.call(node, 'CLUSTER', 'SLOTS');
      if (!Array.isArray(ranges)) return `node ${node} does not list its slots`;
      const owners = (ranges as Plain[][]).map(
        ([first, last, owner]) => `${first}-${last} ${(owner as Plain[])[1]}`,
      );
      maps.add(owners.sort().join());
      const copies = (ranges as Plain[][]).map((range) => range.length - 2);
      const { replicasPerPrimary = 1 } = this.#options;
      const isComplete = this.pids.length === this.#nodes.length;
      if (isComplete && copies.some((count) => count < 1 + replicasPerPrimary)) return 'a replica is missing';
    }
    return maps.size === 1 ? undefined : 'the nodes disagree';
  }

  /** Returns the different views that the running nodes have of one node's config epoch and slots. */
  async #viewsOf(id: string): Promise<ReadonlySet<string>> {
    const lists = await Promise.all(this.#nodes.map((node) => callNode(node, 'CLUSTER', 'NODES')));
    const lines = lists.flatMap((list) => String(list).split('\n')).filter((line) => line.startsWith(id));
    return new Set(
      lines.map((line) => {
        const [, , , , , , epoch, , ...slots] = line.trim().split(' ');
        // A node lists its own unfinished moves in brackets.
        return [epoch, ...slots.filter((slot) => !slot.startsWith('['))].join(' ');
      }),
    );
  }

  /** Returns the slot ranges according to the first node that answers. The node `but` is not asked. */
  async #ranges(but?: number): Promise<readonly Range[]> {
    for (const node of this.#nodes.keys()) {
      const ranges = node === but ? undefined : await this.#rangesAt(node);
      if (ranges !== undefined) return ranges;
    }
    return [];
  }

  async #rangesAt(node: number): Promise<readonly Range[] | undefined> {
    const ranges = await this.call(node, 'CLUSTER', 'SLOTS');
    if (!Array.isArray(ranges)) return undefined;
    return (ranges as Plain[][]).map(([first, last, primary]) => {
      const owner = this.ports.indexOf(Number((primary as Plain[])[1]));
      return { first: Number(first), last: Number(last), owner };
    });
  }

  #idOf(node: number): Promise<string> {
    return idOf(this.#nodes[node]);
  }

  #expect(node: number, ...words: string[]): Promise<void> {
    return expectOk(this.#nodes[node], ...words);
  }
}

/**
 * Joins running, empty servers into a cluster. The first `primaries` servers share the slots evenly, and the others
 * become their replicas. The replicas may still be syncing when this resolves.
 *
 * `RedisCluster.start` calls this. The chaos test calls it directly, because its servers run in network namespaces.
 */
export async function formRedisCluster(nodes: readonly RedisNodeAddress[], primaries: number): Promise<void> {
  for (const [i, node] of nodes.entries()) {
    await expectOk(node, 'CLUSTER', 'SET-CONFIG-EPOCH', String(i + 1));
    if (i >= primaries) continue;
    const [from, to] = [i, i + 1].map((share) => Math.floor((share * SLOTS) / primaries));
    const slots = Array.from({ length: to - from }, (_, offset) => String(from + offset));
    await expectOk(node, 'CLUSTER', 'ADDSLOTS', ...slots);
  }
  const ids = await Promise.all(nodes.map(idOf));
  await introduce(nodes, ids);
  for (let i = primaries; i < nodes.length; i++)
    await expectOk(nodes[i], 'CLUSTER', 'REPLICATE', ids[i % primaries]);
}

/**
 * Resolves when every node knows all others. The first node meets the others, and gossip does the rest. A handshake can
 * time out on a busy machine, so MEET is retried.
 *
 * Letting all nodes meet each other would be faster, but Redis 7.0 crashes if it reads a MEET from a connection that
 * its peer has already closed, and more simultaneous handshakes make that more likely.
 */
async function introduce(nodes: readonly RedisNodeAddress[], ids: readonly string[]): Promise<void> {
  let nextMeetMs = 0;
  const knowEachOther = async (): Promise<boolean> => {
    const lists = await Promise.all(
      nodes.map(async (node) => String(await callNode(node, 'CLUSTER', 'NODES'))),
    );
    if (lists.every((list) => !list.includes('handshake') && ids.every((id) => list.includes(id))))
      return true;
    if (performance.now() < nextMeetMs) return false;
    const strangers = nodes.filter((_, i) => !(lists[0].includes(ids[i]) && lists[i].includes(ids[0])));
    for (const { host, port, busPort } of strangers)
      await expectOk(nodes[0], 'CLUSTER', 'MEET', host, String(port), String(busPort));
    nextMeetMs = performance.now() + MEET_AGAIN_MS;
    return false;
  };
  await eventually(knowEachOther, 'all nodes of the cluster know each other', POLL);
}

async function idOf(node: RedisNodeAddress): Promise<string> {
  return String(await callNode(node, 'CLUSTER', 'MYID'));
}

async function expectOk(node: RedisNodeAddress, ...words: string[]): Promise<void> {
  const reply = await callNode(node, ...words);
  if (reply !== 'OK') throw new Error(`${words.slice(0, 6).join(' ')} was answered with ${String(reply)}`);
}

async function callNode({ host, port }: RedisNodeAddress, ...words: string[]): Promise<Plain | undefined> {
  let connection: RawConnection | undefined;
  try {
    connection = await RawConnection.open(port, host, POLL.timeoutMs);
    return await connection.call(...words.map((word) => Buffer.from(word)));
  } catch {
    return undefined;
  } finally {
    connection?.close();
  }
}
