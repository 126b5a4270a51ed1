/**
 * Reports when promises are created and settled, and remembers who waits for each.
 *
 * `v8.promiseHooks.onInit` would be simpler, because it passes the awaited promise. But AsyncLocalStorage has such a hook
 * too, and as soon as there are two, Node.js 20 ends the process if the stack overflows inside either. Any deep recursion of an
 * async function overflows there. Async hooks share the hook of AsyncLocalStorage, but identify the awaited promise only by its ID.
 */
import { createHook, executionAsyncId } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';

/** Beyond this many awaited promises, those in the older half are forgotten, unless a running load waits for them. */
const MAX_AWAITED = 8_192;

export interface PromiseListener<Context> {
  currentContext(): Context;
  /** Returns false if the promise must not count as waiting for another one. */
  onCreated(promise: Promise<unknown>, context: Context): boolean;
  onSettled(promise: Promise<unknown>, waiters: ReadonlySet<Context> | undefined): void;
}

/** The property in which Node.js keeps the ID of a promise. */
let idKey: symbol | undefined;

export class PromiseWatcher<Context extends { readonly isLoading: boolean }> {
  readonly stop: () => void;
  readonly #listener: PromiseListener<Context>;
  /** The contexts that await a promise which may belong to another context, by the ID of that promise. */
  readonly #waiters = new Map<number, Set<Context>>();
  #maxAwaited = MAX_AWAITED;
  /** This context has created all resources from `#firstId` to `#lastId`. Most awaited promises are among those. */
  #creator: Context | undefined;
  #firstId = 0;
  #lastId = 0;

  constructor(listener: PromiseListener<Context>) {
    this.#listener = listener;
    const hook = createHook({
      init: (id, type, triggerId, resource) => {
        try {
          this.#onCreated(id, triggerId, type === 'PROMISE' ? (resource as Promise<unknown>) : undefined);
        } catch {
          // The stack has overflowed. An error in an async hook would end the process.
        }
      },
    }).enable();
    const stopSettled = promiseHooks.onSettled((promise) =>
      listener.onSettled(promise, idKey && this.#waiters.get(Reflect.get(promise, idKey))),
    );
    this.stop = () => {
      hook.disable();
      stopSettled();
    };
  }

  #onCreated(id: number, triggerId: number, promise: Promise<unknown> | undefined): void {
    const context = this.#listener.currentContext();
    // A promise from before the hook gets its ID when it is first awaited, which leaves a gap.
    if (context !== this.#creator || id !== this.#lastId + 1) this.#firstId = id;
    this.#creator = context;
    this.#lastId = id;
    if (promise === undefined) return;
    idKey ??= Object.getOwnPropertySymbols(promise).find((key) => Reflect.get(promise, key) === id);
    // The trigger of a promise that awaits no other one is the running callback.
    if (
      this.#listener.onCreated(promise, context) &&
      triggerId < this.#firstId &&
      triggerId !== executionAsyncId()
    )
      this.#addWaiter(triggerId, context);
  }

  /** A promise that is resolved with another one is reported as settled twice, so its waiters are kept beyond the first time. */
  #addWaiter(id: number, context: Context): void {
    const waiting = this.#waiters.get(id) ?? new Set();
    // Every loader may await a promise that was settled long ago, such as that of an ORM's initialization.
    if (waiting.size % 64 === 63) for (const waiter of waiting) if (!waiter.isLoading) waiting.delete(waiter);
    this.#waiters.set(id, waiting.add(context));
    if (this.#waiters.size <= this.#maxAwaited) return;
    for (const [old, contexts] of [...this.#waiters].slice(0, -MAX_AWAITED / 2))
      if (![...contexts].some(({ isLoading }) => isLoading)) this.#waiters.delete(old);
    this.#maxAwaited = Math.max(MAX_AWAITED, 2 * this.#waiters.size);
  }
}
