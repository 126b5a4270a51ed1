/**
 * Catches the calls that would bypass the tracking of a single client, because they are older than it. Their writes would not be
 * announced, and their changes of the session would go unnoticed.
 *
 *   client.connect(); client.query(…)          The call is held until the address of the client has been decided.
 *   const query = promisify(client.query)      The reference leads to the tracked method as soon as that exists.
 *
 * Each new client therefore has a stand-in for its method `query`, until it has been decided.
 */
import { AsyncResource } from 'node:async_hooks';
import type { Client } from 'pg';
import type { Callback } from '../pg/bound-callback.js';
import type { QueryConfig } from '../pg/tracked-client.js';

const byClient = new WeakMap<Client, EarlyQueries>();

export class EarlyQueries {
  readonly #client: Client;
  readonly #askForDecision: () => void;
  /** It is undefined once the calls have been released. */
  #held: (() => void)[] | undefined = [];
  #trackedQuery: Callback | undefined;

  static of(client: Client): EarlyQueries | undefined {
    return byClient.get(client);
  }

  /** @param askForDecision It must lead to a call of `release`. */
  static watch(client: Client, askForDecision: () => void): void {
    byClient.set(client, new EarlyQueries(client, askForDecision));
    Object.defineProperty(client, 'query', { value: standIn, writable: true, configurable: true });
  }

  private constructor(client: Client, askForDecision: () => void) {
    this.#client = client;
    this.#askForDecision = askForDecision;
  }

  query(given: unknown[]): unknown {
    const client = this.#client;
    const send = (): unknown => (this.#trackedQuery ?? queryOfClass(client)).apply(client, given);
    // If the application has wrapped the stand-in, the tracker will wrap that in turn.
    if (client.query !== standIn || given[0] === undefined || given[0] === null) return send();
    this.#askForDecision();
    return this.#held === undefined ? send() : hold(this.#held, AsyncResource.bind(send), given);
  }

  /** Runs `track`, which may replace `client.query`, and then the calls that were held. */
  release(track?: () => void): void {
    const client = this.#client;
    if (client.query === standIn) Reflect.deleteProperty(client, 'query');
    // A wrapper may call the stand-in, which must then not call the tracker again.
    const isWrapped = Object.hasOwn(client, 'query');
    try {
      track?.();
    } finally {
      if (!isWrapped && Object.hasOwn(client, 'query')) this.#trackedQuery = client.query as Callback;
      const held = this.#held ?? [];
      this.#held = undefined;
      for (const send of held) send();
    }
  }
}

function standIn(this: Client, ...given: unknown[]): unknown {
  const early = byClient.get(this);
  return early === undefined ? queryOfClass(this).apply(this, given) : early.query(given);
}

function queryOfClass(client: Client): Callback {
  return Object.getPrototypeOf(client).query;
}

/** Returns what `client.query` would return. */
function hold(held: (() => void)[], send: () => unknown, given: readonly unknown[]): unknown {
  const { submit, callback } = given[0] as QueryConfig;
  const result = new Promise((resolve) => {
    held.push(() => resolve((async () => send())()));
  });
  if (typeof submit === 'function') return given[0];
  return [callback, ...given].some((argument) => typeof argument === 'function') ? undefined : result;
}
