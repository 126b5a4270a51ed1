/**
 * A read of one key in a cluster.
 *
 *   a hit, or any answer of a primary            answered
 *   a replica has no fresh value                 asks the primary for the lease; if it is silent, uses this answer
 *   a replica has no current value of a hot key  the same
 *   the primary answers without a write lease    wait for its successor
 *   MOVED, ASK                                   ask the node that it names
 *   no answer, CLUSTERDOWN                       ask the next copy; in a Redis Cluster, the primary again after a pause
 *
 * Reads may be repeated: leases that are granted too late are given back. While there are other copies, one gets half
 * of the remaining time, so a primary that hangs costs half a deadline until its circuit opens. If no primary answers,
 * the caller loads without a lease, and stores nothing.
 */
import { isOverloaded } from '../../batch/backpressure.js';
import { withoutLease, withToken } from '../../drivers/answer.js';
import type { Answer, Engine, ReadHandler, ReadMode } from '../../drivers/engine.js';
import { leftMs } from '../../drivers/left-ms.js';
import { isRefusedForNow, PAUSE_MS } from '../../drivers/nuthatch/retry-refused.js';
import { ClientError } from '../../errors.js';
import { pause, type TimeSource } from '../../time.js';

export const MAX_HOPS = 3;

export interface ReadContext {
  readonly time: TimeSource;
  engineOf(node: number): Engine;
  knows(node: number): boolean;
  /**
   * The node that the topology has as primary answered without a write lease; `isReplica`: because it is a replica.
   * Returns whether it lost its lease a moment ago. Then its hits wait for the successor, which may have accepted
   * deletes since.
   */
  demoted(node: number, isReplica: boolean): boolean;
  leased(node: number): void;
  primaryOf(slot: number): number | undefined;
  /** `mayTryNext`: another node may answer. `next`: the node that the error names. */
  failed(
    node: number,
    error: ClientError,
    slot: number,
  ): { readonly mayTryNext: boolean; readonly next: number | undefined };
  /** Whether the shard will soon answer, and no other copy will until then. */
  isRetried(error: unknown): boolean;
  unleasedHit(staleMs: number): void;
}

export interface ReadPlan<R> {
  /** The nodes to ask, one after the other. */
  readonly order: readonly number[];
  readonly reading: ReadHandler<R>;
  /** The key is hot: replicas have its current value, or say that they do not. */
  readonly isShared: boolean;
}

export class ClusterRead<R> implements ReadHandler<R> {
  readonly #context: ReadContext;
  readonly #key: string;
  readonly #slot: number;
  readonly #mode: ReadMode;
  readonly #reading: ReadHandler<R>;
  readonly #order: readonly number[];
  readonly #isShared: boolean;
  readonly #endMs: number;
  #at = 0;
  #hops = 0;
  #asked = 0;
  #isPrimaryAsked = false;
  #isCopyAsked = false;
  /** The answer to give if no primary answers. */
  #fallback: Answer | undefined;
  #formerPrimary: number | undefined;

  constructor(
    context: ReadContext,
    key: string,
    slot: number,
    mode: ReadMode,
    deadlineMs: number,
    { order, reading, isShared }: ReadPlan<R>,
  ) {
    this.#context = context;
    this.#key = key;
    this.#slot = slot;
    this.#mode = mode;
    this.#reading = reading;
    this.#order = order;
    this.#isShared = isShared;
    this.#endMs = context.time.now() + deadlineMs;
  }

  begin(deadlineMs: number): Promise<R> {
    return this.#ask(this.#order[0], deadlineMs);
  }

  onAnswer(answer: Answer): R | Promise<R> {
    const { status, staleMs, leaseMs } = answer;
    if (this.#isCopyAsked) {
      const isCurrent = status === 'hit' && staleMs === undefined;
      return isCurrent ? this.#reading.onAnswer(answer) : this.#askPrimary(answer);
    }
    if (staleMs === undefined) {
      this.#context.leased(this.#asked);
      return this.#reading.onAnswer(grantedBy(this.#asked, answer));
    }
    const isKnownPrimary = this.#asked === this.#context.primaryOf(this.#slot);
    const isFromReplica = status === 'miss' || (status === 'stale' && leaseMs === 0);
    const isRecent = isKnownPrimary && this.#context.demoted(this.#asked, isFromReplica);
    if (status === 'hit') {
      if (!isRecent) return this.#reading.onAnswer(this.#withoutPrimary(answer));
      this.#fallback = answer;
      this.#formerPrimary = this.#asked;
      return this.#askSuccessor();
    }
    // A primary, even if cut off: it has granted a lease, or knows who holds it.
    if (!isFromReplica) return this.#reading.onAnswer(grantedBy(this.#asked, answer));
    if (isKnownPrimary && this.#mode !== 'look') {
      this.#fallback = answer;
      this.#formerPrimary = this.#asked;
      return this.#askSuccessor();
    }
    return this.#askPrimary(answer);
  }

