/**
 * A single read of a key in a cluster. The read tries one node after another until it gets a usable answer.
 *
 *   what happens                                     what the read does
 *   a hit that is certainly current                  passes it to the caller, and so any answer under a write lease
 *   a replica has a hit that may be behind           passes it on only if `reads` allows replicas
 *   a replica has no fresh value                     asks the primary for the load lease, and falls back to this answer
 *   a replica has no current value of a hot key      the same
 *   a replica has a counter, or a value of SET       the same
 *   the primary answers without a write lease        asks again until it has one, or has a successor
 *   MOVED or ASK                                     asks the node that the reply names
 *   the nodes disagree about who owns the slot       asks the primary again after a pause
 *   no answer, or CLUSTERDOWN                        asks the next copy; in a Redis Cluster, the primary after a pause
 *   the same, and the primary has been replaced      asks the new primary
 *
 * It is safe to retry a read. If an abandoned attempt is granted a load lease later, the driver releases that lease.
 * Each node gets half of the remaining time, unless it is the last one to try. A hanging primary therefore uses up half
 * of each read's deadline until its circuit breaker opens. If no primary replies, the caller loads the value without a
 * load lease and does not store it.
 *
 * A primary without a write lease may have a successor, and a replica without a read lease may have missed a delete. If a read
 * ends with the answer of such a node, it fails with `ServerBehind`, unless that answer only says who should load the key.
 */
import { type Answer, toLoad, withStaleMs } from '../../drivers/answer.js';
import {
  type Engine,
  handleRead,
  isLook,
  isNested,
  type ReadHandler,
  type ReadMode,
} from '../../drivers/engine.js';
import { pauseBeforeRetry } from '../../drivers/nuthatch/retry-refused.js';
import { ServerBehind } from '../../drivers/server-behind.js';
import { ClientError, ReplyFailure } from '../../errors/errors.js';
import { leftMs, type TimeSource } from '../../time/time-source.js';
import type { ClusterRoutes } from './cluster-routes.pure.js';
import { isMoved } from './parse-redirection.js';

export const MAX_REDIRECTIONS = 3;
/**
 * The shortest deadline for the node to which a call is redirected. A busy process may handle the redirection only after the
 * deadline of the call, which must not make it bypass a healthy cluster.
 */
export const MIN_REDIRECTED_MS = 100;
const RELEASE_DEADLINE_MS = 1_000;
const NO_RETRY = Object.freeze({ mayTryNext: false, redirectedTo: undefined });

/** The services that the cluster router provides to a read. */
export interface ReadContext {
  readonly time: TimeSource;
  readonly routes: ClusterRoutes;
  /** True if the application has chosen to read from replicas. */
  readonly readsReplicas: boolean;
  /** True if a replica can tell that it has all acknowledged invalidations. */
  readonly hasReadLeases: boolean;
  nodeOf(number: number): Engine;
  /**
   * Called when the topology lists a node as a primary, but the node replies without a write lease. `role` is the role
   * in which the node replied.
   */
  onWriteLeaseMissing(node: number, role: 'primary' | 'replica'): void;
  onWriteLeaseHeld(node: number): void;
  /**
   * Returns true if a primary lost its write lease only a moment ago. In that case, a read waits for a primary
   * with a write lease, instead of giving up at once.
   */
  hasJustLostWriteLease(node: number): boolean;
  /**
   * Called when a read fails on a node. Returns whether it is worth trying another node. If the error is a redirection,
   * the result also contains the target node.
   */
  onError(
    node: number,
    error: ClientError,
    slot: number,
  ): { readonly mayTryNext: boolean; readonly redirectedTo: number | undefined };
  /** Called when the caller gets a hit from a replica, other than one for a hot key. */
  onUnleasedHit(staleMs: number): void;
  /** Returns true if the primary should be available again soon, and no other copy can serve the read until then. */
  shouldRetryPrimary(error: unknown): boolean;
}

export interface ReadPlan<R> {
  /** The nodes to ask, one after another. */
  readonly order: readonly number[];
  readonly handler: ReadHandler<R>;
  /**
   * True if the key is hot. For a hot key, a replica either returns the current value or replies that it does not have
   * that value.
   */
  readonly isHotKey: boolean;
}

export class ClusterRead<R> implements ReadHandler<R> {
  readonly #context: ReadContext;
  readonly #key: string;
  readonly #slot: number;
  readonly #mode: ReadMode;
  readonly #handler: ReadHandler<R>;
  readonly #order: readonly number[];
  readonly #isHotKey: boolean;
  readonly #endMs: number;
  /** The position in `#order`. */
  #index = 0;
  #redirections = 0;
  /** The node that the read is currently waiting for. */
  #node = 0;
  /** The last node that was the primary when the read asked it. The slot may have another primary by now. */
  #askedPrimary: number | undefined;
  /** True if `#node` is being asked for a value that is certainly current, because it is listed as a replica. */
  #asksForCopy = false;
  /** The answer to use if no primary replies. */
  #fallback: Answer | undefined;
  /** A node that is listed as the primary, but has replied as a replica. */
  #formerPrimary: number | undefined;
  #isWaitingForWriteLease = false;

