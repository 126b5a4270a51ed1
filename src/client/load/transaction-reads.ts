/**
 * The reads inside `cache.transaction`. A read that has a loader bypasses the cache, because the transaction must see its own
 * changes, and nobody else may. `get` has no other source, so it misses only what the transaction has invalidated.
 */
import { ClientError } from '../../engines/index.js';
import { valuesOfEach } from '../batch/keys-failed.js';
import type { CacheCore } from '../cache-core.js';
import { nameOf } from '../keys/key-names.js';
import { currentTransaction, type Transaction } from '../transactions/open-transaction.js';
import { throwIfAborted } from './abort-callers.js';
import type { GetOrLoad } from './get-or-load.js';
import { connectCaller } from './join-load.js';
import type { LoadOwner } from './load-owner.js';
import type { Caller, LoadRequest } from './load-request.js';
import type { LoadServices } from './load-services.js';
import { nestedReadsOf, outerLoadOf } from './nested-reads.js';
import type { ValueOrTicket } from './tickets.js';

/** These loads wait for no other, so LoadCycles cannot see their cycles. This leads from a loader to the one that has called it. */
const requests = new WeakMap<LoadOwner, LoadRequest>();

export class TransactionReads {
  /** This is public so that a mutant can use it. */
  readonly getOrLoad: GetOrLoad;
  readonly #core: CacheCore;
  readonly #cache: LoadServices;

  constructor(core: CacheCore, cache: LoadServices) {
    this.#core = core;
    this.#cache = cache;
    this.getOrLoad = core.getOrLoad;
  }

  /** Runs the loader of a call, in a load that no other call can join. */
  load(name: string, request: LoadRequest): Promise<unknown> {
    return new Promise((resolve, reject) => {
      throwIfAborted(request.signal);
      this.#throwIfInCycle(name, request);
      requests.set(request.owner, request);
      this.keepOuterUnstored();
      if (request.isForced)
        void currentTransaction()?.changesOf(this.#core).invalidateKey(name, 'expire', request.options);
      const caller: Caller = {
        load: undefined,
        isFirst: false,
        outcome: 'error',
        lineage: undefined,
        request,
        resolve,
        reject,
      };
      const load = this.#cache.local.flights.beginAlone(name, caller);
      // The transaction holds a connection. The loaders that fill its group may be waiting for that very connection.
      load.admission = 'unlimited';
      connectCaller(this.#cache, name, caller);
      const { getOrLoad } = this;
      void getOrLoad
        .bypass(load, 'bypassed')
        ?.catch((error) => getOrLoad.results.failUnexpectedly(load, error));
    });
  }

  /** The loads begin in one tick, so they share the calls of their loader. */
  loadMany(prefix: string, keys: readonly string[], request: LoadRequest): Promise<unknown[]> {
    return valuesOfEach(keys, async (key) => this.load(nameOf(prefix, key), request), request.signal);
  }

  /** Returns a miss whose ticket stores nothing, even after the transaction. */
  voidTicket(): ValueOrTicket {
    this.keepOuterUnstored();
    this.#cache.reporter.counts.around++;
    return { value: undefined, ticket: { stale: undefined, set: async () => false, release: () => {} } };
  }

  /** Tells whether the transaction has invalidated the value of a key, or something that it was built from. */
  isInvalidated(transaction: Transaction, name: string): boolean | Promise<boolean> {
    const all = transaction.allChangesOf(this.#core);
    if (all.some((changes) => changes.coversKey(name))) return true;
    if (all.every((changes) => changes.isEmpty)) return false;
    return this.#cache.dispatcher.ask(name, 'nested look').then(
      (answer) => answer.isThere && all.some((changes) => changes.coversTags(answer.tags)),
      () => true,
    );
  }

  /** The server does not learn of these reads, so it could not invalidate a value that a loader builds from them. */
  keepOuterUnstored(): void {
    const outer = outerLoadOf();
    if (outer !== undefined) outer.isStale = true;
  }

  #throwIfInCycle(name: string, request: LoadRequest): void {
    const { reporter } = this.#cache;
    let outer = nestedReadsOf(request.within);
    for (; outer?.state === 'running'; outer = nestedReadsOf(requests.get(outer.owner)?.within)) {
      if (!outer.loads(reporter, name)) continue;
      const key = reporter.keyOf(name);
      const message = `The loader of '${key}' reads that key through the cache, directly or through other loaders, which creates a cycle. Read '${key}' directly from its source there.`;
      throw new ClientError('LOAD_CYCLE', message);
    }
  }
}
