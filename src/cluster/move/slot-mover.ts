/**
 * Carries out a node's part of a resize (see topology/move-plan.ts). Only primaries take part, and everything starts
 * afresh with each epoch. docs/internals/cluster.md explains the rules.
 *
 *   source (move-source.ts)                           target (move-target.ts)
 *   offers the slots ───────────────────────────────> sweeps keys that it does not own
 *   sends their keys, and new writes ───────────────> stores them, hidden from clients
 *   pauses writes, and sends the rest ──────────────> confirms when its in-sync set has everything
 *   releases its write lease, proposes `move-slots`
 *   starts a new epoch, and sweeps those keys         serves the slots
 *
 * Before each call, all writes that the primary has executed must have been appended to the shard copy.
 */
import { isEqualData, type NodeLife, type SlotSpan, type Topology } from '../../topology/index.js';
import type { Clocks, Outbox } from '../step.js';
import type { MoveMessage } from './messages.js';
import type { MoveConditions, MoveParts } from './move-parts.js';
import { type EpochEndingChange, MoveSource, type MoveStatus, type ResizeTimes } from './move-source.js';
import { MoveTarget } from './move-target.js';
import { type TagChange, UncheckedTags } from './moving-tags.js';

interface AsPrimary<W> {
  readonly shard: number;
  readonly epoch: number;
  readonly source: MoveSource<W>;
  readonly target: MoveTarget<W>;
  /** This outlasts the epoch if the node remains the primary. */
  readonly unchecked: UncheckedTags;
}

export class SlotMover<W> implements ResizeTimes {
  movedAtMs = Number.NEGATIVE_INFINITY;
  readonly #parts: MoveParts<W>;
  #topology: Topology | undefined;
  #knownShards = new Map<number, { readonly beganEpoch: number; readonly sinceMs: number }>();
  #primary: AsPrimary<W> | undefined;

  constructor(parts: MoveParts<W>) {
    this.#parts = parts;
  }

  /** While this is true, the node must execute no writes. */
  get pausesWrites(): boolean {
    return this.#primary?.source.pausesWrites === true;
  }

  /** True if `tick` has more keys to copy, and should be called again soon. */
  get isBusy(): boolean {
    return this.#primary?.source.isBusy === true;
  }

  /** True while this node sends or receives slots. */
  get isMoving(): boolean {
    return this.#primary?.source.isMoving === true || this.#primary?.target.incoming !== undefined;
  }

  /** Returns the slots that are about to move here, or have moved here in a topology that is still on its way. */
  arrivingSlots(clocks: Clocks): readonly SlotSpan[] | undefined {
    const incoming = this.#primary?.target.incoming;
    return incoming?.isArriving(clocks) === true ? incoming.move.ranges : undefined;
  }

  /** True if `sweep` has more to do. */
  get isSweeping(): boolean {
    return this.#primary?.target.isSweeping === true;
  }

  /** True if this node is the target of a step whose keys did not fit. */
  get lacksRoom(): boolean {
    return this.#primary?.target.lacksRoom === true;
  }

  /** Returns the step that is in progress, if this node is the primary of its source. */
  status(clocks: Clocks): MoveStatus | undefined {
    return this.#primary?.source.status(clocks);
  }

  knownSinceMs(shard: number): number {
    return this.#knownShards.get(shard)?.sinceMs ?? Number.POSITIVE_INFINITY;
  }

  /** Takes in a committed topology. The shard copy must have received it first. */
  learn(topology: Topology, clocks: Clocks): void {
    if (topology.version <= (this.#topology?.version ?? 0)) return;
    this.#noteTimes(topology, clocks.monotonicMs);
    this.#topology = topology;
    const { role, shard } = this.#parts.copy;
    const before = this.#primary;
    if (role === 'primary' && before?.shard === shard?.id && before?.epoch === shard?.epoch) {
      before?.source.learn(topology);
      before?.target.learn(topology);
      return;
    }
    before?.source.end();
    before?.target.endIncoming();
    this.#primary = undefined;
    if (role !== 'primary' || shard === undefined) return;
    // The first primaries of a cluster have no predecessors.
    const sinceMs = topology.version === 1 ? Number.NEGATIVE_INFINITY : clocks.monotonicMs;
    const isContinued = before?.shard === shard.id && before.epoch + 1 === shard.epoch;
    const unchecked = isContinued
      ? before.unchecked
      : new UncheckedTags(sinceMs, this.#parts.options.uncheckedFanOutMs);
    this.#primary = {
      unchecked,
      shard: shard.id,
      epoch: shard.epoch,
      source: new MoveSource(this.#parts, shard, topology, this, clocks),
      target: new MoveTarget(this.#parts, shard, topology, unchecked),
    };
  }

  /** Must be called with each write that is appended to the shard copy. */
  wrote(write: W): void {
    this.#primary?.source.wrote(write);
  }

  /** Must be called after a client has deleted or expired a tag, even if the store does not have it. */
  tagChanged(change: TagChange, { monotonicMs }: Clocks): void {
    this.#primary?.source.tagChanged(change);
    if (!change.isChecked) this.#primary?.unchecked.add(change.tag, monotonicMs);
  }

  /** Must be called when a client flushes the store. A copy in either direction then starts again. */
  flushed(): void {
    this.#primary?.source.flushed();
    this.#primary?.target.endIncoming();
  }

  /** `tick` must follow, also after the replicas have confirmed more writes. */
  receive(
    from: NodeLife,
    message: MoveMessage<W>,
    conditions: MoveConditions,
    clocks: Clocks,
    outbox: Outbox<MoveMessage<W>>,
  ): void {
    if (message.kind === 'move/answer') this.#primary?.source.receive(from, message);
    else this.#primary?.target.receive(from, message, conditions, clocks, outbox);
  }

  /** Removes some keys of slots that this shard does not own. */
  sweep(conditions: MoveConditions, clocks: Clocks): void {
    this.#primary?.target.sweep(conditions, clocks);
  }

  /**
   * Returns a change when this node has to release its write lease and to propose that change. If the change is refused,
   * the shard gets a new epoch or a new primary as after any release, and the step is tried again.
   */
  tick(
    conditions: MoveConditions,
    clocks: Clocks,
    outbox: Outbox<MoveMessage<W>>,
  ): EpochEndingChange | undefined {
    this.#primary?.target.tick(conditions, clocks, outbox);
    return this.#primary?.source.tick(conditions, clocks, outbox);
  }

  #noteTimes({ shards, slots }: Topology, nowMs: number): void {
    const before = this.#topology?.slots ?? slots;
    if (before !== slots && !isEqualData(before, slots)) this.movedAtMs = nowMs;
    this.#knownShards = new Map(
      shards.map(({ id, beganEpoch }) => {
        const known = this.#knownShards.get(id);
        return [id, known?.beganEpoch === beganEpoch ? known : { beganEpoch, sinceMs: nowMs }];
      }),
    );
  }
}
