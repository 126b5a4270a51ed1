/**
 * Copies a shard from its primary: the replica attaches, then applies and confirms batches in their order. If one is
 * missing, or none comes for SILENT_MS, it attaches again, which ends the last session. `ShardCopy` creates another
 * stream for each epoch.
 *
 * A batch may have waited somewhere, so its arrival does not show how current it is. Therefore the replica sends its
 * clock, and each batch says which clock the primary had received while it held its lease.
 */

import { DoublingPauses, READ_LEASE_MS } from '../../base/index.js';
import { isSameLife, type NodeLife } from '../../topology/index.js';
import type { Clocks, Outbox } from '../step.js';
import type { Backlog } from './backlog.js';
import type { History } from './history.js';
import type { ReplicationMessage } from './messages.js';
import type { ReplicatedStore } from './store.js';

const RETRY_MS = 250;
const MAX_RETRY_MS = 2_000;
/** A primary sends every 100 ms. */
const SILENT_MS = 1_000;
/** A full sync would have to start again, so it outlasts a longer pause of either node, such as the rewrite of a large collection. */
const SYNC_SILENT_MS = 5_000;
const DONE_MS = 100;
/** The pause after a message that this replica cannot read. It doubles with each attempt that fails in this way. */
const FIRST_PAUSE_MS = 10_000;
const MAX_PAUSE_MS = 600_000;

export interface ReplicaStreamOptions<W> {
  readonly shard: number;
  readonly epoch: number;
  readonly primary: NodeLife;
  readonly store: ReplicatedStore<W>;
  readonly backlog: Backlog<W>;
  readonly held: History | undefined;
  /** This node had all writes up to this time, on the holder's clock (base/holder-clock.ts). Default: never. */
  readonly currentMs?: number;
}

type Batch<W> = Extract<ReplicationMessage<W>, { kind: 'replication/batch' }>;

export class ReplicaStream<W> {
  readonly #options: ReplicaStreamOptions<W>;
  #held: History | undefined;
  #session: number | undefined;
  /** The number of batches that were applied in this session. */
  #batches = 0;
  #offset = 0;
  #clockMs = -1;
  #attachAtMs = 0;
  #retryMs = RETRY_MS;
  #doneAtMs = 0;
  readonly #pauses = new DoublingPauses(FIRST_PAUSE_MS, MAX_PAUSE_MS);
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #heardMs: number;
  #currentMs: number;
  /** When the read lease began, on the holder's clock. */
  #readsMs = Number.NEGATIVE_INFINITY;

  constructor(options: ReplicaStreamOptions<W>, clocks: Clocks) {
    this.#options = options;
    this.#held = options.held;
    this.#currentMs = options.currentMs ?? Number.NEGATIVE_INFINITY;
    this.#heardMs = clocks.monotonicMs;
  }

  /** Undefined without a complete copy. */
  get held(): History | undefined {
    return this.#held;
  }

  /** For how long it may have missed writes; Infinity if it was never complete. */
  staleMs({ holderMs }: Clocks): number {
    return holderMs - this.#currentMs;
  }

  /** Whether it may answer reads as its primary would: docs/internals/cluster.md. */
  hasReadLease({ holderMs }: Clocks): boolean {
    return this.#held !== undefined && holderMs < this.#readsMs + READ_LEASE_MS;
  }

