/**
 * What a primary does, during one epoch, with the keys of slots that its shard does not own. It sweeps them at the start
 * of the epoch and after a failed attempt, and accepts new ones only when the sweep is complete.
 *
 * Without the sweep, a deleted value could come back: a slot moves from A to B, a key is deleted at B, the slot returns,
 * and A serves its old value.
 */
import { DoublingPauses } from '../../base/index.js';
import {
  gainsSlots,
  isEqualData,
  isSameLife,
  type NodeLife,
  nextMove,
  pendingMoves,
  type Shard,
  SlotSet,
  slotsOf,
  type Topology,
} from '../../topology/index.js';
import type { Clocks, Outbox } from '../step.js';
import { IncomingMove } from './incoming-move.js';
import {
  ABORTED,
  isSameAttempt,
  type MoveAttempt,
  type MoveBatch,
  type MoveMessage,
  type MoveOffer,
} from './messages.js';
import type { SlotSweep } from './movable-store.js';
import type { MoveConditions, MoveParts } from './move-parts.js';
import type { UncheckedTags } from './moving-tags.js';

/** An attempt that does not fit evicts all of this shard's keys that have a TTL, so the next ones wait longer and longer. */
const FIRST_PAUSE_MS = 5_000;
const MAX_PAUSE_MS = 300_000;

export class MoveTarget<W> {
  readonly #parts: MoveParts<W>;
  readonly #shard: Pick<Shard, 'id' | 'epoch'>;
  readonly #unchecked: UncheckedTags;
  #topology: Topology;
  /** Undefined when the store has no keys of other slots, except those of the incoming move. */
  #sweep: SlotSweep | undefined;
  #incoming: IncomingMove<W> | undefined;
  /** The newest attempt of each source that was accepted here. */
  readonly #accepted = new Map<number, MoveAttempt>();
  readonly #pauses = new DoublingPauses(FIRST_PAUSE_MS, MAX_PAUSE_MS);
  /** The pause after the last attempt that did not fit, and the memory limit at that time. */
  #shortage: { readonly untilMs: number; readonly maxBytes: number } | undefined;

  constructor(parts: MoveParts<W>, shard: Shard, topology: Topology, unchecked: UncheckedTags) {
    this.#unchecked = unchecked;
    this.#parts = parts;
    this.#shard = shard;
    this.#topology = topology;
    this.beginSweep();
  }

  get isSweeping(): boolean {
    return this.#sweep !== undefined;
  }

  get incoming(): Pick<IncomingMove<W>, 'move' | 'isArriving'> | undefined {
    return this.#incoming;
  }

  /** True from an attempt that did not fit until the memory limit is raised, or until the slots or the plan change. */
  get lacksRoom(): boolean {
    return this.#shortage !== undefined && this.#parts.store.maxBytes <= this.#shortage.maxBytes;
  }