  constructor(
    context: ReadContext,
    key: string,
    slot: number,
    mode: ReadMode,
    deadlineMs: number,
    { order, handler, isHotKey }: ReadPlan<R>,
  ) {
    this.#context = context;
    this.#key = key;
    this.#slot = slot;
    this.#mode = mode;
    this.#handler = handler;
    this.#order = order;
    this.#isHotKey = isHotKey;
    this.#endMs = context.time.now() + deadlineMs;
  }

  start(deadlineMs: number): Promise<R> {
    return this.#ask(this.#order[0], deadlineMs);
  }

  get isUncounted(): boolean | undefined {
    return this.#handler.isUncounted;
  }

  onAnswer(answer: Answer): R | Promise<R> {
    const { status, staleMs, leaseMs } = answer;
    if (this.#asksForCopy) return this.#onCopy(answer);
    if (staleMs === undefined) {
      this.#context.onWriteLeaseHeld(this.#node);
      return this.#handler.onAnswer(withWrappedToken(answer, this.#node));
    }
    const isListedAsPrimary = this.#node === this.#primary();
    const isFromReplica = status === 'miss' || (status === 'stale' && leaseMs === 0);
    if (isListedAsPrimary)
      this.#context.onWriteLeaseMissing(this.#node, isFromReplica ? 'replica' : 'primary');
    // A primary grants load leases and tracks their holders even while it is partitioned from the other nodes.
    if (status === 'load' || status === 'wait')
      return this.#handler.onAnswer(withWrappedToken(answer, this.#node));
    if (!isFromReplica) return this.#onDoubtful(answer, isListedAsPrimary);
    if (!isListedAsPrimary) return this.#askPrimary(answer);
    // A primary answers a read that asks for no load lease in the same way as a replica does.
    if (isLook(this.#mode)) return this.#onDoubtful(answer, true);
    this.#formerPrimary = this.#node;
    return this.#waitForWriteLease(answer);
  }

  #onCopy(answer: Answer): R | Promise<R> {
    if (answer.staleMs !== undefined) return this.#askPrimary(answer);
    // Only a node that has been promoted is sure that it has no fresh value. It can also grant the load lease.
    if (answer.status !== 'hit') return this.#ask(this.#node, leftMs(this.#endMs, this.#context.time), false);
    if (this.#isHotKey) return this.#handler.onAnswer(answer);
    // A plain write waits for the replicas only if it changes a value with a load time.
    if (answer.loadMs === 0) return this.#askPrimary(answer);
    // The replica has every acknowledged invalidation, but it will not report the next one to a near cache.
    this.#context.onUnleasedHit(0);
    return this.#handler.onAnswer(withStaleMs(answer, 0));
  }

  /** Handles a value or an error from a node without a write lease. */
  #onDoubtful(answer: Answer, isListedAsPrimary: boolean): R | Promise<R> {
    if (answer.token !== undefined)
      this.#context
        .nodeOf(this.#node)
        .fail(this.#key, answer.token, '', 0, RELEASE_DEADLINE_MS)
        .catch(() => {
          // The load lease expires by itself.
        });
    // A hand-over is also in progress if the node was the primary when it was asked, or if a redirection has named it.
    const isPausing = isListedAsPrimary
      ? this.#context.hasJustLostWriteLease(this.#node)
      : this.#node === this.#askedPrimary || this.#redirections > 0;
    return isPausing ? this.#waitForWriteLease(answer) : this.#endWith(answer);
  }

  onError(error: unknown): R | Promise<R> {
    const { mayTryNext, redirectedTo } =
      error instanceof ClientError ? this.#context.onError(this.#node, error, this.#slot) : NO_RETRY;
    const remainingMs = this.#endMs - this.#context.time.now();
    if (redirectedTo !== undefined && this.#redirections++ < MAX_REDIRECTIONS)
      return this.#ask(redirectedTo, Math.max(remainingMs, MIN_REDIRECTED_MS));
    if (this.#isWaitingForWriteLease && mayTryNext) return this.#retryPrimary(error);
    // The slot is changing its owner. The replicas of the previous owner know even less about that.
    if (isMoved(error) || (this.#redirections > 0 && isClusterDown(error))) return this.#retryPrimary(error);
    const next = mayTryNext ? this.#nextNode() : undefined;
    if (next !== undefined && remainingMs > 0) return this.#ask(next, remainingMs);
    const mayRetry = this.#fallback === undefined && this.#context.shouldRetryPrimary(error);
    return mayRetry ? this.#retryPrimary(error) : this.#giveUp(error);
  }

  #primary(): number | undefined {
    return this.#context.routes.primaryOf(this.#slot);
  }

  /** Returns the current primary, unless the read has already asked it. */
  #unaskedPrimary(): number | undefined {
    const primary = this.#primary();
    return primary === this.#askedPrimary ? undefined : primary;
  }

  #ask(node: number, remainingMs: number, mayBeReplica = true): Promise<R> {
    const isPrimary = node === this.#primary();
    this.#node = node;
    if (isPrimary) this.#askedPrimary = node;
    // A redirection always names a primary, even if the topology does not say so yet.
    const isReplica = mayBeReplica && !isPrimary && this.#redirections === 0;
    // A replica does not list the tags of a value, which a loader needs.
    this.#asksForCopy =
      isReplica && this.#context.hasReadLeases && !this.#context.readsReplicas && !isNested(this.#mode);
    const isLast = this.#index + 1 >= this.#order.length;
    const deadlineMs = isLast ? remainingMs : Math.max(1, remainingMs / 2);
    const mode = this.#asksForCopy ? 'copy' : this.#mode;
    return this.#context.nodeOf(node).read(this.#key, mode, Math.ceil(deadlineMs), this);
  }

  #askPrimary(fallback: Answer): R | Promise<R> {
    this.#fallback = fallback;
    const primary = this.#unaskedPrimary();
    const remainingMs = this.#endMs - this.#context.time.now();
    if (primary === undefined || remainingMs <= 0) return this.#endWith(fallback);
    // The other replicas have nothing newer, so they are skipped.
    this.#index = this.#order.length;
    return this.#ask(primary, remainingMs);
  }

  /**
   * Waits until the slot has a primary with a write lease again. After a failover, that is another node. After a move,
   * it may be the same one. No node grants useful load leases until then, so without this wait every reader would run
   * its loader. `fallback` is used only if the wait takes too long.
   */
  #waitForWriteLease(fallback: Answer): Promise<R> {
    this.#fallback = fallback;
    this.#isWaitingForWriteLease = true;
    return this.#retryPrimary(undefined);
  }

  async #retryPrimary(error: unknown): Promise<R> {
    const { time } = this.#context;
    while (await pauseBeforeRetry(time, this.#endMs)) {
      const primary = this.#primary();
      if (primary === undefined || primary === this.#formerPrimary) continue;
      this.#index = this.#order.length;
      // The topology may still be out of date, so this attempt may follow one redirection.
      this.#redirections = Math.min(this.#redirections, MAX_REDIRECTIONS - 1);
      return this.#ask(primary, leftMs(this.#endMs, time));
    }
    return this.#giveUp(error);
  }

  #giveUp(error: unknown): R | Promise<R> {
    if (this.#fallback === undefined) return this.#handler.onError(error);
    return this.#endWith(this.#fallback);
  }

  /** Returns the node to ask after a failure. `#order` may be out of date, so it may lack the current primary. */
  #nextNode(): number | undefined {
    const primary = this.#unaskedPrimary();
    const isSuccessor = primary !== undefined && this.#askedPrimary !== undefined;
    if (isSuccessor) return primary;
    while (++this.#index < this.#order.length) {
      const node = this.#order[this.#index];
      if (node !== this.#askedPrimary && this.#context.routes.node(node) !== undefined) return node;
    }
    return primary;
  }

  /** Ends the read with the answer of a node that may be behind, because no better one is available. */
  #endWith(answer: Answer): R | Promise<R> {
    const context = this.#context;
    const isChosen =
      context.readsReplicas && answer.node !== this.#askedPrimary && answer.status !== 'failed';
    if (!isChosen) {
      const message = `The shard of slot ${this.#slot} has no reachable primary with a write lease, and the node that has answered may lack recent writes. Reads bypass the cache until the shard has recovered.`;
      return handleRead(Promise.reject(new ServerBehind(answer, message)), this.#handler);
    }
    if (answer.status !== 'hit')
      return this.#handler.onAnswer(isLook(this.#mode) ? answer : toLoad(answer, undefined));
    context.onUnleasedHit(answer.staleMs ?? 0);
    return this.#handler.onAnswer(answer);
  }
}

/** Adds the number of the granting node to a load lease token, because the load lease must be ended on that node. */
export function wrapToken(granter: number, driverToken: string): string {
  return `${granter}:${driverToken}`;
}

export function unwrapToken(token: string): { readonly granter: number; readonly driverToken: string } {
  const colon = token.indexOf(':');
  return { granter: Number(token.slice(0, colon)), driverToken: token.slice(colon + 1) };
}

function isClusterDown(error: unknown): boolean {
  return error instanceof ReplyFailure && error.replyCode === 'CLUSTERDOWN';
}

function withWrappedToken(answer: Answer, granter: number): Answer {
  return answer.token === undefined
    ? answer
    : toLoad(answer, wrapToken(granter, answer.token), answer.leaseMs);
}
