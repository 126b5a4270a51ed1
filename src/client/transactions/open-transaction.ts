/**
 * Implements `cache.transaction`. The code that runs in the async context of its function may see rows that are never committed,
 * or a snapshot from before a delete, and others see its changes only later. It therefore follows these rules, in every cache:
 *
 * 1. A read runs its own loader, shares it with nobody, and stores nothing (load/transaction-reads.ts).
 * 2. Invalidations are collected, and a write becomes a delete (write/collected-changes.ts).
 * 3. They are sent when the function has ended, whether it returns or throws. An error does not prove a rollback.
 * 4. A nested transaction passes them on to the one around it, because only that one may commit.
 * 5. Code that outlives a transaction belongs to the one around it, or to none.
 *
 * The AsyncLocalStorage is enabled only while a transaction is open, because in Node.js 22 and earlier it slows down every
 * promise. See docs/internals/decisions/0082-transactions.md.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { isThenable, processWide } from '../../engines/index.js';
import type { CacheCore } from '../cache-core.js';
import { openContexts } from '../limit/load-permit.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';

type CollectedChanges = ReturnType<CacheCore['collectChanges']>;

const transactions = processWide('transactions', () => ({
  context: new AsyncLocalStorage<Transaction | undefined>(),
  count: 0,
}));

/** Returns the open transaction in whose async context the caller runs, if there is one. */
export function currentTransaction(): Transaction | undefined {
  return transactions.count === 0 ? undefined : transactions.context.getStore()?.nearestOpen();
}

/** Works like `currentTransaction`, except that the parts in which adapters keep their own data ignore transactions. */
export function transactionFor({
  staysInRegion: isRecord,
  isQuery,
}: ResolvedLoadOptions): Transaction | undefined {
  return transactions.count === 0 || isRecord || isQuery ? undefined : currentTransaction();
}

export function outsideTransaction<T>(work: () => T): T {
  return transactions.count === 0 ? work() : transactions.context.run(undefined, work);
}

/** See `Cache.transaction`. */
export async function runTransaction<T>(core: CacheCore, work: () => T | PromiseLike<T>): Promise<T> {
  const transaction = new Transaction(currentTransaction());
  // From now on, `close` waits for the invalidations that are yet to come.
  transaction.changesOf(core);
  let result: T;
  try {
    result = await transaction.run(work);
  } catch (error) {
    await transaction.endAfterError();
    throw error;
  }
  await transaction.end();
  return result;
}

/** Mutants override the methods, each of which applies one rule. */
export class Transaction {
  /** What the caches have collected. Another instance of the library may use this, so it is not private. */
  readonly collected = new Map<CacheCore, CollectedChanges>();
  readonly #outer: Transaction | undefined;
  #isOpen = true;

  constructor(outer: Transaction | undefined) {
    this.#outer = outer;
    transactions.count++;
    openContexts.count++;
  }

  /** The query of an ORM starts only when its `then` is called, so that has to happen in the context too. */
  run<T>(work: () => T | PromiseLike<T>): Promise<T> {
    return new Promise((resolve, reject) =>
      transactions.context.run(this, () => {
        const result = work();
        if (isThenable(result)) (result as PromiseLike<T>).then(resolve, reject);
        else resolve(result);
      }),
    );
  }

  /** Rule 2. */
  changesOf(core: CacheCore): CollectedChanges {
    const changes = this.collected.get(core) ?? core.collectChanges();
    this.collected.set(core, changes);
    return changes;
  }

  /** Returns what this transaction and those around it have collected for a cache. */
  allChangesOf(core: CacheCore): CollectedChanges[] {
    const own = this.collected.get(core);
    return [...(own === undefined ? [] : [own]), ...(this.heir()?.allChangesOf(core) ?? [])];
  }

  /** Rule 3. */
  async end(): Promise<void> {
    this.#isOpen = false;
    openContexts.count--;
    if (--transactions.count === 0) transactions.context.disable();
    const heir = this.heir();
    const sent = [...this.collected].map(([core, changes]) =>
      heir === undefined ? changes.send() : changes.moveTo(heir.changesOf(core)),
    );
    this.collected.clear();
    for (const outcome of await Promise.allSettled(sent))
      if (outcome.status === 'rejected') throw outcome.reason;
  }

  /** Rule 3. A failed invalidation has been reported as an event, and the caller receives the error of its own function. */
  endAfterError(): Promise<void> {
    return this.end().catch(() => {});
  }

  /** Rule 4. */
  heir(): Transaction | undefined {
    return this.#outer?.nearestOpen();
  }

  /** Rule 5. */
  nearestOpen(): Transaction | undefined {
    return this.#isOpen ? this : this.heir();
  }
}