  tick(clocks: Clocks, outbox: Outbox<ReplicationMessage<W>>): void {
    const { monotonicMs, holderMs } = clocks;
    const silentMs = this.#held === undefined ? SYNC_SILENT_MS : SILENT_MS;
    if (this.#session !== undefined && monotonicMs - this.#heardMs >= silentMs) {
      this.#session = undefined;
      outbox.note(
        `This replica has lost contact with ${this.#options.primary.node}, the primary of shard ${this.#options.shard}.`,
      );
    }
    // The data and its position stay until the full sync begins, since this replica can be promoted until then.
    const { wantsFullSync = false } = this.#options.store;
    if (wantsFullSync) this.#session = undefined;
    if (this.#session === undefined) {
      if (monotonicMs < Math.max(this.#attachAtMs, this.#pausedUntilMs)) return;
      const { shard, epoch, primary } = this.#options;
      this.#attachAtMs = monotonicMs + this.#retryMs;
      const [held, replicaMs] = [wantsFullSync ? undefined : this.#held, holderMs];
      outbox.send(primary.node, { kind: 'replication/attach', shard, epoch, held, replicaMs });
    } else if (monotonicMs >= this.#doneAtMs) {
      this.#confirm(clocks, outbox);
    }
  }

  /** This node is about to stop, and answers no reads: no write has to wait for it. To be called at each tick. */
  release(clocks: Clocks, outbox: Outbox<ReplicationMessage<W>>): void {
    if (clocks.monotonicMs >= this.#doneAtMs) this.#confirm(clocks, outbox, -1);
  }

  receive(
    from: NodeLife,
    message: ReplicationMessage<W>,
    clocks: Clocks,
    outbox: Outbox<ReplicationMessage<W>>,
  ): void {
    const { shard, epoch, primary } = this.#options;
    const { monotonicMs, holderMs } = clocks;
    if (message.kind !== 'replication/batch' || message.shard !== shard) return;
    if (message.epoch !== epoch || !isSameLife(from, primary) || monotonicMs < this.#pausedUntilMs) return;
    if (message.session !== this.#session && !this.#begin(message, holderMs)) return;
    if (message.number < this.#batches) return;
    if (this.isBehindGap(message)) {
      this.#session = undefined;
      return;
    }
    this.#heardMs = monotonicMs;
    this.#apply(message);
    if (message.clockMs >= 0 && this.#held !== undefined) {
      this.#clockMs = message.clockMs;
      if (message.heardMs >= 0) this.#currentMs = Math.max(message.heardMs, this.#currentMs);
      if (message.number > 0 && message.askedMs >= 0)
        this.#readsMs = Math.max(this.#readsMs, message.askedMs);
    }
    this.#confirm(clocks, outbox);
  }

  /**
   * Part of a message has arrived. A large one takes longer than SILENT_MS; a new attach would make the primary send it
   * again, and so on.
   */
  arriving(from: NodeLife, { monotonicMs }: Clocks): void {
    if (!isSameLife(from, this.#options.primary)) return;
    this.#heardMs = monotonicMs;
    this.#attachAtMs = Math.max(this.#attachAtMs, monotonicMs + this.#retryMs);
  }

  /**
   * A message could not be read, for example because it has an entry of a type that only a newer version knows. If it
   * came from the primary, the replica ends its session and falls silent, so the primary removes it from the in-sync
   * set. The primary would send the same data again, perhaps at the end of a full sync, so the replica pauses before it
   * attaches again. It does try again, since the entry may have been deleted by then.
   *
   * Returns the time until the next attempt, or undefined if the message came from another node.
   */
  refuse(from: NodeLife, { monotonicMs }: Clocks): number | undefined {
    if (!isSameLife(from, this.#options.primary)) return undefined;
    // Batches that were in flight belong to the same attempt.
    if (monotonicMs >= this.#pausedUntilMs) {
      this.#session = undefined;
      this.#pausedUntilMs = monotonicMs + this.#pauses.nextMs();
    }
    return this.#pausedUntilMs - monotonicMs;
  }

  /** Adapts the interval between two attaches to the round trip. */
  protected measure(askedMs: number, holderMs: number): void {
    this.#retryMs = Math.min(MAX_RETRY_MS, Math.max(RETRY_MS, 1.5 * (holderMs - askedMs)));
  }

  /** Whether an earlier batch is missing. */
  protected isBehindGap({ number, offset }: Batch<W>): boolean {
    return number !== this.#batches || offset !== this.#offset;
  }

  protected clearStore(): void {
    this.#options.store.clear();
  }

  /** Begins the session with its first batch. */
  #begin({ number, session, isFull, offset, askedMs }: Batch<W>, holderMs: number): boolean {
    if (number !== 0 || (this.#lastSession !== undefined && session <= this.#lastSession)) return false;
    this.measure(askedMs, holderMs);
    const { backlog, epoch } = this.#options;
    if (isFull) {
      this.clearStore();
      backlog.restart(offset);
      this.#held = undefined;
    } else {
      if (this.#held?.offset !== offset) {
        // A late answer to an attach from before the present session, which the primary has ended with it.
        this.#session = undefined;
        return false;
      }
      this.#held = { epoch, offset };
    }
    this.#session = session;
    this.#lastSession = session;
    this.#batches = 0;
    this.#offset = offset;
    return true;
  }

  #lastSession: number | undefined;

  #apply({ number, offset, writes, slice, isComplete }: Batch<W>): void {
    const { store, backlog, epoch } = this.#options;
    for (const write of writes) {
      store.apply(write);
      backlog.add(write);
    }
    for (const write of slice) store.apply(write);
    this.#offset = offset + writes.length;
    this.#batches = number + 1;
    if (isComplete) this.#held = { epoch, offset: this.#offset };
  }

  #confirm(
    { monotonicMs, holderMs }: Clocks,
    outbox: Outbox<ReplicationMessage<W>>,
    replicaMs = holderMs,
  ): void {
    const { shard, epoch, primary } = this.#options;
    this.#doneAtMs = monotonicMs + DONE_MS;
    outbox.send(primary.node, {
      kind: 'replication/done',
      shard,
      epoch,
      session: this.#session ?? 0,
      batches: this.#batches,
      offset: this.#offset,
      isComplete: this.#held !== undefined,
      clockMs: this.#clockMs,
      replicaMs,
    });
  }
}