  /** `answer`: the fallback. */
  #askPrimary(answer: Answer): R | Promise<R> {
    this.#fallback = answer;
    const primary = this.#isPrimaryAsked ? undefined : this.#context.primaryOf(this.#slot);
    const leftMs = this.#endMs - this.#context.time.now();
    if (primary === undefined || leftMs <= 0) return this.#reading.onAnswer(this.#withoutPrimary(answer));
    // Other replicas have nothing newer.
    this.#at = this.#order.length;
    return this.#ask(primary, leftMs);
  }

  onError(error: unknown): R | Promise<R> {
    // The node is well, so the caller waits for room instead of asking a replica.
    if (isOverloaded(error)) return this.#reading.onError(error);
    if (this.#formerPrimary !== undefined && isRefusedForNow(error)) return this.#askSuccessor();
    // Replicas of the first release refuse mode 'copy'.
    const other = this.#isCopyAsked ? this.#context.primaryOf(this.#slot) : undefined;
    const next = this.#after(error) ?? other;
    const leftMs = next === undefined ? 0 : this.#endMs - this.#context.time.now();
    if (next !== undefined && leftMs > 0) return this.#ask(next, leftMs);
    if (this.#fallback !== undefined) return this.#reading.onAnswer(this.#withoutPrimary(this.#fallback));
    return this.#context.isRetried(error) ? this.#askLater(error) : this.#reading.onError(error);
  }

  #ask(node: number, leftMs: number): Promise<R> {
    this.#asked = node;
    this.#isPrimaryAsked ||= node === this.#context.primaryOf(this.#slot);
    const isLast = this.#at + 1 >= this.#order.length;
    const deadlineMs = isLast ? leftMs : Math.max(1, leftMs / 2);
    this.#isCopyAsked = this.#isShared && node !== this.#context.primaryOf(this.#slot);
    const mode = this.#isCopyAsked ? 'copy' : this.#mode;
    return this.#context.engineOf(node).read(this.#key, mode, Math.ceil(deadlineMs), this);
  }

  /** Waits for the new primary. Until that may write, no node grants leases, and all readers would load. */
  async #askSuccessor(): Promise<R> {
    const { time } = this.#context;
    while (time.now() + PAUSE_MS < this.#endMs) {
      await pause(time, PAUSE_MS);
      const primary = this.#context.primaryOf(this.#slot);
      if (primary === undefined || primary === this.#formerPrimary) continue;
      this.#at = this.#order.length;
      return this.#ask(primary, leftMs(this.#endMs, time));
    }
    return this.#reading.onAnswer(this.#withoutPrimary(this.#fallback as Answer));
  }

  async #askLater(error: unknown): Promise<R> {
    const { time } = this.#context;
    if (time.now() + PAUSE_MS >= this.#endMs) return this.#reading.onError(error);
    await pause(time, PAUSE_MS);
    return this.#ask(this.#context.primaryOf(this.#slot) ?? this.#asked, leftMs(this.#endMs, time));
  }

  #after(error: unknown): number | undefined {
    if (!(error instanceof ClientError)) return undefined;
    const { mayTryNext, next } = this.#context.failed(this.#asked, error, this.#slot);
    if (!mayTryNext) return undefined;
    if (next !== undefined && this.#hops++ < MAX_HOPS) return next;
    while (++this.#at < this.#order.length) {
      const node = this.#order[this.#at];
      const isAsked = this.#isPrimaryAsked && node === this.#context.primaryOf(this.#slot);
      if (!isAsked && this.#context.knows(node)) return node;
    }
    return undefined;
  }

  #withoutPrimary(answer: Answer): Answer {
    if (answer.status === 'hit') {
      this.#context.unleasedHit(answer.staleMs ?? 0);
      return answer;
    }
    return this.#mode === 'look' ? answer : withoutLease(answer);
  }
}

/** The node that granted a token of the cluster engine, and the node's own token. */
export function readToken(token: string): { readonly granter: number; readonly own: string } {
  const colon = token.indexOf(':');
  return { granter: Number(token.slice(0, colon)), own: token.slice(colon + 1) };
}

/** The lease can only end at the node that granted it. */
function grantedBy(granter: number, answer: Answer): Answer {
  return answer.token === undefined ? answer : withToken(answer, `${granter}:${answer.token}`);
}
