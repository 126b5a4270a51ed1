/**
 * Loading under a lease: the loader runs in its group, and its result decides how the lease ends.
 *
 *   a value, or ctx.notFound()              fill; if accepted, near too
 *   undefined, or not to be stored (ttl)    given back; a stored entry is deleted
 *   an error                                given back with the error, which may be shared: shared-errors.ts
 *   turned away by its group (LoadShed)     given back: another process may have room
 *   a value that cannot be encoded          given back
 */

import { assert } from '../../base/index.js';
import { type CacheContext, mayEnterNear } from '../cache-context.js';
import type { Answer, Payload } from '../drivers/engine.js';
import { LoadShed } from '../errors.js';
import { keyOf } from '../key-names.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { SharedValue } from '../near/near-values.js';
import { noteCacheError } from '../report-errors.js';
import { encodeLoaded, readAnswer, type Stored, storedAs } from '../values/stored-value.js';
import type { Caller } from './caller.js';
import { jitteredTtl } from './early-refresh.pure.js';
import { LoadBatch } from './load-batch.js';
import { LoadLease, noteNoLease } from './load-lease.js';
import { isToBeStored, type Loaded, runLoader } from './run-loader.js';
import { isToBeShared, messageOf } from './shared-errors.js';
import type { Load } from './single-flight.pure.js';

/** What a kept value takes besides its data. */
const KEPT_OVERHEAD_BYTES = 128;

export type LoadTarget = Pick<Load<Caller>, 'key' | 'request'>;

export interface Filling {
  /** The value as a hit would read it; undefined if the loader found nothing. */
  readonly stored: Stored | undefined;
  /** Whether the node stored it. It does not if the key was changed during the load. */
  readonly accepted: Promise<boolean>;
}

export class LeasedLoader {
  readonly #context: CacheContext;

  constructor(context: CacheContext) {
    this.#context = context;
  }

