/**
 * Fake nodes of a Nuthatch cluster. A test decides which topology they report, and how they answer commands for keys.
 *
 *   const cluster = await FakeCluster.start(2);
 *   cluster.agree(topology);                         all nodes report it
 *   cluster.nodes[0].answer = (words) => reply       RESP; undefined: the node does not answer
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { Block } from '../../../base/index.js';
import { bulkText, READY, type Reply, ReplyReader } from '../../../resp/index.js';
import {
  encodeTopology,
  firstTopology,
  isRefusal,
  type Shard,
  type Topology,
  topologyDefaults,
} from '../../../topology/index.js';

const OK = '+OK\r\n';
const PONG = '+PONG\r\n';

export const bulk = (text: string): string => `$${Buffer.byteLength(text)}\r\n${text}\r\n`;
export const array = (...items: readonly (string | number | null)[]): string =>
  `*${items.length}\r\n${items.map((item) => (typeof item === 'string' ? bulk(item) : item === null ? '_\r\n' : `:${item}\r\n`)).join('')}`;
/** The last page of a scan. */
export const page = (...keys: readonly string[]): string => `*2\r\n${bulk('0')}${array(...keys)}`;

export class FakeNode {
  readonly port: number;
  /** The node's id in the topology. */
  id = '';
  /** The commands for keys that the node has received. */
  readonly asked: string[] = [];
  answer: (words: readonly string[]) => string | undefined = () => array('miss');
  /** Called first for every command. If it returns undefined, the node replies as usual. */
  replies: (words: readonly string[]) => string | undefined = () => undefined;
  /** The answer to LEASE.PUSHES. */
  pushes: number | null = 0;
  mode: 'cluster' | 'standalone' = 'cluster';
  topology: Topology | undefined;
  /** While true, PING is answered only by `answerPings`. */
  holdsPings = false;
  /** While true, the node records commands but answers none. */
  hangs = false;
  /** How often the node has been asked for its topology. */
  topologyReads = 0;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #subscribed = new Set<Socket>();
  #pinged: Socket[] = [];
  #lastAsker: Socket | undefined;

