/**
 * Finds out which queries a loader's result can rest on. Each loader has an async context of its own, and all other code
 * shares the context `outside`. A query belongs to the context that sends it.
 *
 * That is not enough, because batchers such as Prisma's `findUnique` send one query for several callers:
 *
 *   load A:  findUnique(1) ──> SELECT ... IN (1, 2) ──> resolves both promises
 *   load B:  findUnique(2) ······································> is woken by A
 *
 * Hooks (promise-watcher.ts) therefore notice when one context settles a promise that another one has created or awaits. The woken load
 * borrows the queries that the other context has sent since the load began. If no such query explains why it was woken, it has
 * waited for something unknown, such as a pool that is not tracked. This is a safety net and not a proof, because a promise that
 * was settled before the load awaited it goes unnoticed.
 *
 * The pool of Sequelize or Knex also wakes one load from another, when it hands over a single tracked client. See `wake`.
 *
 * The hooks slow down every promise in the process, so they are installed only while loaders run.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Inheritance } from '../../client/adapter-api.js';
import { processWide, processWideSymbol, realNextTick, realQueueMicrotask } from '../../engines/index.js';
import { PromiseWatcher } from './promise-watcher.js';
import type { AskFirst, SentQuery } from './sent-query.js';

/** Beyond this many queries, a context forgets the older half of them. */
export const MAX_QUERIES = 1_000;

const OWNER: unique symbol = processWideSymbol('context') as never;
const IS_OWN_WORK: unique symbol = processWideSymbol('isOwnWork') as never;
const RESULT_OF: unique symbol = processWideSymbol('resultOf') as never;
type Watched = Promise<unknown> & {
  /** It is undefined for the context `outside`. */
  [OWNER]?: QueryContext | undefined;
  /** See `asOwnWork`. */
  [IS_OWN_WORK]?: true;
  /** The load whose result this is. V8 can report an `await` in that load as waiting for this promise. */
  [RESULT_OF]?: QueryContext;
};

interface State {
  clock: number;
  runningLoads: number;
  isOwnWork: boolean;
  stopHooks?: () => void;
  /** While the promise callbacks of a query's result are running, this is the earliest moment of that query's snapshot. */
  deliveredSince?: number | undefined;
  /** It exists once a single client has been tracked. */
  singleClients?: WeakSet<object>;
}

/** A pool is wrapped by one instance of the library, and records queries for the loaders of all of them. */
const state = processWide<State>('queryTracking', () => ({ clock: 0, runningLoads: 0, isOwnWork: false }));

/** Returns the next value of a counter that orders the starts of loads, queries and transactions. */
export function nextMoment(): number {
  return ++state.clock;
}

export class QueryContext {
  readonly startedAt = nextMoment();
  /** This comes from the application's `Date`, even if that is a fake one, because it is compared with parameters. */
  readonly startedMs = Date.now();
  readonly queries = new Set<SentQuery>();
  /** The moment of the latest query that had to be forgotten, or 0. */
  forgottenAt = 0;
  hasWaitedForUnknown = false;
  /** True if a query may be missing, because the loader could not get a connection for it. */
  lacksQueries = false;
  /** True if the loader has made followed reads itself. Another load cannot borrow their tags. */
  hasNestedReads = false;
  isLoading = false;
  /** Counts the promises that this context has settled, which shows whether its code has run. */
  steps = 0;
  /** It is called just before the loader sends a read outside of a transaction. */
  beforeRead: ((query: SentQuery, ask: AskFirst) => void) | undefined;
  readonly #load: Inheritance | undefined;

  constructor(load?: Inheritance) {
    this.#load = load;
  }

  /** Returns false for a loader of the plain cache that runs inside this context. */
  isOf(load: Inheritance): boolean {
    return load === this.#load;
  }

  /** Runs a loader in this context. */
  run<T>(loader: () => T | Promise<T>): Promise<T> {
    this.isLoading = true;
    if (state.runningLoads++ === 0)
      state.stopHooks = new PromiseWatcher({ currentContext: runningContext, onCreated, onSettled }).stop;
    const load = async (): Promise<T> => {
      try {
        // The queries of ORMs are lazy. This `await` starts them inside the context.
        return await loader();
      } finally {
        // The last wake-up is judged one microtask later.
        if (state.singleClients !== undefined) await undefined;
        this.end();
      }
    };
    const result: Promise<T> & Watched = contexts.run(this, load);
    // The end of a load must not pass its queries on to the context that waits for it.
    result[OWNER] = contexts.getStore();
    result[IS_OWN_WORK] = true;
    result[RESULT_OF] = this;
    return result;
  }

  /** Ends the load. The cache also calls this when it gives up on a loader that hangs, so that the hooks are removed. */
  end(): void {
    if (this.isLoading && --state.runningLoads === 0) stopWatching();
    this.isLoading = false;
  }

  /** Returns true if nothing that the loader has waited for has failed. An error of the loader is then the application's own. */
  hasOnlySucceeded(): boolean {
    if (this.hasWaitedForUnknown || this.lacksQueries) return false;
    return [...this.queries].every(({ outcome }) => outcome.hasSucceeded);
  }

