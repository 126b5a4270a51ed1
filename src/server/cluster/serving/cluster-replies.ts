/**
 * Replies of the CLUSTER commands, encoded once per topology: after a failover every client asks at once.
 *
 * SLOTS and SHARDS are the same bytes on all nodes with the same view, since some clients trust the majority. Therefore
 * offsets and ping times are 0; INFO and ROLE have the real offsets.
 */
import { Block } from '../../../base/index.js';
import { freshBlocks, ReplyWriter } from '../../../resp/index.js';
import { encodeTopology, type TopologyNode, topologyHash } from '../../../topology/index.js';
import { type ReplyValue, reply } from '../../connection/reply.js';
import { nodeIdOf, type ShardRoute, shardIdOf, type TopologyView } from './topology-view.js';

const INITIAL_BYTES = 16 * 1024;

export class ClusterReplies {
  readonly #view: TopologyView | undefined;
  readonly #self: TopologyNode;
  readonly #encoded = new Map<string, Block>();

  constructor(self: TopologyNode, view: TopologyView | undefined) {
    this.#self = self;
    this.#view = view;
  }

  slots(out: ReplyWriter): void {
    this.#write(out, 'slots', (writer) => {
      const ranges = (this.#view?.routes ?? []).flatMap((route) => {
        // Dead replicas serve no reads.
        const nodes = [route.listed, ...route.replicas.filter(({ node }) => !this.#isDead(node))];
        const copies = nodes.map(({ host, port, node }) => [host, port, nodeIdOf(node), {}]);
        return route.ranges.map(([first, last]) => [first, last, ...copies] as const);
      });
      // Redis orders them by slot.
      ranges.sort((a, b) => a[0] - b[0]);
      reply(writer, ranges);
    });
  }

  shards(out: ReplyWriter): void {
    this.#write(out, 'shards', (writer) =>
      reply(writer, this.#view?.routes.map((route) => this.#shard(route)) ?? []),
    );
  }

  nodes(out: ReplyWriter): void {
    this.#write(out, 'nodes', (writer) => writer.verbatim('txt', `${this.#lines().join('\n')}\n`));
  }

  /** One line per replica; undefined if there is no such node. */
  replicasOf(id: string): readonly string[] | undefined {
    const nodes = this.#view?.topology.nodes ?? [this.#self];
    const node = nodes.find((one) => nodeIdOf(one.node) === id);
    if (node === undefined) return undefined;
    const routes = this.#view?.routes.filter(({ listed }) => listed === node) ?? [];
    return routes.flatMap((route) => route.replicas.map((replica) => this.#line(replica)));
  }

  links(out: ReplyWriter): void {
    this.#write(out, 'links', (writer) => {
      const others =
        this.#view?.topology.nodes.filter(({ node }) => node !== this.#self.node && !this.#isDead(node)) ??
        [];
      const links = others.map(({ node }) => ({
        direction: 'to',
        node: nodeIdOf(node),
        'create-time': 0,
        events: 'rw',
        'send-buffer-allocated': 0,
        'send-buffer-used': 0,
      }));
      reply(writer, links);
    });
  }

  /** The whole topology, for Nuthatch's client and tools; nil before one is known. */
  topology(out: ReplyWriter): void {
    this.#write(out, 'topology', (writer) => {
      const topology = this.#view?.topology;
      if (topology === undefined) return writer.nil();
      const { version } = topology;
      reply(writer, { version, hash: topologyHash(topology), topology: encodeTopology(topology) });
    });
  }

  #write(out: ReplyWriter, name: string, encode: (writer: ReplyWriter) => void): void {
    const key = `${name} ${out.protocol}`;
    let bytes = this.#encoded.get(key);
    if (bytes === undefined) {
      const writer = new ReplyWriter(freshBlocks, INITIAL_BYTES);
      writer.protocol = out.protocol;
      encode(writer);
      bytes = new Block(writer.written().slice());
      this.#encoded.set(key, bytes);
    }
    out.raw(bytes, 0, bytes.bytes.length);
  }

  #shard({ ranges, listed, replicas }: ShardRoute): ReplyValue {
    const nodes = [listed, ...replicas].map((node) => ({
      id: nodeIdOf(node.node),
      port: node.port,
      ip: node.host,
      endpoint: node.host,
      role: node === listed ? 'master' : 'replica',
      'replication-offset': 0,
      health: this.#isDead(node.node) ? 'fail' : 'online',
    }));
    return { slots: ranges.flat(), nodes };
  }

  #lines(): string[] {
    return (this.#view?.topology.nodes ?? [this.#self]).map((node) => this.#line(node));
  }

  /** `id host:port@busPort flags primary ping pong epoch link ranges` */
  #line(node: TopologyNode): string {
    const routes = this.#view?.routes ?? [];
    const listing = routes.filter(({ listed }) => listed.node === node.node);
    const followed = routes.find(({ replicas }) => replicas.some((replica) => replica.node === node.node));
    const isDead = this.#isDead(node.node);
    const isReplica = listing.length === 0 && followed !== undefined;
    const flags = [
      ...(node.node === this.#self.node ? ['myself'] : []),
      isReplica ? 'slave' : 'master',
      ...(isDead ? ['fail'] : []),
    ];
    const primary = isReplica ? nodeIdOf(followed.listed.node) : '-';
    const epoch = (listing[0] ?? followed)?.shard.epoch ?? 0;
    const ranges = listing.flatMap((route) => route.ranges);
    return [
      nodeIdOf(node.node),
      `${node.host}:${node.port}@${node.busPort}`,
      flags.join(),
      primary,
      '0 0',
      epoch,
      isDead ? 'disconnected' : 'connected',
      ...ranges.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`)),
    ].join(' ');
  }

  #isDead(node: string): boolean {
    return this.#view?.deadNodes.has(node) === true;
  }
}

/** The id of this node's shard, or the id of the node if it has no shard. */
export function ownShardId(self: TopologyNode, view: TopologyView | undefined): string {
  return view?.own === undefined
    ? nodeIdOf(self.node)
    : shardIdOf(view.topology.clusterId, view.own.shard.id);
}
