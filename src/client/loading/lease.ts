/**
 * A lease that this process holds. It is renewed after each third of its time while the loader runs, and always given
 * back.
 */
import { type CacheContext, noteCacheError } from '../cache-context.js';
import type { Payload } from '../engine/engine.js';
import { keyOf } from '../key-names.js';
import type { Timer } from '../time.js';

const RENEWALS_PER_LEASE = 3;

export class Lease {
  readonly #context: CacheContext;
  readonly #name: string;
  readonly #token: string;
  #timer: Timer | undefined;
  #ended = false;

  /** `leaseMs`: how long the lease lasts without a renewal, at first. */
  constructor(context: CacheContext, name: string, token: string, leaseMs = context.leaseMs) {
    this.#context = context;
    this.#name = name;
    this.#token = token;
    this.#renewLater(leaseMs);
  }

  /** Stores what was loaded, which ends the lease. False: refused, or unknown. */
  async fill(payload: Payload, deadlineMs = this.#context.deadlineMs): Promise<boolean> {
    this.#end();
    try {
      const { engine, writes } = this.#context;
      const isAccepted = await writes.add(engine.fill(this.#name, this.#token, payload, deadlineMs));
      if (isAccepted) this.#context.counts.fills++;
      else this.#context.counts.refusedFills++;
      return isAccepted;
    } catch (error) {
      noteCacheError(this.#context, 'fill', keyOf(this.#context, this.#name), error);
      // If it was not executed, others would wait for the lease to expire.
      void this.giveBack();
      return false;
    }
  }

  /**
   * Ends the lease without a value. Reads within `errorMs` get the `error`. Resolves to whether the lease was valid.
   */
  async giveBack(error = '', errorMs = 0): Promise<boolean> {
    this.#end();
    const { engine, writes, deadlineMs } = this.#context;
    try {
      return await writes.add(engine.fail(this.#name, this.#token, error, errorMs, deadlineMs));
    } catch (cause) {
      noteCacheError(this.#context, 'fail', keyOf(this.#context, this.#name), cause);
      return false;
    }
  }

  #end(): void {
    this.#ended = true;
    this.#context.leases.delete(this);
    this.#timer?.cancel();
  }

  #renewLater(leaseMs: number): void {
    const { time } = this.#context;
    this.#timer = time.later(() => void this.#renew(), leaseMs / RENEWALS_PER_LEASE, false);
  }

  async #renew(): Promise<void> {
    const { engine, deadlineMs } = this.#context;
    // Before the answer, because a test can advance fake timers by several leases without letting promises settle.
    if (!this.#ended) this.#renewLater(this.#context.leaseMs);
    try {
      // Void leases are renewed too: the node must know of a writer until it has ended.
      await engine.renew(this.#name, this.#token, deadlineMs);
    } catch (error) {
      noteCacheError(this.#context, 'renew', keyOf(this.#context, this.#name), error);
    }
  }
}