  private constructor(server: Server, port: number) {
    this.#server = server;
    this.port = port;
    server.on('connection', (socket: Socket) => this.#serve(socket));
  }

  static async start(): Promise<FakeNode> {
    const server = createServer({ noDelay: true });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('a TCP server has an address');
    return new FakeNode(server, address.port);
  }

  /** Pushes the version of its topology to all subscribers. */
  pushTopology(): void {
    for (const socket of this.#subscribed)
      socket.write(`>2\r\n${bulk('topology')}:${this.topology?.version ?? 0}\r\n`);
  }

  /** Pushes the keys that may be read from all copies. */
  pushHotKeys(...keys: readonly string[]): void {
    for (const socket of this.#subscribed) socket.write(`>2\r\n${bulk('copies')}${array(...keys)}`);
  }

  /** Sends the reply to the last read, which `answer` has left unanswered. */
  answerLate(reply: string): void {
    this.#lastAsker?.write(reply);
  }

  get heldPings(): number {
    return this.#pinged.length;
  }

  answerPings(): void {
    for (const socket of this.#pinged.splice(0)) socket.write(PONG);
  }

  /** Closes all connections of the node. */
  drop(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Announces a topology and closes all connections, as a primary does when it has handed its shard over. */
  shutDown(topology: Topology, lastPush: string): void {
    this.hangs = true;
    learn(topology, this);
    this.#server.close();
    for (const socket of this.#sockets) socket.end(lastPush);
  }

  /** Closes all connections of the node, and accepts no new ones. */
  async stop(): Promise<void> {
    this.drop();
    if (!this.#server.listening) return;
    this.#server.close();
    await once(this.#server, 'close');
  }

  #serve(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#sockets.delete(socket);
      this.#subscribed.delete(socket);
    });
    const reader = ReplyReader.of(bulkText);
    socket.on('data', (chunk: Buffer) => {
      reader.feed(new Block(chunk), 0, chunk.length);
      while (reader.next() === READY) {
        const words = (reader.reply as Reply<string>[]).map(String);
        if (words[2] === 'PUSH') this.#subscribed.add(socket);
        if (words[0] === 'LEASE.GET') this.#lastAsker = socket;
        const isHeld = words[0] === 'PING' && this.holdsPings;
        if (isHeld) this.#pinged.push(socket);
        const reply = isHeld ? undefined : (this.replies(words) ?? this.#reply(words));
        if (reply !== undefined && !this.hangs) socket.write(reply);
      }
    });
  }

  #reply(words: readonly string[]): string | undefined {
    switch (words[0]) {
      case 'HELLO':
        return `%4\r\n${bulk('version')}${bulk('7.4.0')}${bulk('proto')}:3\r\n${bulk('mode')}${bulk(this.mode)}${bulk('role')}${bulk('master')}`;
      case 'CLIENT':
      case 'LEASE.ACKS':
      case 'LEASE.MARK':
      case 'LEASE.MARKS':
      case 'LEASE.TAGS':
      case 'READONLY':
        return OK;
      case 'PING':
        return PONG;
      case 'INFO':
        return bulk(
          `redis_version:7.4.0\r\nnuthatch_version:0.2.0\r\n${this.topology === undefined ? '' : `nuthatch_cluster_id:${this.topology.clusterId}\r\n`}`,
        );
      case 'SUBSCRIBE':
        return `>3\r\n${bulk('subscribe')}${bulk(words[1])}:1\r\n`;
      case 'PUBLISH':
        return ':1\r\n';
      case 'PUBSUB':
        return array(words[2], 1);
      case 'LEASE.PUSHES':
        return this.pushes === null ? '_\r\n' : `:${this.pushes}\r\n`;
      case 'CLUSTER':
        if (words[1] === 'MYID') return bulk(createHash('sha1').update(`node:${this.id}`).digest('hex'));
        if (words[2] === 'PUSH') return `:${this.topology?.version ?? 0}\r\n`;
        return words[1] === 'INFO' ? this.#info() : this.#topology();
      default:
        this.asked.push(words.join(' '));
        return this.answer(words);
    }
  }

  #info(): string {
    const { topology } = this;
    return bulk(topology === undefined ? '' : `cluster_topology_version:${topology.version}\r\n`);
  }

  #topology(): string {
    const { topology } = this;
    this.topologyReads++;
    if (topology === undefined) return '_\r\n';
    return `%2\r\n${bulk('version')}:${topology.version}\r\n${bulk('topology')}${bulk(encodeTopology(topology))}`;
  }
}

export class FakeCluster {
  readonly nodes: readonly FakeNode[];

  private constructor(nodes: readonly FakeNode[]) {
    this.nodes = nodes;
    for (const [i, node] of nodes.entries()) node.id = `n-${i}`;
  }

  static async start(count: number): Promise<FakeCluster> {
    return new FakeCluster(await Promise.all(Array.from({ length: count }, () => FakeNode.start())));
  }

  /** Returns a topology whose first nodes are the primaries. The other nodes are their replicas. */
  first(clusterId = 'fake', shards = 1): Topology {
    const nodes = this.nodes.map(({ id, port }, i) => ({
      node: id,
      incarnation: '1-a',
      host: '127.0.0.1',
      port,
      busPort: i + 1,
      zone: '',
      holdsData: true,
    }));
    const replicasPerShard = nodes.length / shards - 1;
    const made = firstTopology({
      clusterId,
      nodes,
      shards,
      replicasPerShard,
      ...topologyDefaults,
    });
    if (isRefusal(made)) throw new Error(made.refused);
    return made;
  }

  agree(topology: Topology): void {
    for (const node of this.nodes) node.topology = topology;
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
  }
}

/** Returns the next version of a topology, in which the node with this number is the primary. */
export function withPrimary(topology: Topology, primary: number): Topology {
  const shards = topology.shards.map((shard): Shard => {
    const lives = topology.nodes.map(({ node, incarnation }) => ({ node, incarnation }));
    const replicas = lives.filter((_, i) => i !== primary).map((life) => ({ ...life, isInSync: true }));
    return { ...shard, epoch: shard.epoch + 1, primary: lives[primary], replicas };
  });
  return { ...topology, version: topology.version + 1, shards };
}

/** Makes these nodes adopt a topology, and push its version to their clients. */
export function learn(topology: Topology, ...nodes: readonly FakeNode[]): void {
  for (const node of nodes) {
    node.topology = topology;
    node.pushTopology();
  }
}
