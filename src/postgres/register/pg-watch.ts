/**
 * Finds every copy of `pg` in the process, and reports the connections that it opens.
 *
 * The clients and pools of `pg` are event emitters, and the constructor of each emitter calls `EventEmitter.init`. Unlike a hook in a
 * module loader, this finds `pg` however it was loaded, even in a bundle. Decision 0073 has the details.
 */
import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import type { Client, Pool } from 'pg';
import type { Callback } from '../pg/bound-callback.js';
import { MARKING_METHODS } from '../pg/pg-internals.js';
import { EarlyQueries } from './early-queries.js';

/** Its methods must not throw. */
export interface PgListener {
  /** Called before the first client of each copy of `pg` exists. */
  onCopy(type: typeof Client): void;
  /** Called once for each client, before it connects or gets a query. Both take effect only once the result has resolved. */
  onConnect(client: Client, pool: Pool | undefined): Promise<unknown> | undefined;
  /** Called for each TCP connection that the process opens while it has no client of `pg`. */
  onOtherSocket(socket: Socket): void;
}

type Methods = Record<string, Callback>;

export function watchPg(listener: PgListener): void {
  const patched = new WeakSet<object>();
  /** It is set while a pool creates and connects a client. */
  let creatingPool: Pool | undefined;
  let hasClients = false;
  const waits = new WeakMap<Client, Promise<unknown> | undefined>();

  function report(client: Client, pool?: Pool): Promise<unknown> | undefined {
    if (waits.has(client)) return waits.get(client);
    const wait = listener.onConnect(client, pool);
    waits.set(client, wait);
    const release = (): void => EarlyQueries.of(client)?.release();
    if (wait === undefined) release();
    else void wait.then(release);
    return wait;
  }

  function onClient(client: Client): void {
    patchOnce(client, MARKING_METHODS.client, patchClients);
    // A pool hands out a client only once that has connected.
    if (creatingPool === undefined) EarlyQueries.watch(client, () => report(client));
  }

  function patchClients(prototype: Methods): void {
    hasClients = true;
    listener.onCopy(prototype.constructor as unknown as typeof Client);
    const { connect } = prototype;
    // The library's own connections do not call this method (see pg-connection.ts).
    prototype['connect'] = function (this: Client, ...given: unknown[]): unknown {
      const pool = creatingPool;
      creatingPool = undefined;
      const wait = report(this, pool);
      return wait === undefined ? connect.apply(this, given) : connectAfter(wait, this, connect, given[0]);
    };
  }

  function patchPools(prototype: Methods): void {
    const newClient = prototype[MARKING_METHODS.pool];
    prototype[MARKING_METHODS.pool] = function (this: Pool, ...given: unknown[]): unknown {
      creatingPool = this;
      try {
        return newClient.apply(this, given);
      } finally {
        creatingPool = undefined;
      }
    };
  }

  function patchOnce(emitter: object, method: string, patch: (prototype: Methods) => void): void {
    let prototype = Object.getPrototypeOf(emitter);
    while (prototype !== null && !Object.hasOwn(prototype, method))
      prototype = Object.getPrototypeOf(prototype);
    if (prototype === null || patched.has(prototype) || !Object.hasOwn(prototype, 'connect')) return;
    patched.add(prototype);
    patch(prototype);
  }

  function onSocketConnect(this: Socket): void {
    if (!hasClients) listener.onOtherSocket(this);
  }

  const emitters = EventEmitter as unknown as Methods;
  const { init } = emitters;
  emitters['init'] = function (this: EventEmitter, options: unknown): void {
    init.call(this, options);
    if (MARKING_METHODS.client in this) onClient(this as EventEmitter as Client);
    else if (MARKING_METHODS.pool in this) patchOnce(this, MARKING_METHODS.pool, patchPools);
    else if (!hasClients && this instanceof Socket)
      EventEmitter.prototype.on.call(this, 'connect', onSocketConnect);
  };
}

/** Connects at once, but reports a success only after `wait`. If the connection is lost in the meantime, that counts as a failed login. */
function connectAfter(wait: Promise<unknown>, client: Client, connect: Callback, callback: unknown): unknown {
  const delay = async (): Promise<void> => {
    let onError!: (error: Error) => void;
    await new Promise((resolve, reject) => {
      onError = reject;
      client.on('error', onError);
      void wait.then(resolve);
    }).finally(() => client.off('error', onError));
  };
  if (typeof callback !== 'function')
    return (connect.call(client) as Promise<unknown>).then((result) => delay().then(() => result));
  // An exception in the callback must not become a rejection.
  const answer = (...results: unknown[]): void => process.nextTick(callback, ...results);
  return connect.call(client, (...results: unknown[]) => {
    if (results[0]) callback(...results);
    else delay().then(() => answer(...results), answer);
  });
}
