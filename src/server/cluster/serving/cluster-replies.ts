/**
 * Replies of the CLUSTER commands, encoded once per topology: after a failover every client asks at once.
 *
 * SLOTS and SHARDS are the same bytes on all nodes with the same view, since some clients trust the majority. Therefore
 * offsets and ping times are 0; INFO and ROLE have the real offsets.
 */
import { Block } from '../../../base/index.js';
import { freshBlocks, ReplyWriter } from '../../../resp/index.js';
import { encodeTopology, type TopologyNode, topologyHash } from '../../../topology/index.js';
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
    this.#write(out, 'slots', (reply) => {
      const ranges = (this.#view?.routes ?? []).flatMap((route) =>
        route.ranges.map((range) => ({ route, range })),
      );
      // Redis orders them by slot.
      ranges.sort((a, b) => a.range[0] - b.range[0]);
      reply.array(ranges.length);
      for (const { route, range } of ranges) {
        // Dead replicas serve no reads.
        const replicas = route.replicas.filter(({ node }) => !this.#isDead(node));
        reply.array(3 + replicas.length);
        reply.integer(range[0]);
        reply.integer(range[1]);
        for (const node of [route.listed, ...replicas]) {
          reply.array(4);
          reply.bulkText(node.host);
          reply.integer(node.port);
          reply.bulkText(nodeIdOf(node.node));
          reply.map(0);
        }
      }
    });
  }

  shards(out: ReplyWriter): void {
    this.#write(out, 'shards', (reply) => {
      const routes = this.#view?.routes ?? [];
      reply.array(routes.length);
      for (const route of routes) this.#shard(reply, route);
    });
  }

  nodes(out: ReplyWriter): void {
    this.#write(out, 'nodes', (reply) => reply.verbatim('txt', `${this.#lines().join('\n')}\n`));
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
    this.#write(out, 'links', (reply) => {
      const others =
        this.#view?.topology.nodes.filter(({ node }) => node !== this.#self.node && !this.#isDead(node)) ??
        [];
      reply.array(others.length);
      for (const { node } of others) {
        reply.map(6);
        text(reply, 'direction', 'to');
        text(reply, 'node', nodeIdOf(node));
        number(reply, 'create-time', 0);
        text(reply, 'events', 'rw');
        number(reply, 'send-buffer-allocated', 0);
        number(reply, 'send-buffer-used', 0);
      }
    });
  }

  /** The whole topology, for Nuthatch's client and tools; nil before one is known. */
  topology(out: ReplyWriter): void {
    this.#write(out, 'topology', (reply) => {
      const topology = this.#view?.topology;
      if (topology === undefined) {
        reply.nil();
        return;
      }
      reply.map(3);
      number(reply, 'version', topology.version);
      text(reply, 'hash', topologyHash(topology));
      text(reply, 'topology', encodeTopology(topology));
    });
  }

  #write(out: ReplyWriter, name: string, encode: (reply: ReplyWriter) => void): void {
    const key = `${name} ${out.protocol}`;
    let bytes = this.#encoded.get(key);
    if (bytes === undefined) {
      const reply = new ReplyWriter(freshBlocks, INITIAL_BYTES);
      reply.protocol = out.protocol;
      encode(reply);
      bytes = new Block(reply.written().slice());
      this.#encoded.set(key, bytes);
    }
    out.raw(bytes, 0, bytes.bytes.length);
  }

  #shard(reply: ReplyWriter, route: ShardRoute): void {
    reply.map(2);
    reply.bulkText('slots');
    reply.array(2 * route.ranges.length);
    for (const range of route.ranges) for (const slot of range) reply.integer(slot);
    reply.bulkText('nodes');
    const nodes = [route.listed, ...route.replicas];
    reply.array(nodes.length);
    for (const node of nodes) {
      reply.map(7);
      text(reply, 'id', nodeIdOf(node.node));
      number(reply, 'port', node.port);
      text(reply, 'ip', node.host);
      text(reply, 'endpoint', node.host);
      text(reply, 'role', node === route.listed ? 'master' : 'replica');
      number(reply, 'replication-offset', 0);
      text(reply, 'health', this.#isDead(node.node) ? 'fail' : 'online');
    }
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

function text(reply: ReplyWriter, name: string, value: string): void {
  reply.bulkText(name);
  reply.bulkText(value);
}

function number(reply: ReplyWriter, name: string, value: number): void {
  reply.bulkText(name);
  reply.integer(value);
}
