/**
 * A real cluster of Redis or Valkey servers, three primaries with a replica each, and what an operator does to it.
 *
 *   const cluster = await RedisCluster.start('redis-server');
 *   await cluster.moveSlot(7629, 1);          keys move one by one, as with redis-cli --cluster reshard
 *   await cluster.kill(0); ...; await cluster.restart(0);
 *   await cluster.stop();
 *
 * Each server has a folder of its own, for nodes.conf, and keeps no data on disk. A dead primary is replaced after
 * about two seconds.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RawConnection } from './connection.js';
import type { Plain } from './frames.js';
import { freePort, redisVersion, start, type TestServer } from './servers.js';

const PRIMARIES = 3;
const NODES = 2 * PRIMARIES;
const SLOTS = 16_384;
/** After this time without an answer a node counts as dead. */
const NODE_TIMEOUT_MS = 1_000;
const WELL_MS = 60_000;
const POLL_MS = 50;
const KEYS_AT_ONCE = 100;
/** Redis before 7.0 has its bus at the port for clients plus this, and no option to change that. */
const BUS_PORT_OFFSET = 10_000;
const MIGRATE_MS = 10_000;

export interface RedisClusterOptions {
  /** More options of the servers. */
  readonly args?: readonly string[];
  /** Paths. Clients and nodes then use TLS; `call` does not. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

interface Range {
  readonly first: number;
  readonly last: number;
  readonly owner: number;
}

interface ClusterNode {
  readonly port: number;
  readonly tlsPort: number;
  readonly busPort: number;
  readonly folder: string;
  server: TestServer | undefined;
}

export class RedisCluster {
  readonly #program: string;
  readonly #choosesBusPort: boolean;
  readonly #options: RedisClusterOptions;
  readonly #folder = mkdtempSync(join(tmpdir(), 'nuthatch-redis-cluster-'));
  readonly #nodes: ClusterNode[] = [];
  readonly #removeFolder = (): void => rmSync(this.#folder, { recursive: true, force: true });

  private constructor(program: string, options: RedisClusterOptions) {
    this.#program = program;
    this.#choosesBusPort = redisVersion(program) >= 7;
    this.#options = options;
    process.once('exit', this.#removeFolder);
  }

  /** `program`: redis-server 6.2 or newer, or valkey-server. */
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

