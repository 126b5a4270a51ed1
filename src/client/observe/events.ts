/**
 * The events of a cache. Each event is also published on the `diagnostics_channel` named `nuthatch:EVENT`, for tracing.
 * A listener that throws never makes a read fail. Its error is rethrown as an uncaught exception instead.
 */

import diagnostics from 'node:diagnostics_channel';
import { nearestName } from '../../base/index.js';
import { realQueueMicrotask, warnOnce } from '../../engines/index.js';

/**
 * The events that a cache emits, with the object that each listener receives.
 *
 * @example
 * cache.on('reachable', ({ node, problem }) => {
 *   if (problem) console.warn(`Cannot reach ${node ?? 'the cache'}: ${problem.message}`);
 * });
 */
export interface CacheEvents {
  /** Emitted when a cache operation fails. If it was a read, the call continues without the cache. */
  cacheError: {
    /** The name of the operation, such as `'read'`. */
    readonly operation: string;
    /** The key, or `undefined` if the operation does not concern a single key. */
    readonly key: string | undefined;
    /** The reason for the failure. */
    readonly error: Error;
  };
  /** Emitted when a loader has returned a value. `loadMs` is how long the loader took, in milliseconds. `part` is
   * the `name` of the part or the definition, if it has one. */
  load: { readonly key: string; readonly loadMs: number; readonly part?: string };
  /** Emitted when a loader fails. `background` is true if it was refreshing a value, so that no caller gets the error. */
  loadError: { readonly key: string; readonly error: unknown; readonly background: boolean };
  /** Emitted when a loader group is overloaded and rejects a load with `LOAD_SHED`. */
  shed: { readonly key: string; readonly group: string };
  /**
   * Emitted if you have chosen `jsonSerializer`, and it cannot store a value unchanged. For example, JSON turns a `Date`
   * into a string. Only a sample of the values is checked, and each `kind` is reported once.
   */
  lossyValue: {
    /** The key under which the value was stored. */
    readonly key: string;
    /** The location of the changed part, such as `'rows[0].createdAt'`. It is empty for the value itself. */
    readonly path: string;
    /** The type of the changed part, such as `'Date'`, `'Map'` or `'NaN'`. */
    readonly kind: string;
    /** Describes what the changed part becomes when it is read back, such as `'a string'`. */
    readonly becomes: string;
  };
  /**
   * Emitted when a key becomes hot, which means that this process reads it often. The process then keeps the value in
   * its near cache, if the value fits. This event is never emitted with `near: false`.
   */
  hot: { readonly key: string };
  /** Emitted when a key is no longer read often enough to be hot. `hotMs` is how long it was hot, in milliseconds. */
  cooled: { readonly key: string; readonly hotMs: number };
  /**
   * Emitted when reads or writes of a single key put a high load on a Nuthatch server. The event is repeated once a
   * minute while the load stays high. `node` is the server's address, as `HOST:PORT`.
   */
  busyKey: { readonly key: string; readonly by: 'reads' | 'writes'; readonly node: string };
  /**
   * Emitted when a loaded value is not stored, because its key was invalidated while the loader was running, or because its
   * shard was failing over or moving slots.
   */
  refused: { readonly key: string };
  /**
   * Emitted when any client changes or deletes a key of this cache. If the client cannot tell which keys have changed,
   * for example after a reconnection, `key` is `undefined`.
   */
  invalidate: { readonly key: string | undefined };
  /** Emitted when the server has not acknowledged an invalidation in time. The client keeps retrying it. */
  invalidationPending: { readonly key: string };
  /** Emitted when the last pending invalidation has been acknowledged. */
  invalidationsDone: Record<string, never>;
  /**
   * Emitted when a server becomes unreachable, and when it is reachable again. Failed reconnection attempts do not
   * repeat the event, unless the error changes to a permanent one, such as a wrong password.
   */
  reachable: {
    /** The server's address as `HOST:PORT`, or `undefined` if the event concerns the cache as a whole. */
    readonly node: string | undefined;
    /** The reason why the server is unreachable, or `undefined` if it is reachable again. */
    readonly problem: Error | undefined;
  };
  /**
   * Like `reachable`, but for a cache in `alsoInvalidate`. It is also emitted when that cache rejects invalidations.
   */
  regionReachable: {
    /** The URL of the other cache, without its password. */
    readonly region: string;
    /** The server's address as `HOST:PORT`, or `undefined` if the event concerns the region as a whole. */
    readonly node: string | undefined;
    /** The reason why invalidations fail, or `undefined` if they work again. */
    readonly problem: Error | undefined;
  };
  /**
   * Emitted when `close` gives up waiting for a server to acknowledge all invalidations, or when the ACL of a cache in
   * `alsoInvalidate` denies one. That server may return stale values for these keys until they expire.
   * A tag appears in `keys` as `\0tag:NAME`.
   */
  invalidationsLost: {
    /** The address of this cache's own server, or the URL of a cache in `alsoInvalidate` without its password. */
    readonly region: string;
    /** The keys that were not invalidated. */
    readonly keys: readonly string[];
    /** The prefixes that were not invalidated. Any key that starts with one of them may be stale. */
    readonly prefixes: readonly string[];
  };
}

