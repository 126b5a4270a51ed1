/**
 * Runs the protocol of moves (cluster/move) on a node: connects it to the store, the bus and the agent, and gives it
 * time for copying and sweeping between the requests of clients.
 */
import {
  type Clocks,
  type EpochEndingChange,
  type MoveConditions,
  type MoveMessage,
  type MoveOptions,
  moveDefaults,
  type Outbox,
  type ShardCopy,
  SlotMover,
  STEP_OUTCOME_MS,
} from '../../../cluster/index.js';
import type { NodeLife, Topology } from '../../../topology/index.js';
import type { AgentClient } from '../agent/main/agent-client.js';
import type { DataStreams } from '../data-streams.js';
import type { ApplierNode } from '../replication/effect-applier.js';
import { type EffectGroup, groupBytes } from '../replication/effects.js';
import type { ShardStore } from '../replication/shard-store.js';
import { encodeMove } from './move-codec.js';
import { MoveStore } from './move-store.js';

/** The time between two steps of a sweep, which therefore takes about a fifth of a core. */
const SWEEP_GAP_MS = 5;

type Message = MoveMessage<EffectGroup>;

export interface MoveHostNode extends ApplierNode {
  readonly gate:
    | {
        readonly held: { readonly isWaiting: boolean };
        recheckLease(): void;
        expectChange(withinMs: number): void;
      }
    | undefined;
  beginEvent(session: undefined): void;
  endEvent(): void;
}

/** What a move needs of the ShardHost. */
export interface MovingMember {
  readonly agent: Pick<AgentClient, 'self' | 'log' | 'lease' | 'release' | 'propose'>;
  readonly streams: Pick<DataStreams, 'room' | 'sendReplication'>;
  readonly copy: ShardCopy<EffectGroup>;
  readonly hasHeldReplies: boolean;
  /** Returns whether this node holds the write lease, and is not handing its shard over. */
  isActive(): boolean;
  /** Leads to a call of `advance` in the next turn of the event loop. */
  flushSoon(): void;
}

export class MoveHost {
  /** Tests that run nodes in their own process replace these to shorten the waits. */
  static options: MoveOptions = moveDefaults;
  readonly mover: SlotMover<EffectGroup>;
  readonly #node: MoveHostNode;
  readonly #member: MovingMember;
  readonly #shardStore: ShardStore;
  readonly #outbox: Outbox<Message>;
  #sweepTimer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(node: MoveHostNode, member: MovingMember, shardStore: ShardStore) {
    const { agent, streams, copy } = member;
    this.#node = node;
    this.#member = member;
    this.#shardStore = shardStore;
    const store = new MoveStore(node, shardStore);
    this.mover = new SlotMover({
      self: agent.self,
      copy,
      store,
      sizeOf: groupBytes,
      options: MoveHost.options,
    });
    shardStore.onFlushed = () => this.mover.flushed();
    this.#outbox = {
      send: (to, message) => streams.sendReplication(to, encodeMove(message, streams.room)),
      persist() {},
      sendAfterPersist() {},
      note: (text) => agent.log.info(text),
    };
  }

  /** Takes in a committed topology. The shard copy must have received it first. */
  learn(topology: Topology): void {
    this.mover.learn(topology, this.#clocks());
  }

  /** Must be called within an event of the node. */
  receive(from: NodeLife, message: Message): void {
    this.#shardStore.flush();
    this.mover.receive(from, message, this.#conditions(), this.#clocks(), this.#outbox);
    this.#member.flushSoon();
  }

  /** Lets the protocol take a step. The changes of the store must just have been flushed. */
  advance(): void {
    if (this.#isStopped) return;
    const { mover } = this;
    const wasPaused = mover.pausesWrites;
    const change = mover.tick(this.#conditions(), this.#clocks(), this.#outbox);
    if (mover.pausesWrites && (!wasPaused || change !== undefined)) {
      this.#node.gate?.recheckLease();
      this.#node.gate?.expectChange(STEP_OUTCOME_MS);
    }
    if (change !== undefined) void this.#endEpoch(change);
    if (mover.isBusy) this.#member.flushSoon();
    if (mover.isSweeping) this.#sweepTimer ??= setTimeout(() => this.#sweep(), SWEEP_GAP_MS);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#sweepTimer);
  }

  /**
   * The proposal goes first. The leader holds it back until the release has reached the voters, and then prefers it to
   * its own plan, which is to replace a primary that has no write lease.
   */
  async #endEpoch(change: EpochEndingChange): Promise<void> {
    const { agent } = this.#member;
    const proposed = agent.propose([change]);
    // It fails only if the node is stopping, which the outcome then says.
    await agent.release().catch(() => {});
    const outcome = await proposed;
    if (outcome.kind === 'done') return;
    const why = outcome.kind === 'not-leader' ? 'no voter leads at present' : outcome.why;
    agent.log.warn(`A step of the resize has failed, and will be tried again: ${why}.`);
  }

  #sweep(): void {
    this.#sweepTimer = undefined;
    this.#node.beginEvent(undefined);
    this.#shardStore.flush();
    this.mover.sweep(this.#conditions(), this.#clocks());
    this.#node.endEvent();
    this.#member.flushSoon();
  }

  #conditions(): MoveConditions {
    return { isActive: this.#member.isActive(), hasHeldReplies: this.#member.hasHeldReplies };
  }

  #clocks(): Clocks {
    return this.#member.agent.lease.readClocks();
  }
}
