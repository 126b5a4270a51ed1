/**
 * Decides which of the addresses that an application connects to lead to a followed database. An address is asked only if its name
 * cannot tell, so that other databases are left alone.
 *
 *   the reader's own address                                 is followed
 *   NUTHATCH_POSTGRES_URL names another database             is not
 *   the database has a reader at another address             is followed if both lead to one server, as a pooler does
 *   it has none yet                                          is followed if it has the publication, and the role may replicate
 *
 * A wrong yes cannot cause a wrong result, because each connection is checked again before it is served (see pools/known-servers.ts).
 */
import { BoundedMap } from '../../base/index.js';
import { hostTime } from '../../engines/index.js';
import type { FollowOptions } from '../follow-postgres.js';
import { fieldsOfError } from '../pg/pg-failures.js';
import { type Login, statusOf } from './logins.js';

/** A new connection asks again after this time, so that a corrected set-up needs no restart. */
const RETRY_MS = 60_000;
/** An application may have a database for each tenant. Beyond this many addresses, the oldest answer is forgotten. */
const MAX_ADDRESSES = 1_000;

/** It is the login of the reader if the address is followed, and otherwise says why it is not. */
export type Decision = Login | string;

export class FollowedAddresses {
  readonly #options: FollowOptions;
  /** The login of NUTHATCH_POSTGRES_URL, if that is set. */
  readonly #given: Login | undefined;
  /** The logins of the application that serve as readers, by the names of their databases. */
  readonly #derived = new Map<string, Login>();
  readonly #decisions = new BoundedMap<string, { decision: Decision | Promise<Decision>; untilMs: number }>(
    MAX_ADDRESSES,
  );

  constructor(options: FollowOptions, given: Login | undefined) {
    this.#options = options;
    this.#given = given;
  }

  /** The promise never rejects. */
  decide(login: Login): Decision | Promise<Decision> {
    const reader = this.#readerOf(login);
    if (reader?.address === login.address) return reader;
    if (reader !== undefined && reader.database !== login.database)
      return `NUTHATCH_POSTGRES_URL names the database ${reader.database}. If a pooler has another name for that, give it the same one.`;
    const known = this.#decisions.get(login.address);
    if (known !== undefined && hostTime.now() < known.untilMs) return known.decision;

    const remember = (decision: Decision | Promise<Decision>, forMs: number): typeof decision => {
      this.#decisions.set(login.address, { decision, untilMs: hostTime.now() + forMs });
      return decision;
    };
    const asking = this.#ask(login).then(
      (decision) => remember(decision, typeof decision === 'string' ? RETRY_MS : Number.POSITIVE_INFINITY),
      (error) => {
        // In doubt, the writes of a connection should be announced.
        const assumed = this.#readerOf(login);
        return assumed === undefined ? remember(unanswered(error), 0) : remember(assumed, RETRY_MS);
      },
    );
    return remember(asking, Number.POSITIVE_INFINITY);
  }

  #readerOf({ database }: Login): Login | undefined {
    return this.#given ?? this.#derived.get(database);
  }

  async #ask(login: Login): Promise<Decision> {
    const { name = 'nuthatch', replicas = [] } = this.#options;
    const { server, isStandby, publication, mayReplicate, user } = await statusOf(login, name);
    const reader = this.#readerOf(login);
    if (isStandby)
      return reader !== undefined && replicas.length > 0
        ? reader
        : 'It is a standby. Set NUTHATCH_POSTGRES_URL, and list the standby as replicas in NUTHATCH_OPTIONS.';
    if (reader !== undefined) {
      const isSame = reader.address === login.address || (await statusOf(reader, name)).server === server;
      return isSame ? reader : `It is another server than ${reader.address}, which is followed.`;
    }
    if (publication === 'missing')
      return `It has no publication ${name}. If it should be cached, run nuthatch postgres setup.`;
    if (!mayReplicate)
      return `The role ${user} may not read its log. Set NUTHATCH_POSTGRES_URL to the URL of the role that nuthatch postgres setup creates.`;
    this.#derived.set(login.database, login);
    return login;
  }
}

function unanswered(error: unknown): string {
  return `It could not be asked whether it is set up. ${fieldsOfError(error).reason} Set NUTHATCH_POSTGRES_URL if this lasts.`;
}
