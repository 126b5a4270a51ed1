/**
 * One attempt to take over slots, on the target's primary. It executes the source's writes as its own, so that its
 * replicas get them too. Clients do not see these keys until the topology gives the slots to this shard.
 *
 * The primary confirms only what its whole in-sync set has. Whichever replica is promoted later therefore has the
 * current value of each key, or no value.
 */
import type { NodeLife, SlotMove } from '../../topology/index.js';
import type { Clocks, Outbox } from '../step.js';
import {
  type MoveAttempt,
  type MoveBatch,
  type MoveMessage,
  type MoveOffer,
  NOT_CLEAN,
  STEP_OUTCOME_MS,
} from './messages.js';
import type { SlotImport } from './movable-store.js';
import type { MoveParts } from './move-parts.js';
import type { UncheckedTags } from './moving-tags.js';

export class IncomingMove<W> {
  readonly id: MoveAttempt;
  readonly move: SlotMove;
  /** True once a batch did not fit. */
  hasLackedRoom = false;
  readonly #sourcePrimary: NodeLife;
  readonly #parts: MoveParts<W>;
  #import: SlotImport<W> | undefined;
  #isClean = false;
  #batches = 0;
  /** The offsets after the sweep and after each batch, as far as the in-sync set has not confirmed them. */
  readonly #unconfirmed: number[] = [];
  #confirmed = NOT_CLEAN;
  #sourcePausedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: MoveParts<W>, id: MoveAttempt, move: SlotMove, sourcePrimary: NodeLife) {
    this.#parts = parts;
    this.id = id;
    this.move = move;
    this.#sourcePrimary = sourcePrimary;
  }

  /** Returns whether the source has paused its writes, and is probably proposing the move. */
  isArriving({ monotonicMs }: Clocks): boolean {
    return monotonicMs < this.#sourcePausedMs + STEP_OUTCOME_MS;
  }

  /** Applies the next batch, and ignores a duplicate. Returns false if an earlier batch is missing, or if this one does not fit. */
  apply({ number, writes }: MoveBatch<W>, unchecked: UncheckedTags, { monotonicMs }: Clocks): boolean {
    if (number < this.#batches) return true;
    if (this.isBehindGap(number)) return false;
    if (writes.length === 0) this.#sourcePausedMs = monotonicMs;
    else {
      this.#import ??= this.#parts.store.beginImport(this.move.ranges);
      const fits = this.#import.apply(writes, unchecked.refusedAt(monotonicMs));
      this.hasLackedRoom = this.isIncomplete(fits);
      if (this.hasLackedRoom) return false;
    }
    this.#batches++;
    this.#unconfirmed.push(this.#offset);
    return true;
  }

  /** @param isReady Whether this primary has removed all keys of slots that it does not own, and may accept new ones. */
  tick(isReady: boolean, clocks: Clocks, outbox: Outbox<MoveMessage<W>>): void {
    if (!this.#isClean && isReady) {
      this.#isClean = true;
      this.#unconfirmed.push(this.#offset);
    }
    // The source sends no more than it has been confirmed, so this slows it down to the pace of the replicas.
    if (this.#parts.copy.isFull(clocks, false)) return;
    const before = this.#confirmed;
    while (this.#unconfirmed.length > 0 && this.isReplicated(this.#unconfirmed[0])) {
      this.#unconfirmed.shift();
      this.#confirmed++;
    }
    if (this.#confirmed > before) this.#answer(outbox);
  }

  /** Answers an offer. Returns false, without answering, if a batch that was sent before it is missing. */
  receiveOffer({ batches, isPaused }: MoveOffer, outbox: Outbox<MoveMessage<W>>): boolean {
    if (batches > this.#batches) return false;
    if (batches === this.#batches && !isPaused) this.#sourcePausedMs = Number.NEGATIVE_INFINITY;
    this.#answer(outbox);
    return true;
  }

  #answer(outbox: Outbox<MoveMessage<W>>): void {
    outbox.send(this.#sourcePrimary.node, { kind: 'move/answer', ...this.id, confirmed: this.#confirmed });
  }

  /** Returns whether any keys were stored, which have to be swept unless the slots now belong to this shard. */
  end(): boolean {
    this.#import?.end();
    return this.#import !== undefined;
  }

  protected isBehindGap(number: number): boolean {
    return number > this.#batches;
  }

  protected isIncomplete(fits: boolean): boolean {
    return !fits;
  }

  protected isReplicated(offset: number): boolean {
    return this.#parts.copy.confirmed >= offset;
  }

  get #offset(): number {
    return this.#parts.copy.held?.offset ?? 0;
  }
}