  add(query: SentQuery): void {
    // A transaction of the caller can see old or uncommitted rows. A borrowed query is added inside a promise hook, where no other
    // code may run.
    if (query.sender === this.startedAt && query.since < this.startedAt)
      runOutside(() => this.#load?.keepPrivate());
    if (this.queries.add(query).size <= MAX_QUERIES) return;
    for (const old of [...this.queries].slice(0, MAX_QUERIES / 2)) {
      this.queries.delete(old);
      this.forgottenAt = Math.max(this.forgottenAt, old.sentAt);
    }
  }

  /** Another context has settled a promise that this one has created or awaits. */
  onWoken(by: QueryContext): void {
    if (!this.isExplained(by)) this.hasWaitedForUnknown = true;
    // Unless a result is being delivered, the queries of the rest of the process have nothing to do with this promise.
    if (state.deliveredSince !== undefined || by !== outside) this.borrowFrom(by);
  }

  /**
   * Returns whether the borrowed queries cover all that the other context can have passed on. They do not cover a query from
   * before this load, whose rows may have changed and been invalidated since.
   */
  isExplained(by: QueryContext): boolean {
    if (by.hasNestedReads || (by.isLoading && by.hasWaitedForUnknown)) return false;
    if (state.deliveredSince !== undefined) return state.deliveredSince > this.startedAt;
    return by.isLoading && [...by.queries].every(({ sentAt }) => sentAt > this.startedAt);
  }

  /** Writes are left out, because no batcher sends them for a reader. The result of a write explains no wake-up either. */
  borrowFrom({ queries, forgottenAt, lacksQueries }: QueryContext): void {
    for (const query of queries) if (query.isRead && query.sentAt > this.startedAt) this.add(query);
    this.lacksQueries ||= lacksQueries && this !== outside;
    this.forgottenAt = Math.max(this.forgottenAt, forgottenAt);
  }
}

const contexts = processWide('queryContexts', () => new AsyncLocalStorage<QueryContext | undefined>());
const outside = processWide('outsideContext', () => new QueryContext());

/** Returns the context that a query belongs to, or undefined if no loader is running that could need it. */
export function currentContext(): QueryContext | undefined {
  return state.runningLoads === 0 ? undefined : runningContext();
}

/** Returns the context of the caller's loader, even if that has finished. */
export function loaderContext(): QueryContext | undefined {
  return state.runningLoads === 0 ? undefined : contexts.getStore();
}

export function runOutside<T, Given extends unknown[]>(action: (...given: Given) => T, ...given: Given): T {
  return loaderContext() === undefined ? action(...given) : contexts.run(undefined, action, ...given);
}

/** The promises that `action` creates synchronously count as settled by the caller's context, whoever settles them. */
export function asOwnWork<T>(action: () => T): T {
  const before = state.isOwnWork;
  state.isOwnWork = true;
  try {
    return action();
  } finally {
    state.isOwnWork = before;
  }
}

/** Runs work that a loader may wait for, but that neither adds to its queries nor counts as something unknown. */
export function runApart<T>(work: () => Promise<T>): Promise<T> {
  if (loaderContext() === undefined) return work();
  const result = runOutside(work);
  return asOwnWork(() => result.then((value) => value));
}

/** Call this just before a tracked connection delivers a result or an error. */
export function onDelivery(since: number): void {
  if (state.runningLoads === 0) return;
  // The tick runs once the queue of promise callbacks is empty, and before any other I/O.
  if (state.deliveredSince === undefined) realQueueMicrotask(() => realNextTick(endDelivery));
  state.deliveredSince = since;
}

/** Call this for a client whose pool is not tracked. A loader that waits for it then does not count as waiting for something unknown. */
export function addSingleClient(client: object): void {
  state.singleClients ??= new WeakSet();
  state.singleClients.add(client);
}

function endDelivery(): void {
  state.deliveredSince = undefined;
}

function stopWatching(): void {
  state.stopHooks?.();
  contexts.disable();
  outside.queries.clear();
}

function runningContext(): QueryContext {
  return contexts.getStore() ?? outside;
}

function onCreated(promise: Watched, owner: QueryContext): boolean {
  if (owner !== outside) promise[OWNER] = owner;
  if (state.isOwnWork) promise[IS_OWN_WORK] = true;
  return !state.isOwnWork;
}

function onSettled(promise: Watched, waiters: ReadonlySet<QueryContext> | undefined): void {
  const owner = promise[OWNER] ?? outside;
  const by = promise[IS_OWN_WORK] ? owner : runningContext();
  if (!promise[IS_OWN_WORK]) by.steps++;
  if (owner !== by) wake(owner, by, promise);
  if (waiters !== undefined)
    for (const waiter of waiters)
      if (waiter !== by && waiter !== owner && waiter !== promise[RESULT_OF]) wake(waiter, by, promise);
}

/**
 * Two kinds of promise in an ORM's own pool pass no rows to a load. One resolves to the client for which the load has waited. The other
 * has no value, and no code awaits it: Knex creates one at each release, and resolves it at the next.
 *
 * A hook cannot see the value of a promise, so the decision is made just after the promise's own callbacks have run.
 */
function wake(context: QueryContext, by: QueryContext, promise: Promise<unknown>): void {
  const { singleClients } = state;
  if (singleClients === undefined || context === outside) return void context.onWoken(by);
  realQueueMicrotask(() => {
    const { steps } = context;
    const onValue = (value: unknown): void => {
      const isOfPool = value === undefined ? context.steps === steps : singleClients.has(value as object);
      if (!isOfPool) context.onWoken(by);
    };
    asOwnWork(() => promise.then(onValue, () => context.onWoken(by)));
  });
}
