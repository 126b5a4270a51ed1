/**
 * Everything in this process that can answer a read without asking the server: the near cache, the loads in flight that
 * a caller can join, and recently loaded values that could not be stored. When a key changes, all three must forget it.
 */
import type { ResolvedLoadOptions } from './call-options.js';
import type { Dispatcher } from './dispatcher.js';
import type { HitAnswer } from './drivers/answer.js';
import { type Payload, UNTRACKED } from './drivers/engine.js';
import type { PendingTags } from './invalidate/pending-tags.pure.js';
import { isEscaped } from './key-names.js';
import type { Caller } from './load/load-request.js';
import { SingleFlight } from './load/single-flight.pure.js';
import { UnstoredValues } from './load/unstored-values.pure.js';
import type { NearValue, NearValues } from './near/near-values.js';
import { isTagName } from './tag-names.js';

export class LocalState {
  /** The near cache, or undefined if it is turned off. */
  readonly near: NearValues | undefined;
  readonly flights = new SingleFlight<Caller>();
  /** The values that this process has loaded while their node could not store anything. */
  readonly unstored = new UnstoredValues<Payload>();
  readonly #dispatcher: Dispatcher;
  readonly #pendingTags: PendingTags;

  constructor(near: NearValues | undefined, dispatcher: Dispatcher, pendingTags: PendingTags) {
    this.near = near;
    this.#dispatcher = dispatcher;
    this.#pendingTags = pendingTags;
  }

  /** Forgets a key that has changed. For the name of a tag it forgets everything, because any key may have the tag. */
  forget(name: string): void {
    if (isTagName(name)) {
      this.forgetAll();
      return;
    }
    this.near?.invalidate(name);
    this.unstored.invalidate(name);
    this.flights.invalidate(name);
  }

  forgetAll(): void {
    this.forgetWhere(() => true);
  }

  /** Drops all values, whatever their keys, and stops new callers from joining the loads of the matching keys. */
  forgetWhere(isInvalid: (name: string) => boolean): void {
    this.near?.invalidateAll();
    this.unstored.invalidateAll();
    this.flights.invalidateWhere(isInvalid);
  }

  /** Puts the value of a hit into the near cache, if it belongs there. `sentMs` is the result of `near.askedAt`. */
  offerHit(
    name: string,
    value: NearValue,
    hit: HitAnswer,
    sentMs: number,
    options: ResolvedLoadOptions,
  ): void {
    const { near } = this;
    // An answer with `staleMs` comes from a node without a write lease, which may not report later changes.
    if (near === undefined || hit.staleMs !== undefined || !near.wants(name, hit.valueBytes)) return;
    const { ms: freshMs, loadMs, node, ticket } = hit;
    if (ticket === UNTRACKED || !this.#mayEnterNear(name)) return;
    near.enterRead(name, value, { node, sentMs, freshMs, loadMs, refreshes: options.earlyRefresh }, ticket);
  }

  /** Returns whether a value that the server has just accepted as a fill may enter the near cache. */
  mayFillEnterNear(name: string, { tags }: Payload): boolean {
    return this.#mayEnterNear(name) && !tags?.some((tag) => this.#pendingTags.has(tag));
  }

  /**
   * A value must not enter the near cache while this cache has an unfinished write or invalidation of its key, because
   * it may be stale already. Escaped names never enter, so that a near-cache lookup does not have to escape the key.
   */
  #mayEnterNear(name: string): boolean {
    return !isEscaped(name) && !this.#dispatcher.isBypassed(name) && !this.#dispatcher.hasWrite(name);
  }
}