  /** Takes in a committed topology of the same epoch. */
  learn(topology: Topology): void {
    const before = this.#topology;
    this.#topology = topology;
    if (!isEqualData(nextMove(before), nextMove(topology))) this.#shortage = undefined;
    // A sweep in progress must not remove the keys of new slots.
    if (this.isSweeping && gainsSlots(before, topology, this.#shard.id)) this.beginSweep();
    const incoming = this.#incoming;
    if (incoming !== undefined && !this.#mayStillArrive(incoming.id)) this.endIncoming();
  }

  /** Removes some more keys of other slots. */
  sweep({ isActive }: MoveConditions, clocks: Clocks): void {
    if (this.#sweep === undefined || !isActive || this.#parts.copy.isFull(clocks, false)) return;
    if (!this.#sweep.next()) this.#sweep = undefined;
  }

  receive(
    from: NodeLife,
    message: MoveOffer | MoveBatch<W>,
    { isActive }: MoveConditions,
    clocks: Clocks,
    outbox: Outbox<MoveMessage<W>>,
  ): void {
    if (message.kind === 'move/offer') this.#receiveOffer(from, message, outbox);
    else if (this.#incoming !== undefined && isSameAttempt(message, this.#incoming.id)) {
      // A batch that is ignored counts as lost. It may also be a duplicate, so only the next offer can tell.
      if (!isActive || this.#incoming.apply(message, this.#unchecked, clocks)) return;
      if (this.#incoming.hasLackedRoom)
        this.#shortage = {
          untilMs: clocks.monotonicMs + this.#pauses.nextMs(),
          maxBytes: this.#parts.store.maxBytes,
        };
      this.endIncoming();
    }
  }

  tick({ isActive }: MoveConditions, clocks: Clocks, outbox: Outbox<MoveMessage<W>>): void {
    const isPaused = this.lacksRoom && clocks.monotonicMs < (this.#shortage?.untilMs ?? 0);
    const isReady = !this.isSweeping && !isPaused && this.knowsUncheckedTags(clocks);
    if (isActive) this.#incoming?.tick(isReady, clocks, outbox);
  }

  /** Ends the incoming move, if there is one. Its keys are swept, unless their slots now belong to this shard. */
  endIncoming(): void {
    const incoming = this.#incoming;
    this.#incoming = undefined;
    if (incoming?.end() !== true) return;
    if (!new SlotSet(slotsOf(this.#topology, this.#shard.id)).hasAll(incoming.move.ranges)) this.beginSweep();
  }

  protected beginSweep(): void {
    const own = slotsOf(this.#topology, this.#shard.id);
    const ownsAll = own.length === this.#topology.slots.length;
    this.#sweep = ownsAll ? undefined : this.#parts.store.beginSweep(own);
  }

  /** Returns false while a change of a tag that only the previous primary has seen may still be on its way to the source. */
  protected knowsUncheckedTags({ monotonicMs }: Clocks): boolean {
    return monotonicMs >= this.#unchecked.sinceMs + this.#parts.options.newShardMs;
  }

  /** An older attempt must not start again: the source may have proposed the move on the strength of a newer one. */
  protected isNew({ shard, epoch, attempt }: MoveAttempt): boolean {
    const accepted = this.#accepted.get(shard);
    return accepted?.epoch !== epoch || accepted.attempt < attempt;
  }

  #receiveOffer(from: NodeLife, offer: MoveOffer, outbox: Outbox<MoveMessage<W>>): void {
    const { shard, epoch, attempt, targetEpoch, ranges } = offer;
    // One of the two nodes lacks a topology. The offer is repeated until both have it.
    if (targetEpoch !== this.#shard.epoch || !isSameLife(this.#sourceOf(offer), from)) return;
    const id = { shard, epoch, attempt };
    if (this.isNew(id)) {
      this.endIncoming();
      this.#accepted.set(shard, id);
      const move = { source: shard, target: this.#shard.id, ranges };
      this.#incoming = new IncomingMove(this.#parts, id, move, from);
    }
    if (this.#incoming !== undefined && isSameAttempt(this.#incoming.id, id)) {
      if (this.#incoming.receiveOffer(offer, outbox)) return;
      this.endIncoming();
    }
    outbox.send(from.node, { kind: 'move/answer', ...id, confirmed: ABORTED });
  }

  /**
   * A copy is kept even if it is no longer the next step. The source may have proposed it already, and a second change of
   * the plan could make it the next step again before that proposal is applied.
   */
  #mayStillArrive({ shard, epoch }: MoveAttempt): boolean {
    const isPlanned = pendingMoves(this.#topology).some(
      ({ source, target }) => source === shard && target === this.#shard.id,
    );
    return isPlanned && this.#topology.shards.some((one) => one.id === shard && one.epoch === epoch);
  }

  /** Returns the primary of the source, if moving these slots from that epoch to this shard is the next step. */
  #sourceOf({ shard, epoch, ranges }: Pick<MoveOffer, 'shard' | 'epoch' | 'ranges'>): NodeLife | undefined {
    if (!isEqualData(nextMove(this.#topology), { source: shard, target: this.#shard.id, ranges }))
      return undefined;
    return this.#topology.shards.find((one) => one.id === shard && one.epoch === epoch)?.primary;
  }
}