/** The name of an event that a cache emits. */
export type CacheEventName = keyof CacheEvents;

/** A listener for the event `N`. If it throws, its error becomes an uncaught exception and no cache call fails. */
export type CacheListener<N extends CacheEventName> = (event: CacheEvents[N]) => void;

const eventNames = Object.keys({
  cacheError: 0,
  load: 0,
  loadError: 0,
  shed: 0,
  lossyValue: 0,
  hot: 0,
  cooled: 0,
  busyKey: 0,
  refused: 0,
  invalidate: 0,
  invalidationPending: 0,
  invalidationsDone: 0,
  reachable: 0,
  regionReachable: 0,
  invalidationsLost: 0,
} satisfies Record<CacheEventName, 0>);

export class Events {
  readonly #listeners = new Map<CacheEventName, Set<CacheListener<never>>>();
  readonly #channels = new Map<CacheEventName, diagnostics.Channel>();
  /** Called when an event gets its first listener or loses its last one. */
  onListening: (name: CacheEventName, isListened: boolean) => void = () => {};

  on<N extends CacheEventName>(name: N, listener: CacheListener<N>): () => void {
    if (!eventNames.includes(name)) warnOfUnknownEvent(String(name));
    let listeners = this.#listeners.get(name);
    if (listeners === undefined) this.#listeners.set(name, (listeners = new Set()));
    if (listeners.size === 0) this.onListening(name, true);
    listeners.add(listener as CacheListener<never>);
    return () => this.off(name, listener);
  }

  off<N extends CacheEventName>(name: N, listener: CacheListener<N>): void {
    const listeners = this.#listeners.get(name);
    if (listeners?.delete(listener as CacheListener<never>) !== true || listeners.size > 0) return;
    this.#listeners.delete(name);
    this.onListening(name, false);
  }

  isListened(name: CacheEventName): boolean {
    return this.#listeners.has(name) || this.#channel(name).hasSubscribers;
  }

  /** Returns true if a listener or a subscriber of the diagnostics channel received the event. */
  emit<N extends CacheEventName>(name: N, event: CacheEvents[N]): boolean {
    const channel = this.#channel(name);
    const hasSubscribers = channel.hasSubscribers;
    channel.publish(event);
    const listeners = this.#listeners.get(name);
    if (listeners === undefined) return hasSubscribers;
    for (const listener of [...listeners]) callListener(() => (listener as CacheListener<N>)(event));
    return true;
  }

  #channel(name: CacheEventName): diagnostics.Channel {
    let channel = this.#channels.get(name);
    if (channel === undefined) this.#channels.set(name, (channel = diagnostics.channel(`nuthatch:${name}`)));
    return channel;
  }
}

/** Calls the application's code. Its error becomes an uncaught exception, and does not disturb the cache. */
export function callListener(call: () => void): void {
  try {
    call();
  } catch (error) {
    realQueueMicrotask(() => {
      throw error;
    });
  }
}

function warnOfUnknownEvent(name: string): void {
  const nearest = name === 'error' ? 'cacheError' : nearestName(name, eventNames);
  const remedy =
    nearest === undefined ? `The events are ${eventNames.join(', ')}.` : `Did you mean '${nearest}'?`;
  const message = `A cache has no event '${name}', so this listener will never be called. ${remedy}`;
  warnOnce({ code: 'UNKNOWN_EVENT', kind: name, message });
}
