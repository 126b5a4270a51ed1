/** A primary and its replica. Tests set the topology and deliver the messages. */
import type { NodeLife, Replica, Topology, TopologyChange } from '../../topology/index.js';
import { MapStore, type Write } from '../replication/map-store.testkit.js';
import type { ReplicationMessage } from '../replication/messages.js';
import { clusterOf } from '../topology.testkit.js';
import { ShardCopy } from './shard-copy.js';

export interface Letter {
  readonly from: NodeLife;
  readonly to: string;
  readonly message: ReplicationMessage<Write>;
}

export class Node {
  readonly store = new MapStore();
  readonly copy: ShardCopy<Write>;
  readonly life: NodeLife;
  readonly letters: Letter[];

  constructor(life: NodeLife, letters: Letter[]) {
    this.life = life;
    this.letters = letters;
    const size = () => 1;
    this.copy = new ShardCopy({
      self: life,
      store: this.store,
      sizeOf: size,
      memoryOf: size,
      backlogBytes: 1000,
    });
  }

  readonly outbox = {
    send: (to: string, message: ReplicationMessage<Write>) =>
      void this.letters.push({ from: this.life, to, message }),
    sendAfterPersist: () => {},
    persist: () => {},
    note: () => {},
  };

  write(key: string, value: number): number {
    this.store.apply({ key, value });
    return this.copy.append({ key, value });
  }
}

/** One shard, with primary n01 and replica n02. */
export class Pair {
  nowMs = 0;
  holdsLease = true;
  /** Since then no voter has answered. */
  cutOffSinceMs: number | undefined;
  letters: Letter[] = [];
  topology: Topology = clusterOf(1, 1, 2);
  readonly nodes = new Map<string, Node>();
  /** By kind: the newest change that the primary asked for. */
  readonly wishes = new Map<string, TopologyChange>();

  constructor() {
    for (const { node, incarnation } of this.topology.nodes) this.start({ node, incarnation });
    this.agree({ isInSync: false });
  }

  get primary(): Node {
    return this.nodes.get('n01') as Node;
  }

  get replica(): Node {
    return this.nodes.get('n02') as Node;
  }

  get clocks() {
    return { monotonicMs: this.nowMs, holderMs: this.nowMs };
  }

  start(life: NodeLife): void {
    this.nodes.set(life.node, new Node(life, this.letters));
  }

  /** A new topology with this change of the replica. */
  agree(change: Partial<Replica>): void {
    const [shard] = this.topology.shards;
    const replicas = shard.replicas.map((replica) => ({ ...replica, ...change }));
    const shards = [{ ...shard, syncVersion: shard.syncVersion + 1, replicas }];
    this.topology = { ...this.topology, version: this.topology.version + 1, shards };
    for (const node of this.nodes.values()) node.copy.learn(this.topology, this.clocks);
  }

  /** Without delivering messages. */
  tick(): void {
    this.nowMs += 50;
    for (const node of this.nodes.values()) {
      const leftMs = this.topology.lease.leaseMs - (this.nowMs - (this.cutOffSinceMs ?? this.nowMs));
      if (this.holdsLease && leftMs > 0) node.copy.learnLease(leftMs, this.clocks);
      for (const wish of node.copy.tick(this.clocks, node.outbox)) this.wishes.set(wish.kind, wish);
    }
  }

  deliver(): void {
    for (const letter of this.letters.splice(0)) this.hand(letter);
  }

  run(rounds: number): void {
    for (let round = 0; round < rounds; round++) {
      this.tick();
      this.deliver();
    }
  }

  hand({ from, to, message }: Letter): void {
    const node = this.nodes.get(to);
    node?.copy.receive(from, message, this.clocks, node.outbox);
  }
}
