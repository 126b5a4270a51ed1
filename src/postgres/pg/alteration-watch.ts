/**
 * Notices a subclass or a wrapper of `pg.Client` that changes statements after the cache has seen them, for example by setting the
 * tenant's search path before each one. The key of a result would then lack that input. Tracers only add comments, or set the
 * application's name.
 */

import { warnOnce } from '../../engines/index.js';
import { describeText, formsOf } from '../analysis/query-text.pure.js';
import { settingsSetBy } from '../pools/session-settings.pure.js';
import { ALTERED } from '../queries/pass-reasons.pure.js';
import { queuedQueriesOf } from './pg-internals.js';
import type { TrackedClient } from './tracked-client.js';

const SETS_NAME = /^\s*set\s+application_name\b[^;]*;?$/i;

export class AlterationWatch {
  readonly #tracked: TrackedClient;
  #expected: string | undefined;

  /** Changes the protocol connection of the client in place. */
  constructor(tracked: TrackedClient) {
    this.#tracked = tracked;
    const { connection } = tracked.client;
    const { query, parse } = connection;
    connection.query = (text) => {
      this.#check(text);
      query.call(connection, text);
    };
    connection.parse = (statement, more) => {
      this.#check(statement.text);
      parse.call(connection, statement, more);
    };
  }

  /** From now on, only this text and the library's own statements may be sent. With undefined, anything may. */
  expect(text: string | undefined): void {
    // A client can have queries from before it was tracked.
    this.#expected = queuedQueriesOf(this.#tracked.client).length === 0 ? text : undefined;
  }

  #check(text: string): void {
    const { own, source } = this.#tracked;
    if (this.#expected === undefined || own.isWriting || this.isHarmless(String(text), this.#expected))
      return;
    source.altersStatements = true;
    warnOnce({
      code: 'POSTGRES_SETUP',
      kind: ALTERED.reason,
      message: `Queries are not cached. ${ALTERED.reason}`,
    });
  }

  /** This is public so that a mutant can override it. */
  isHarmless(text: string, expected: string): boolean {
    if (text === expected || SETS_NAME.test(text) || bare(text) === bare(expected)) return true;
    const { kind, mayChangeSession } = describeText(text);
    return kind === 'control' && !mayChangeSession && settingsSetBy(text, []).length === 0;
  }
}

function bare(text: string): string {
  return formsOf(text).exact.replace(/ ?;$/, '');
}
