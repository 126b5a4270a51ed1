/**
 * Events of a cache, and the same on channels of `diagnostics_channel`, for tracing. A listener that throws cannot fail
 * a read: its error becomes an uncaught exception.
 */

import diagnostics from 'node:diagnostics_channel';
import { nearestName } from '../base/index.js';
import { realQueueMicrotask } from './time.js';
import { warnOnce } from './warnings.js';

export interface CacheEvents {
  /** An operation failed. Reads go on without the cache. */
  cacheError: { readonly operation: string; readonly key: string | undefined; readonly error: Error };
  /** A loader has returned a value, after `loadMs`. */
  load: { readonly key: string; readonly loadMs: number };
  loadError: { readonly key: string; readonly error: unknown; readonly background: boolean };
  /** A load was rejected with LOAD_SHED. */
  shed: { readonly key: string; readonly group: string };
  /**
   * JSON or `structuredSerializer` changes a value when it is stored: what is at `path` has this `kind` ('Date', 'Map',
   * 'NaN') and `becomes` that. Emitted once per kind; not every value is checked.
   */
  lossyValue: {
    readonly key: string;
    readonly path: string;
    readonly kind: string;
    readonly becomes: string;
  };
  /** This process reads a key so often that it keeps its value near, if that fits. Not with `near: false`. */
  hot: { readonly key: string };
  /** The process no longer reads the key that often. `hotMs`: how long the key was hot. */
  cooled: { readonly key: string; readonly hotMs: number };
  /** The reads or the writes of this key keep a Nuthatch node busy. Repeated once a minute. `node`: HOST:PORT. */
  busyKey: { readonly key: string; readonly by: 'reads' | 'writes'; readonly node: string };
  /** A fill was refused because the key was invalidated during the load. */
  refused: { readonly key: string };
  /** A key of this cache was changed or deleted by any client. Undefined: any key may have changed. */
  invalidate: { readonly key: string | undefined };
  /** An invalidation was not acknowledged in time, and is repeated. */
  invalidationPending: { readonly key: string };
  invalidationsDone: Record<string, never>;
  /**
   * A node became unreachable (`problem`) or is back (undefined). Emitted when that changes, not for each attempt, and
   * again if the problem becomes one that does not pass by itself. `node`: HOST:PORT; undefined: the cache as a whole.
   */
  reachable: { readonly node: string | undefined; readonly problem: Error | undefined };
  /** The same of a cache in `alsoInvalidate`, and when it refuses invalidations. `region`: its URL without password. */
  regionReachable: {
    readonly region: string;
    readonly node: string | undefined;
    readonly problem: Error | undefined;
  };
  /**
   * The cache was closed before another region had acknowledged these invalidations, so it may keep old values until
   * they expire. `prefixes`: of all keys that begin like this.
   */
  invalidationsLost: {
    readonly region: string;
    readonly keys: readonly string[];
    readonly prefixes: readonly string[];
  };
}

export type CacheEventName = keyof CacheEvents;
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

  /** Returns whether there was a listener. */
  emit<N extends CacheEventName>(name: N, event: CacheEvents[N]): boolean {
    const channel = this.#channel(name);
    const isHeard = channel.hasSubscribers;
    channel.publish(event);
    const listeners = this.#listeners.get(name);
    if (listeners === undefined) return isHeard;
    for (const listener of [...listeners]) {
      try {
        (listener as CacheListener<N>)(event);
      } catch (error) {
        realQueueMicrotask(() => {
          throw error;
        });
      }
    }
    return true;
  }

  #channel(name: CacheEventName): diagnostics.Channel {
    let channel = this.#channels.get(name);
    if (channel === undefined) this.#channels.set(name, (channel = diagnostics.channel(`nuthatch:${name}`)));
    return channel;
  }
}

function warnOfUnknownEvent(name: string): void {
  const nearest = name === 'error' ? 'cacheError' : nearestName(name, eventNames);
  const remedy =
    nearest === undefined ? `The events are ${eventNames.join(', ')}.` : `Did you mean '${nearest}'?`;
  const message = `A cache has no event '${name}', so this listener will never be called. ${remedy}`;
  warnOnce({ code: 'UNKNOWN_EVENT', kind: name, message });
}
