/** Fakes a cluster for tests: a topology, the statuses of its nodes, and small servers that return them. */
import { createServer, type Server, type Socket } from 'node:net';
import { Block } from '../../base/index.js';
import { NEED_MORE, READY, ReplyReader } from '../../resp/index.js';
import type { EntryWithEvent, StatusWithEvents } from '../../server/index.js';
import {
  describeTopologyEvent,
  encodeTopology,
  FEATURES,
  firstTopology,
  isRefusal,
  isResizing,
  isSameLife,
  newIncarnation,
  type Topology,
  type TopologyNode,
  topologyDefaults,
  topologyEvents,
} from '../../topology/index.js';
import { NOTHING_LISTENS } from '../connection/node-errors.js';
import type { ClusterView, NodeReport } from './cluster-view.js';

export interface FakeShape {
  readonly shards: number;
  readonly replicas: number;
  readonly nodes: readonly TopologyNode[];
}

export function nodeNamed(i: number, more: Partial<TopologyNode> = {}): TopologyNode {
  return {
    node: `n-${String(i).padStart(12, '0')}`,
    incarnation: newIncarnation(1, 0xa),
    host: `10.0.0.${i}`,
    port: 6379,
    busPort: 16_379,
    zone: '',
    holdsData: true,
    ...more,
  };
}

export function nodesNamed(count: number): TopologyNode[] {
  return Array.from({ length: count }, (_, i) => nodeNamed(i + 1));
}

export function topologyOf({ shards, replicas, nodes }: FakeShape): Topology {
  const topology = firstTopology({
    clusterId: 'c-1',
    nodes,
    shards,
    replicasPerShard: replicas,
    ...topologyDefaults,
  });
  if (isRefusal(topology)) throw new Error(topology.refused);
  return topology;
}

/** Returns the status that a healthy node would report. The first voter is the leader. */
export function wellStatus(node: TopologyNode, topology: Topology | undefined): StatusWithEvents {
  const shard = topology?.shards.find(
    ({ primary, replicas }) =>
      primary?.node === node.node || replicas.some((replica) => replica.node === node.node),
  );
  const isPrimary = isSameLife(shard?.primary, node);
  const version = topology?.version ?? 0;
  return {
    node: node.node,
    incarnation: node.incarnation,
    address: `${node.host}:${node.port}`,
    machinePorts: [],
    nuthatch: '0.1.0',
    features: FEATURES,
    zone: node.zone,
    holdsData: node.holdsData,
    ...(topology && { clusterId: topology.clusterId }),
    wallMs: Date.now(),
    role: topology?.voters[0] === node.node ? 'leader' : 'follower',
    term: topology === undefined ? 0 : 3,
    version,
    acceptedVersion: version,
    shards: topology?.shards.map(({ id }) => id) ?? [],
    isResizing: topology !== undefined && isResizing(topology),
    members: (topology?.nodes ?? [node]).map((one) => ({
      node: one.node,
      incarnation: one.incarnation,
      address: `${one.host}:${one.port}`,
      state: 'alive',
    })),
    ...(shard && {
      copy: {
        shard: shard.id,
        epoch: shard.epoch,
        role: isPrimary ? 'primary' : 'replica',
        leaseLeftMs: isPrimary ? 1200 : 0,
        offset: 500,
        confirmed: isPrimary ? 500 : 0,
        staleMs: 0,
        followers: isPrimary
          ? shard.replicas.map((one) => ({ node: one.node, offset: 500, lagMs: 12, isInSync: one.isInSync }))
          : [],
      },
    }),
    timeline: [],
  };
}

/** Returns the entries with which a node records a change of the topology. */
export function changeEntries(
  before: Topology,
  after: Topology,
  atMs: number,
  version: number,
): EntryWithEvent[] {
  return topologyEvents(before, after).map((event) => ({
    atMs,
    text: describeTopologyEvent(event),
    version,
    event,
  }));
}

export interface ViewChanges {
  readonly away?: readonly number[];
  /** The nodes that answer other nodes, but reject the password of the command. */
  readonly refusing?: readonly number[];
  readonly outOfReach?: readonly number[];
  /** Overrides for the status of a node, keyed by its number. */
  readonly says?: Readonly<Record<number, Partial<StatusWithEvents>>>;
  readonly skewMs?: Readonly<Record<number, number>>;
  readonly timelines?: Readonly<Record<number, readonly EntryWithEvent[]>>;
}