  get urls(): readonly string[] {
    const { tls } = this.#options;
    return this.#nodes.map(({ port, tlsPort }) =>
      tls === undefined ? `redis://127.0.0.1:${port}` : `rediss://localhost:${tlsPort}`,
    );
  }

  /** Of all running servers, in ms. */
  cpuMs(): number {
    return this.#nodes.reduce((sum, { server }) => sum + (server?.cpuMs() ?? 0), 0);
  }

  /** Runs a command at one node. An error reply is the text `-ERR ...`; undefined: the node does not answer. */
  async call(node: number, ...words: string[]): Promise<Plain | undefined> {
    let connection: RawConnection | undefined;
    try {
      connection = await RawConnection.open(this.#nodes[node].port, '127.0.0.1', WELL_MS);
      return await connection.call(...words.map((word) => Buffer.from(word)));
    } catch {
      return undefined;
    } finally {
      connection?.close();
    }
  }

  /** The number of the node that owns a slot, according to the nodes other than `but`. */
  async ownerOf(slot: number, but?: number): Promise<number | undefined> {
    const ownerIn = (ranges: readonly Range[]): number | undefined =>
      ranges.find(({ first, last }) => first <= slot && slot <= last)?.owner;
    let owner = ownerIn(await this.#ranges(but));
    // After a move, the former owner knows the new one before the others do.
    for (let hops = 0; owner !== undefined && owner !== but && hops < NODES; hops++) {
      const next = ownerIn((await this.#rangesAt(owner)) ?? []);
      if (next === undefined || next === owner) break;
      owner = next;
    }
    return owner;
  }

  async slotsOf(node: number): Promise<ReadonlySet<number>> {
    const slots = new Set<number>();
    for (const { first, last, owner } of await this.#ranges())
      for (let slot = first; owner === node && slot <= last; slot++) slots.add(slot);
    return slots;
  }

  /** All primaries with slots. */
  async primaries(): Promise<number[]> {
    return [...new Set((await this.#ranges()).map(({ owner }) => owner))];
  }

  /** Resolves when another node owns the slot. */
  async replaced(slot: number, former: number): Promise<void> {
    const untilMs = performance.now() + WELL_MS;
    for (;;) {
      const owner = await this.ownerOf(slot, former);
      if (owner !== undefined && owner !== former) return;
      if (performance.now() > untilMs) throw new Error(`node ${former} is not replaced`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  /** Moves a slot to another primary, as an operator would, key by key. */
  async moveSlot(slot: number, to: number): Promise<void> {
    const from = await this.ownerOf(slot);
    if (from === undefined || from === to) return;
    await this.beginMove(slot, from, to);
    await this.moveRest(slot, from, to);
  }

  /** Moves the keys that `from` still has, and ends the move. */
  async moveRest(slot: number, from: number, to: number): Promise<void> {
    for (;;) {
      const keys = await this.call(from, 'CLUSTER', 'GETKEYSINSLOT', String(slot), String(KEYS_AT_ONCE));
      if (!Array.isArray(keys)) throw new Error(`the keys of slot ${slot} are not told: ${String(keys)}`);
      if (keys.length === 0) break;
      await this.migrate(from, to, keys.map(String));
    }
    const target = await this.#idOf(to);
    // The target first: it gets the newest config epoch, which settles who owns the slot.
    for (const node of [to, from])
      await this.#expect(node, 'CLUSTER', 'SETSLOT', String(slot), 'NODE', target);
  }

  /** From now on `from` sends callers to `to` for keys that it does not have. */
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

  /** With an empty memory, as a replica of its successor if it has one. */
  async restart(node: number): Promise<void> {
    await this.#start(this.#nodes[node]);
  }

  /** All nodes agree, each slot has a primary, and all replicas are connected. */
  async ready(): Promise<void> {
    let why = '';
    const untilMs = performance.now() + WELL_MS;
    do {
      why = (await this.#problem()) ?? '';
      if (why === '') return;
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    } while (performance.now() < untilMs);
    throw new Error(`the cluster is not ready within ${WELL_MS / 1_000} s: ${why}`);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((_, node) => this.kill(node)));
    process.off('exit', this.#removeFolder);
    this.#removeFolder();
  }

  async #form(): Promise<void> {
    for (let i = 0; i < NODES; i++) {
      const folder = join(this.#folder, String(i));
      mkdirSync(folder);
      const [port, tlsPort] = [await freePort(), await freePort()];
      const busPort = this.#choosesBusPort ? await freePort() : port + BUS_PORT_OFFSET;
      const node = { port, tlsPort, busPort, folder, server: undefined };
      this.#nodes.push(node);
      await this.#start(node);
    }
    for (let i = 0; i < NODES; i++) {
      await this.#expect(i, 'CLUSTER', 'SET-CONFIG-EPOCH', String(i + 1));
      if (i < PRIMARIES) {
        const [from, to] = [i, i + 1].map((share) => Math.floor((share * SLOTS) / PRIMARIES));
        const slots = Array.from({ length: to - from }, (_, place) => String(from + place));
        await this.#expect(i, 'CLUSTER', 'ADDSLOTS', ...slots);
      }
    }
    await this.#meetAll();
    for (let i = PRIMARIES; i < NODES; i++) {
      const primary = await this.#idOf(i - PRIMARIES);
      const untilMs = performance.now() + WELL_MS;
      // The node has to hear of its primary first.
      while ((await this.call(i, 'CLUSTER', 'REPLICATE', primary)) !== 'OK') {
        if (performance.now() > untilMs) throw new Error('a replica does not hear of its primary');
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      }
    }
    await this.ready();
  }

  /** Introduces all nodes to the first one. A handshake that takes too long on a busy machine is repeated. */
  async #meetAll(): Promise<void> {
    const ids = await Promise.all(this.#nodes.map((_, i) => this.#idOf(i)));
    const untilMs = performance.now() + WELL_MS;
    for (;;) {
      const known = String(await this.call(0, 'CLUSTER', 'NODES'));
      const strangers = this.#nodes.filter((_, i) => !known.includes(ids[i]));
      if (strangers.length === 0) return;
      if (performance.now() > untilMs) throw new Error('the nodes of the cluster do not meet');
      for (const { port, busPort } of strangers)
        await this.#expect(0, 'CLUSTER', 'MEET', '127.0.0.1', String(port), String(busPort));
      await new Promise((resolve) => setTimeout(resolve, NODE_TIMEOUT_MS));
    }
  }

  async #start(node: ClusterNode): Promise<void> {
    const { port, tlsPort, busPort, folder } = node;
    const { tls, args = [] } = this.#options;
    const withTls = tls && [
      ...['--tls-port', String(tlsPort), '--tls-cluster', 'yes', '--tls-replication', 'yes'],
      ...['--tls-ca-cert-file', tls.ca, '--tls-cert-file', tls.cert, '--tls-key-file', tls.key],
      ...['--tls-auth-clients', 'no'],
    ];
    const command = (): string[] => [
      ...[this.#program, '--port', String(port), '--dir', folder],
      ...(this.#choosesBusPort ? ['--cluster-port', String(busPort)] : []),
      ...['--cluster-enabled', 'yes', '--cluster-node-timeout', String(NODE_TIMEOUT_MS)],
      ...['--save', '', '--appendonly', 'no', '--repl-diskless-sync-delay', '0'],
      ...(withTls ?? []),
      ...args,
    ];
    node.server = await start(this.#program, command, undefined, port);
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
      if (!Array.isArray(ranges)) return `node ${node} tells no slots`;
      const owners = (ranges as Plain[][]).map(
        ([first, last, owner]) => `${first}-${last} ${(owner as Plain[])[1]}`,
      );
      maps.add(owners.sort().join());
      const copies = (ranges as Plain[][]).map((range) => range.length - 2);
      const running = this.#nodes.filter((one) => one.server !== undefined).length;
      if (running === NODES && copies.some((count) => count < 2)) return `a primary has no replica`;
    }
    return maps.size === 1 ? undefined : 'the nodes disagree';
  }

  /** The slot ranges according to the first node that answers, other than `but`. */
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

  async #idOf(node: number): Promise<string> {
    return String(await this.call(node, 'CLUSTER', 'MYID'));
  }

  async #expect(node: number, ...words: string[]): Promise<void> {
    const reply = await this.call(node, ...words);
    if (reply !== 'OK') throw new Error(`${words.join(' ')} was answered with ${String(reply)}`);
  }
}
