/**
 * Two nodes with one shard, in one process: real stores, copies and encoded messages, without sockets. Proposed changes
 * are accepted at once.
 */
import assert from 'node:assert/strict';
import { Block } from '../../base/index.js';
import { ShardCopy } from '../../cluster/index.js';
import type { EvictionPolicy } from '../../store/index.js';
import {
  applyChange,
  firstTopology,
  isRefusal,
  type NodeId,
  type NodeLife,
  newIncarnation,
  type Topology,
  type TopologyChange,
  topologyDefaults,
} from '../../topology/index.js';
import { resolve } from '../config/options.js';
import { NodeRuntime } from '../node-runtime.js';
import { type EffectGroup, groupBytes, groupMemory, releaseGroup } from './replication/effects.js';
import { encodeToSend, ReplicationDecoder } from './replication/replication-codec.js';
import { ShardStore } from './replication/shard-store.js';

const TICK_MS = 20;
const START_MS = 1_800_000_000_000;

interface Letter {
  readonly from: NodeLife;
  readonly to: NodeId;
  readonly bytes: Uint8Array;
}

export interface ReplicatedPairOptions {
  readonly primaryBytes: number;
  readonly replicaBytes: number;
  readonly eviction?: EvictionPolicy;
  readonly backlogBytes?: number;
  readonly windowBytes?: number;
}

export class ReplicatedPair {
  nowMs = 0;
  /** Whether messages arrive. */
  isConnected = true;
  /** Is called after each message, so that a test can write between the slices of a full sync. */
  onDelivered: () => void = () => {};
  topology: Topology;
  readonly logged: string[] = [];
  readonly members: readonly [Member, Member];
  readonly #letters: Letter[] = [];

  constructor(options: ReplicatedPairOptions) {
    const lives = ['a', 'b'].map((node, i) => ({ node, incarnation: newIncarnation(1, i) }));
    const nodes = lives.map((life, i) => ({
      ...life,
      host: 'h',
      port: i + 1,
      busPort: i + 11,
      zone: '',
      holdsData: true,
    }));
    const first = firstTopology({
      clusterId: 'c',
      nodes,
      ...topologyDefaults,
      shards: 1,
      replicasPerShard: 1,
    });
    assert.ok(!isRefusal(first));
    this.topology = first;
    const [primary, replica] = lives as [NodeLife, NodeLife];
    this.members = [
      new Member(primary, options.primaryBytes, this, options),
      new Member(replica, options.replicaBytes, this, options),
    ];
    this.#learn();
  }

  get primary(): Member {
    return this.members.find(({ copy }) => copy.role === 'primary') as Member;
  }

  get replica(): Member {
    return this.members.find(({ copy }) => copy.role === 'replica') as Member;
  }

  get isInSync(): boolean {
    return this.topology.shards[0]?.replicas[0]?.isInSync === true;
  }

  post(letter: Letter): void {
    if (this.isConnected) this.#letters.push(letter);
  }

  /** Advances both by this many ticks and delivers their messages. `between` is called after each tick. */
  run(ticks: number, between: () => void = () => {}): void {
    for (let i = 0; i < ticks; i++) {
      this.nowMs += TICK_MS;
      for (const member of this.members) this.agree(member.tick());
      for (let letter = this.#letters.shift(); letter !== undefined; letter = this.#letters.shift()) {
        const { to } = letter;
        this.members.find(({ life }) => life.node === to)?.receive(letter);
        this.onDelivered();
      }
      between();
    }
  }

  agree(changes: readonly TopologyChange[]): void {
    if (changes.length === 0) return;
    let next = this.topology;
    for (const change of changes) {
      const changed = applyChange(next, change);
      if (!isRefusal(changed)) next = changed;
    }
    if (next === this.topology) return;
    this.topology = { ...next, version: next.version + 1 };
    this.#learn();
  }

  /** The replica becomes primary, and the old primary its replica. */
  handOver(): void {
    const [shard] = this.topology.shards;
    assert.ok(shard !== undefined);
    const [from, to] = [this.primary.life, this.replica.life];
    this.agree([{ kind: 'hand-over', shard: shard.id, epoch: shard.epoch, from, to, reason: 'a test' }]);
  }

  #learn(): void {
    for (const member of this.members) member.learn(this.topology);
  }
}

export class Member {
  readonly life: NodeLife;
  readonly node: NodeRuntime;
  readonly shardStore: ShardStore;
  readonly copy: ShardCopy<EffectGroup>;
  readonly #pair: ReplicatedPair;
  readonly #decoder = new ReplicationDecoder();

