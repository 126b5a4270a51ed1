/**
 * Detects a DNS-based failover, in which the host name stays the same but points to a new primary.
 *
 * When a managed service fails over, its host name starts to resolve to the new primary. The old primary may keep
 * running as a replica, with its connections still open. Reads notice that by themselves (routing/behind/). This file
 * handles the writes that such a server rejects:
 *
 * 1. When a replica rejects a command, the connection reconnects and so repeats the DNS lookup.
 * 2. If the connection reaches a primary, all other connections reconnect too. Without this step, connections that send
 *    only reads would never notice the failover. They also reconnect if the checks in routing/behind/ have moved a connection.
 * 3. If the connection reaches a replica again, it stays connected to that replica. Further
 *    rejections are ignored for a period that doubles each time.
 *
 * Cluster connections do not use this mechanism, because it is normal for the replicas of a cluster to reject writes.
 */
import { Backoff, type RandomSource } from '../../base/index.js';
import type { ServerGreeting } from './connection-event.js';
import type { Endpoint } from './endpoint.js';

/**
 * After a rejected command has caused a reconnection, further rejections are ignored for a while. The first such period
 * is a random time between half of this value and the full value.
 */
const FIRST_STAY_MS = 250;
const MAX_STAY_MS = 4_000;
/**
 * Replaces MAX_STAY_MS as long as the client has found only replicas at this address. The limit is higher because the
 * address may be a read-only endpoint.
 */
const MAX_STAY_FOR_READS_MS = 25_000;
/** After this much time without a reconnection due to a rejected command, the backoff is reset to FIRST_STAY_MS. */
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

  /**
   * Returns false if a failover has happened since the socket was opened, because the socket may be connected to the
   * old primary.
   */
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

  left(): void {
    this.#isSeekingPrimary = true;
  }

  #newStay(maxMs: number): Backoff {
    return new Backoff({ firstMs: FIRST_STAY_MS, maxMs, jitter: 'equal' }, this.#random);
  }
}
