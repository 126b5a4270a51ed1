/**
 * Computes the key of a result from everything that tells two results apart. Users cannot name these keys, so no mistake of theirs may
 * make two different results share one. docs/internals/cached-queries.md lists the inputs.
 */
import { digestOf } from '../catalog/digests.js';
import type { KnownServers } from '../pools/known-servers.js';
import type { QuerySource } from '../pools/sent-query.js';
import type { SessionFacts } from '../pools/session-facts.js';
import type { Read } from './statements.js';
import type { CalledFunctions } from './verdicts.js';

export interface KeyInputs {
  readonly read: Read;
  /** The parameters as they are sent, in JSON. */
  readonly values: string;
  readonly source: QuerySource;
  readonly session: SessionFacts;
  readonly functions: CalledFunctions | undefined;
}

export class ResultKeys {
  readonly #servers: KnownServers;
  readonly #sessionDigests = new WeakMap<SessionFacts, string>();

  constructor(servers: KnownServers) {
    this.#servers = servers;
  }

  /** Returns the key of a result in memory. Its key in the cache is a keyed digest of this name. */
  nameOf({ read, values, source, session, functions }: KeyInputs): string {
    const functionInputs = functions
      ? `${this.declarationsOf(source)} ${this.hasPrivateState(session)} ${this.tuningOf(session)}`
      : '';
    // None of the parts can contain a zero byte.
    return `${this.databaseOf(session)}\0${this.digestOfSession(session)}\0${functionInputs}\0${read.digest}${values}`;
  }

  // The other methods are public so that mutants can override them.

  databaseOf({ server }: SessionFacts): string {
    return this.#servers.primaryOf(server);
  }

  digestOfSession(session: SessionFacts): string {
    let digest = this.#sessionDigests.get(session);
    if (digest === undefined) {
      digest = digestOf(session.signature);
      this.#sessionDigests.set(session, digest);
    }
    return digest;
  }

  /** They decide the tags of a result, so a result that lacks a table must not be found by a process that lists it. */
  declarationsOf({ declared }: QuerySource): string {
    return declared.digest;
  }

  /** A function may return something else on a connection that has such state, even if a connection without it can store its result. */
  hasPrivateState(session: SessionFacts): boolean {
    return hasPrivateState(session);
  }

  tuningOf({ tuning }: SessionFacts): string {
    return tuning;
  }
}

/** Returns true if a connection has something that any function of the application could read. */
export function hasPrivateState({ customSettings, temporary }: SessionFacts): boolean {
  return customSettings.length > 0 || temporary?.length !== 0;
}