/** Builds a view of a healthy cluster and applies `changes`. Nodes are numbered from 1, in the order of `nodes`. */
export function viewOf(
  topology: Topology | undefined,
  nodes: readonly TopologyNode[],
  changes: ViewChanges = {},
): ClusterView {
  return {
    topology,
    nodes: nodes.map((node, at): NodeReport => {
      const i = at + 1;
      const plain = {
        node: node.node,
        address: `${node.host}:${node.port}`,
        skewMs: changes.skewMs?.[i] ?? 0,
        skewErrorMs: 1,
      };
      if (changes.away?.includes(i))
        return { ...plain, status: undefined, problem: NOTHING_LISTENS, problemKind: 'nothing-listens' };
      if (changes.refusing?.includes(i))
        return { ...plain, status: undefined, problem: 'WRONGPASS', problemKind: 'wrong-password' };
      if (changes.outOfReach?.includes(i))
        return {
          ...plain,
          status: undefined,
          problem: 'cannot be reached within 2 s',
          problemKind: 'out-of-reach',
        };
      const timeline = changes.timelines?.[i] ?? [];
      return { ...plain, status: { ...wellStatus(node, topology), timeline, ...changes.says?.[i] } };
    }),
  };
}

/** Runs one fake server per node, each on a free port of this machine. */
export class FakeCluster {
  topology: Topology | undefined;
  readonly nodes: TopologyNode[] = [];
  /** The commands that the servers have received, except status queries. Each is prefixed with the node's number. */
  readonly commands: string[] = [];
  /** Returns the RESP reply to one of those commands, such as '+OK' or '-ERR ...'. */
  onCommand: (node: number, words: readonly string[]) => string = () => '+OK';
  /** Overrides for the status of every node. */
  says: Partial<StatusWithEvents> = {};
  /** The numbers of the nodes that accept connections, but do not reply. */
  readonly hung = new Set<number>();
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  /** @param hostOf Returns the loopback address of a node. */
  static async start(count: number, hostOf = (_node: number) => '127.0.0.1'): Promise<FakeCluster> {
    const cluster = new FakeCluster();
    for (let i = 1; i <= count; i++) await cluster.#add(i, hostOf(i));
    return cluster;
  }

  /** Makes node `i` refuse connections from now on. */
  stop(i: number): void {
    this.#servers[i - 1].close();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #add(i: number, host: string): Promise<void> {
    const server = createServer((socket) => {
      this.#sockets.add(socket);
      socket.on('error', () => {});
      const reader = ReplyReader.ofBytes();
      socket.on('data', (chunk: Buffer) => {
        reader.feed(new Block(chunk), 0, chunk.length);
        let result = reader.next();
        for (; result === READY; result = reader.next()) {
          const words = (reader.reply as Uint8Array[]).map((word) => Buffer.from(word).toString());
          if (!this.hung.has(i)) socket.write(this.#answer(i, words));
        }
        if (result !== NEED_MORE) socket.destroy();
      });
    });
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    const { port } = server.address() as { port: number };
    this.#servers.push(server);
    this.nodes.push(nodeNamed(i, { host, port, busPort: i }));
  }

  #answer(i: number, words: readonly string[]): string {
    const bulk = (text: string) => `$${Buffer.byteLength(text)}\r\n${text}\r\n`;
    const name = words.join(' ').toUpperCase();
    if (name === 'CLUSTER STATUS')
      return bulk(JSON.stringify({ ...wellStatus(this.nodes[i - 1], this.topology), ...this.says }));
    if (name === 'CLUSTER TOPOLOGY') {
      const text = this.topology && encodeTopology(this.topology);
      return text === undefined
        ? '$-1\r\n'
        : `*4\r\n${bulk('version')}:1\r\n${bulk('topology')}${bulk(text)}`;
    }
    if (name === 'CLUSTER INFO')
      return bulk(
        `cluster_state:${this.topology ? 'ok' : 'fail'}\r\ncluster_topology_version:${this.topology?.version}\r\n`,
      );
    this.commands.push(`${i}: ${words.join(' ')}`);
    return `${this.onCommand(i, words)}\r\n`;
  }
}
