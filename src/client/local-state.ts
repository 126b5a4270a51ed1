/**
 * Holds everything in this process that can serve a read without asking the server. There are three such sources: the
 * near cache, the loads in flight, and recently loaded values that could not be stored. When a key changes, it must be
 * removed from all three.
 */
import type { ResolvedLoadOptions } from './call-options.js';
import type { HitAnswer } from './drivers/answer.js';
import { type Payload, UNTRACKED } from './drivers/engine.js';
import type { PendingTags } from './invalidate/pending-tags.pure.js';
import { isEscaped } from './key-names.js';
import type { Dispatcher } from './key-order-dispatcher.js';
import type { Caller } from './load/load-request.js';
import { SingleFlight } from './load/single-flight.pure.js';
import { UnstoredValues } from './load/unstored-values.pure.js';
import type { NearValue, NearValues } from './near/near-values.js';
import { isTagName } from './tag-names.js';

export class LocalState {
  /** The near cache, or undefined if it is turned off. */
  readonly near: NearValues | undefined;
  readonly flights = new SingleFlight<Caller>();
  /** Values that this process loaded but could not store, because the node for their keys was cut off. */
  readonly unstored = new UnstoredValues<Payload>();
  readonly #dispatcher: Dispatcher;
  readonly #pendingTags: PendingTags;

  constructor(near: NearValues | undefined, dispatcher: Dispatcher, pendingTags: PendingTags) {
    this.near = near;
    this.#dispatcher = dispatcher;
    this.#pendingTags = pendingTags;
  }

  /**
   * Forgets a key that has changed. If `name` is the name of a tag, all keys are forgotten, because any key may have
   * that tag.
   */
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

  /**
   * Drops all values, regardless of `isInvalid`. For the keys that match `isInvalid`, it also stops new callers from
   * joining the loads in flight.
   */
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

  /** Returns whether a value may enter the near cache after the server has accepted it as a fill. */
  mayFillEnterNear(name: string, { tags }: Payload): boolean {
    return this.#mayEnterNear(name) && !tags?.some((tag) => this.#pendingTags.has(tag));
  }

  /**
   * A value must not enter the near cache while this cache has an unfinished write or invalidation of its key, because
   * the value may already be stale. Keys with escaped names never enter the near cache, so that a lookup does not have
   * to escape the key.
   */
  #mayEnterNear(name: string): boolean {
    return !isEscaped(name) && !this.#dispatcher.isBypassed(name) && !this.#dispatcher.hasWrite(name);
  }
}
