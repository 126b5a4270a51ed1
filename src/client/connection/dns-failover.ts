/**
 * Detects a failover behind a DNS name.
 *
 * When a managed service fails over, its host name starts to resolve to the new primary. The old primary may keep
 * running as a replica, with its connections still open. Rejected writes are the only sign of the failover that the
 * client sees:
 *
 * 1. When a replica rejects a command, that connection reconnects, which resolves the name again.
 * 2. If the connection reaches a primary, all other connections reconnect too. Otherwise, connections that only read
 * would never notice the failover.
 * 3. If the connection reaches a replica again, it stays there and serves reads. Further rejections are ignored for a
 *    period that doubles each time.
 *
 * Cluster connections do not use this mechanism, because it is normal for the replicas of a cluster to reject writes.
 */
import { Backoff, type RandomSource } from '../../base/index.js';
import type { ServerGreeting } from './connection-event.js';
import type { Endpoint } from './endpoint.js';

/** The first period during which rejections are ignored. The actual period is random, and at least half of this. */
const FIRST_STAY_MS = 250;
const MAX_STAY_MS = 4_000;
/**
 * The longest time for which rejections are ignored if the address has never led to a primary. Such an address may be
 * intended for reads.
 */
const MAX_STAY_FOR_READS_MS = 25_000;
/** The period is reset to FIRST_STAY_MS once no rejection has caused a reconnection for this long. */
const CALM_MS = 30_000;

const replicaReplies: ReadonlySet<string> = new Set(['MASTERDOWN', 'READONLY']);

export class PrimaryEndpoint implements Endpoint {
  #stay: Backoff;
  readonly #random: RandomSource;
  #hasLedToPrimary = false;
  readonly #connections = new Set<() => void>();
  #isSeekingPrimary = false;
  #moves = 0;
  #leftMs = Number.NEGATIVE_INFINITY;
  #staysUntilMs = Number.NEGATIVE_INFINITY;

  constructor(random: RandomSource) {
    this.#random = random;
    this.#stay = this.#newStay(MAX_STAY_FOR_READS_MS);
  }

  get moves(): number {
    return this.#moves;
  }

  add(renew: () => void): void {
    this.#connections.add(renew);
  }

  remove(renew: () => void): void {
    this.#connections.delete(renew);
  }

  /** Rejects a connection that was opened before the primary last moved, because it may lead to the old server. */
  accepts({ role }: ServerGreeting, moves: number): boolean {
    if (moves !== this.#moves) return false;
    if (role === 'replica') return true;
    if (this.#isSeekingPrimary) {
      this.#isSeekingPrimary = false;
      this.#moves++;
      for (const renew of [...this.#connections]) renew();
    }
    if (!this.#hasLedToPrimary) {
      this.#hasLedToPrimary = true;
      this.#stay = this.#newStay(MAX_STAY_MS);
    }
    return true;
  }

  isMoved(replyCode: string, nowMs: number): boolean {
    if (!replicaReplies.has(replyCode) || nowMs < this.#staysUntilMs) return false;
    if (nowMs - this.#leftMs >= CALM_MS) this.#stay.reset();
    this.#isSeekingPrimary = true;
    this.#leftMs = nowMs;
    this.#staysUntilMs = nowMs + this.#stay.nextMs();
    return true;
  }

  #newStay(maxMs: number): Backoff {
    return new Backoff({ firstMs: FIRST_STAY_MS, maxMs, jitter: 'equal' }, this.#random);
  }
}
