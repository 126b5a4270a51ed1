/** Agent loops whose time a test controls, with a list as their bus and disks in memory. */
import assert from 'node:assert/strict';
import { Random } from '../../../../base/index.js';
import type { AgentState, Outcome } from '../../../../cluster/index.js';
import {
  type NodeId,
  newIncarnation,
  type Refusal,
  type Topology,
  type TopologyNode,
} from '../../../../topology/index.js';
import { recordingLog } from '../../../data-directory/states.testkit.js';
import { firstOf } from '../../clusters.testkit.js';
import { LeaseReader } from '../main/lease-reader.js';
import { newSharedMemory, SharedState } from '../shared-state.js';
import { AgentLoop } from './agent-loop.js';

const TICK_MS = 50;
/** About 100 s: detects a hang. */
const MAX_TICKS = 2_000;
/** Several rounds of a message, its answer, and a disk write in between. */
const TURNS_PER_TICK = 12;
/** More than clocks may drift between two readings. */
const JUMP_MS = 1_000;
const nothing: AgentState = { term: 0, votedFor: undefined, accepted: undefined };
const full = Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });

interface Said {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly text: string;
}

export class LoopWorld {
  nowMs = 10_000;
  readonly nodes = new Map<NodeId, LoopNode>();
  /** All messages, as they were sent. */
  readonly said: Said[] = [];
  onSend: (said: Said) => void = () => {};
  #delivered = 0;

  /** Three nodes, and one shard with two replicas whose primary has its lease. */
  static async begun(): Promise<LoopWorld> {
    const world = new LoopWorld();
    const all = ['n1', 'n2', 'n3'].map((node) => world.start(node));
    assert.equal(world.begin(all), undefined);
    await world.until(() => world.writer !== undefined);
    return world;
  }

  start(node: NodeId): LoopNode {
    const one = new LoopNode(this, node, this.nodes.size + 1);
    this.nodes.set(node, one);
    return one;
  }

  /** One shard with a copy on each of these nodes, created on the first. */
  begin(nodes: readonly LoopNode[]): Refusal | undefined {
    const selves = nodes.map(({ self }) => self);
    return nodes[0]?.loop.begin(firstOf(selves, 1, nodes.length - 1));
  }

  /** The wall clock of this node's machine jumps, and its main thread sees it first. */
  jump(node: LoopNode): void {
    node.wallMs += JUMP_MS;
    node.lease.readClocks();
    // The worker would see it too, but here it must learn of it from the main thread.
    node.wallMs -= JUMP_MS;
    node.lease.readClocks();
  }

  async tick(): Promise<void> {
    this.nowMs += TICK_MS;
    for (const one of this.nodes.values()) if (one.isUp) one.loop.tick(one.isMainHung);
    for (let turn = 0; turn < TURNS_PER_TICK; turn++) {
      await new Promise((resolve) => setImmediate(resolve));
      this.#deliver();
    }
  }

  async until(condition: () => boolean): Promise<void> {
    for (let ticks = 0; !condition(); ticks++) {
      assert.ok(ticks < MAX_TICKS, `still false after ${MAX_TICKS} ticks: ${condition}`);
      await this.tick();
    }
  }

  send(said: Said): void {
    this.onSend(said);
    this.said.push(said);
  }

  /** The node that may write, if any. */
  get writer(): LoopNode | undefined {
    const writers = [...this.nodes.values()].filter(({ mayWrite }) => mayWrite);
    assert.ok(writers.length < 2, 'at most one node may write');
    return writers[0];
  }

  #deliver(): void {
    for (; this.#delivered < this.said.length; this.#delivered++) {
      const { from, to, text } = this.said[this.#delivered] as Said;
      for (const { self, isUp, loop } of this.nodes.values()) {
        const isMeant = to === self.node || to === `@${self.host}:${self.busPort}`;
        if (isMeant && isUp && this.nodes.get(from)?.isUp) loop.receive(from, JSON.parse(text));
      }
    }
  }
}

export class LoopNode {
  readonly self: TopologyNode;
  readonly loop: AgentLoop;
  readonly lease: LeaseReader;
  readonly log = recordingLog();
  readonly outcomes = new Map<number, Outcome>();
  kept = nothing;
  topology: Topology | undefined;
  leftNodes: readonly NodeId[] = [];
  /** Offset to the time of the world. */
  wallMs = 1e12;
  isUp = true;
  isMainHung = false;
  isDiskFull = false;

  constructor(world: LoopWorld, node: NodeId, busPort: number) {
    const [host, zone, incarnation] = ['127.0.0.1', '', newIncarnation(1, 0xa)];
    this.self = { node, incarnation, host, port: 7000, busPort, zone, holdsData: true };
    const memory = newSharedMemory();
    const clocks = () => ({ monotonicMs: world.nowMs, wallMs: world.nowMs + this.wallMs });
    this.lease = new LeaseReader(new SharedState(memory), clocks);
    this.loop = new AgentLoop({
      self: this.self,
      saved: nothing,
      disk: { write: (state) => this.#write(state) },
      bus: { send: (to, message) => world.send({ from: node, to, text: JSON.stringify(message) }) },
      clocks,
      random: new Random(busPort),
      seeds: ['127.0.0.1:1'],
      shared: new SharedState(memory),
      log: this.log,
      events: {
        topology: (topology) => {
          this.topology = topology;
        },
        deadNodes: (_failed, left) => {
          this.leftNodes = left;
        },
        outcome: ({ id, outcome }) => void this.outcomes.set(id, outcome),
      },
    });
  }

  get mayWrite(): boolean {
    const shard = this.topology?.shards.find(({ primary }) => primary?.node === this.self.node);
    return this.isUp && shard !== undefined && this.lease.mayWrite(shard.id, shard.epoch);
  }

  /** Its timeline, one note per line. */
  get notes(): string {
    return this.loop
      .status()
      .timeline.map(({ text }) => text)
      .join('\n');
  }

  async #write(state: AgentState): Promise<void> {
    if (this.isDiskFull) throw full;
    this.kept = state;
  }
}