  /** The lease that an answer grants. Without one, what is loaded is not stored. */
  leaseOf(name: string, answer: Answer, leaseMs?: number): LoadLease | undefined {
    if (answer.token === undefined) {
      // Answers of replicas have no lease either. The failure of their primary is reported by the event `reachable`.
      if (answer.staleMs === undefined) noteNoLease(this.#context, name);
      return undefined;
    }
    const lease = new LoadLease(this.#context, name, answer.token, leaseMs);
    this.#context.leases.add(lease);
    return lease;
  }

  /** Calls `starting` and the loader when its group has room. `answer`: what the node has answered, if it has. */
  async run(
    { key: name, request }: LoadTarget,
    stale: Stored | undefined,
    answer: Answer | undefined,
    {
      isAwaited = true,
      starting,
    }: { readonly isAwaited?: boolean; readonly starting?: (permit: LoadPermit) => void } = {},
  ): Promise<Loaded> {
    const { groups, loaders, nestedReads, counts, time, kept, events } = this.#context;
    const group = groups.get(request.options.group);
    assert(group !== undefined, 'the group of a load is one of the cache');
    // Decoded first: if that throws, no permit is taken.
    const old = stale?.forReader();
    const key = keyOf(this.#context, name);
    const { loader } = request;
    const isNested = request.within !== undefined;
    const { permit: entered, load } =
      loader instanceof LoadBatch
        ? loader.callFor(key, group, isNested, isAwaited)
        : { permit: group.enter(key, isNested), load: loader };
    const permit = await entered;
    starting?.(permit);
    counts.loads++;
    const since = answer?.staleMs === undefined ? undefined : kept.begin(time.now());
    loaders.set(name, permit);
    permit.addKey(name, nestedReads);
    const loaded = await runLoader(key, request, load, permit, old, time, isAwaited).finally(() => {
      if (loaders.get(name) === permit) loaders.delete(name);
    });
    if (loaded.problem !== undefined) noteCacheError(this.#context, 'fill', key, loaded.problem);
    if (events.isListened('load')) events.emit('load', { key, loadMs: loaded.loadMs });
    return { ...loaded, since };
  }

  /**
   * Stores the result, or deletes the old entry if the result must not be stored. `isThere`: the node has an old entry.
   * Throws a ClientError VALUE after giving the lease back.
   */
  fill(load: LoadTarget, lease: LoadLease, loaded: Loaded, isThere: boolean): Filling {
    const { near, random } = this.#context;
    const { key: name, request } = load;
    try {
      if (!isToBeStored(loaded)) {
        const stored = this.encodeUnstored(load, loaded);
        return { stored, accepted: this.#storeNothing(name, lease, isThere) };
      }
      const freshMs = jitteredTtl(loaded.ttlMs, request.options.jitter, random);
      const key = keyOf(this.#context, name);
      const { stored, payload } = encodeLoaded(this.#context, key, loaded, freshMs, request.options);
      this.#keep(name, loaded, payload);
      const shared = near?.shareFill(stored);
      return { stored, accepted: this.#fill(load, lease, shared, payload) };
    } catch (error) {
      void lease.giveBack();
      throw error;
    }
  }

  /** A result that is not stored, as a hit would read it. It is kept for a moment if the node is cut off. */
  encodeUnstored({ key: name, request }: LoadTarget, loaded: Loaded): Stored | undefined {
    if (loaded.value === undefined && !loaded.isAbsent) return undefined;
    const key = keyOf(this.#context, name);
    const { stored, payload } = encodeLoaded(this.#context, key, loaded, loaded.ttlMs, request.options);
    this.#keep(name, loaded, payload);
    return stored;
  }

  /** A value that this process has just loaded for a node that cannot store it. Gives the answer's lease back. */
  keptValue(name: string, answer: Answer): Stored | undefined {
    const { kept, time } = this.#context;
    const { staleMs } = answer;
    const payload = staleMs === undefined ? undefined : kept.get(name, staleMs, time.now());
    if (payload === undefined) return undefined;
    void this.leaseOf(name, answer)?.giveBack();
    return storedAs(this.#context, payload);
  }

  #keep(name: string, { since, ttlMs }: Loaded, payload: Payload): void {
    if (since === undefined || ttlMs === 0) return;
    const { kept, time } = this.#context;
    kept.keep(name, payload, KEPT_OVERHEAD_BYTES + 2 * payload.data.length, since, time.now());
  }

  async #fill(
    { key: name, request }: LoadTarget,
    lease: LoadLease,
    shared: SharedValue | undefined,
    payload: Payload,
  ): Promise<boolean> {
    const { near, engine, events, time, pendingTags } = this.#context;
    const ticket = near?.drawTicket() ?? 0;
    const sentMs = time.now();
    const isAccepted = await lease.fill(payload);
    if (!isAccepted) {
      events.emit('refused', { key: keyOf(this.#context, name) });
      return false;
    }
    const { freshMs, loadMs } = payload;
    const refreshes = request.options.earlyRefresh;
    const node = engine.nodeOf(name);
    if (!mayEnterNear(this.#context, name) || payload.tags?.some((tag) => pendingTags.has(tag))) return true;
    near?.enter(name, shared, { node, sentMs, freshMs, loadMs, refreshes }, ticket);
    return true;
  }

  async #storeNothing(name: string, lease: LoadLease, isThere: boolean): Promise<boolean> {
    if (!isThere) return lease.giveBack();
    await lease.removeEntry();
    this.#context.near?.invalidate(name);
    return lease.giveBack();
  }

  /**
   * Reports a failed load, and gives the lease back. Returns true if its caller had aborted: then the failure may come
   * from the caller's signal, and other callers load for themselves.
   */
  failed(
    { key: name, request }: LoadTarget,
    lease: LoadLease | undefined,
    error: unknown,
    background: boolean,
  ): boolean {
    const { counts, events, sharedErrors, time } = this.#context;
    if (request.signal?.aborted === true) {
      void lease?.giveBack();
      return true;
    }
    const key = keyOf(this.#context, name);
    if (error instanceof LoadShed) {
      counts.shed++;
      events.emit('shed', { key, group: error.group });
      void lease?.giveBack();
      return false;
    }
    counts.loadErrors++;
    events.emit('loadError', { key, error, background });
    if (lease !== undefined && isToBeShared(error, request.options)) {
      sharedErrors.add(name, error, time.now(), request.options.errorTtlMs);
      void lease.giveBack(messageOf(error), request.options.errorTtlMs);
    } else void lease?.giveBack();
    return false;
  }

  /** Loads and fills for later readers. `leaseMs`: the first length of the lease, if it is not the usual one. */
  async loadInBackground(load: LoadTarget, answer: Answer, leaseMs?: number): Promise<void> {
    const stale = answer.isThere ? readAnswer(this.#context, answer) : undefined;
    const lease = this.leaseOf(load.key, answer, leaseMs);
    if (lease === undefined) return;
    const work = this.run(load, stale, answer, { isAwaited: false });
    await this.finishInBackground(load, lease, work, answer.isThere);
  }

  async finishInBackground(
    load: LoadTarget,
    lease: LoadLease | undefined,
    work: Promise<Loaded>,
    isThere: boolean,
  ): Promise<void> {
    try {
      const loaded = await work;
      if (lease === undefined) this.encodeUnstored(load, loaded);
      else await this.fill(load, lease, loaded, isThere).accepted;
    } catch (error) {
      this.failed(load, lease, error, true);
    }
  }
}