  constructor(life: NodeLife, maxBytes: number, pair: ReplicatedPair, options: ReplicatedPairOptions) {
    const { backlogBytes = 256 * 1024, windowBytes = 16 * 1024, eviction = 'lru' } = options;
    this.life = life;
    this.#pair = pair;
    const clock = { wallMs: () => START_MS + pair.nowMs, monotonicMs: () => pair.nowMs };
    const note = (message: string): void => void pair.logged.push(message);
    const log = { debug() {}, info() {}, warn: note, error: note };
    this.node = new NodeRuntime(resolve({ clock, log, eviction }), maxBytes);
    this.shardStore = new ShardStore(this.node, backlogBytes);
    this.copy = new ShardCopy({
      self: life,
      store: this.shardStore,
      sizeOf: groupBytes,
      memoryOf: groupMemory,
      dropped: releaseGroup,
      backlogBytes,
      windowBytes,
    });
    this.shardStore.backlog = this.copy.backlog;
  }

  get store() {
    return this.node.store;
  }

  tick(): TopologyChange[] {
    this.node.cron.tick();
    this.copy.learnLease(topologyDefaults.lease.leaseMs, this.#clocks);
    return this.#step(() => this.copy.tick(this.#clocks, this.#outbox));
  }

  receive({ from, bytes }: Letter): void {
    const message = this.#decoder.decode(bytes);
    this.#step(() => this.copy.receive(from, message, this.#clocks, this.#outbox));
  }

  learn(topology: Topology): void {
    this.#step(() => {
      const { role } = this.copy;
      const epoch = this.copy.shard?.epoch;
      this.copy.learn(topology, this.#clocks);
      if (this.copy.role === role && this.copy.shard?.epoch === epoch) return;
      const isPrimary = this.copy.role === 'primary';
      this.shardStore.setRole(isPrimary ? (group) => this.copy.append(group) : undefined);
    });
  }

  /** Like a command. Returns false if there is no room. */
  set(key: string, value: string | Block, expiry = 0): boolean {
    const { store, keyspace } = this.node;
    const [keyBlock, valueBlock] = [Block.of(key), typeof value === 'string' ? Block.of(value) : value];
    this.node.beginEvent(undefined);
    const { length } = valueBlock.bytes;
    const ref = store.set(0, keyBlock, 0, key.length, valueBlock, 0, length, expiry);
    if (ref !== 0) keyspace.changed(undefined, 0, keyBlock, 0, key.length);
    this.node.endEvent();
    return ref !== 0;
  }

  /** Like SETRANGE on an existing key. */
  setPart(key: string, at: number, bytes: string): void {
    const { store, keyspace } = this.node;
    const block = Block.of(key);
    const { length } = bytes;
    this.node.beginEvent(undefined);
    let ref = store.find(0, block, 0, key.length);
    if (at + length > store.valueLength(ref)) ref = store.resizeValue(ref, at + length);
    store.writeValue(ref, at, Block.of(bytes), 0, length);
    keyspace.changed(undefined, 0, block, 0, key.length, ref, { at, length });
    this.node.endEvent();
  }

  /** Like EXPIREAT and LEASE.EXPIRE on an existing key. */
  setLifetimes(key: string, expiry: number, freshUntil: number): void {
    const { store, keyspace } = this.node;
    const block = Block.of(key);
    this.node.beginEvent(undefined);
    store.setFreshUntil(store.setExpiry(store.find(0, block, 0, key.length), expiry), freshUntil);
    keyspace.changed(undefined, 0, block, 0, key.length, undefined, 'lifetimes');
    this.node.endEvent();
  }

  delete(key: string): void {
    const block = Block.of(key);
    const ref = this.store.find(0, block, 0, key.length);
    if (ref !== 0) this.store.remove(ref);
    this.node.keyspace.changed(undefined, 0, block, 0, key.length);
  }

  read(key: string): boolean {
    return this.store.read(0, Block.of(key), 0, key.length) !== 0;
  }

  #step<T>(step: () => T): T {
    this.node.beginEvent(undefined);
    this.shardStore.flush();
    const result = step();
    this.node.endEvent();
    return result;
  }

  get #clocks() {
    const { nowMs } = this.#pair;
    return { monotonicMs: nowMs, holderMs: nowMs };
  }

  readonly #outbox = {
    send: (to: NodeId, message: Parameters<typeof encodeToSend>[0]) =>
      this.#pair.post({ from: this.life, to, bytes: encodeToSend(message) }),
    sendAfterPersist: () => {},
    persist: () => {},
    note: () => {},
  };
}
