/**
 * A lease that this process holds. It is renewed after each third of its time while the loader runs, and always given
 * back.
 */

import type { CacheContext } from '../cache-context.js';
import type { Payload } from '../drivers/engine.js';
import { ClientError } from '../errors.js';
import { keyOf } from '../key-names.js';
import { noteCacheError } from '../report-errors.js';
import type { Timer } from '../time.js';

const RENEWALS_PER_LEASE = 3;

export class LoadLease {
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
      const { batches, engine, order, writes } = this.#context;
      batches.sendAhead(this.#name);
      const send = (): Promise<boolean> => engine.fill(this.#name, this.#token, payload, deadlineMs);
      const isAccepted = await writes.add(order.run(this.#name, 'fill', send));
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
    const { backpressure, engine, writes, deadlineMs } = this.#context;
    const send = (): Promise<boolean> => engine.fail(this.#name, this.#token, error, errorMs, deadlineMs);
    try {
      return await writes.add(backpressure.run(send));
    } catch (cause) {
      noteCacheError(this.#context, 'fail', keyOf(this.#context, this.#name), cause);
      return false;
    }
  }

  /**
   * Deletes the key, unless it was changed since the lease was granted: the entry would then be a newer one. A value that
   * another process stores between the two commands is lost, which only costs a load.
   */
  async removeEntry(): Promise<void> {
    const { engine, order, writes, deadlineMs } = this.#context;
    const send = async (): Promise<void> => {
      if (await engine.renew(this.#name, this.#token, deadlineMs))
        await engine.remove(this.#name, deadlineMs);
    };
    try {
      await writes.add(order.run(this.#name, 'other', send));
    } catch (error) {
      noteCacheError(this.#context, 'remove', keyOf(this.#context, this.#name), error);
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
    const { backpressure, engine, deadlineMs } = this.#context;
    // Before the answer, because a test can advance fake timers by several leases without letting promises settle.
    if (!this.#ended) this.#renewLater(this.#context.leaseMs);
    try {
      // Void leases are renewed too: the node must know of a writer until it has ended.
      await backpressure.run(() => engine.renew(this.#name, this.#token, deadlineMs));
    } catch (error) {
      noteCacheError(this.#context, 'renew', keyOf(this.#context, this.#name), error);
    }
  }
}

export function noteNoLease(context: CacheContext, name: string): void {
  const key = keyOf(context, name);
  const message = `The server granted no load lease for '${key}', so its value is not stored. Check whether the server is out of memory; Redis needs a maxmemory-policy that evicts keys.`;
  noteCacheError(context, 'fill', key, new ClientError('NO_LEASE', message));
}
