/**
 * A function such as `log_in($1)` can set the tenant, and a connection can only be asked for settings whose names are known. So before
 * the first statement of a loader, a pool lists those that the database names, and again whenever the definitions have changed.
 */
import { hostTime } from '../../engines/index.js';
import { NAMED_SETTINGS, namedSettingsIn } from '../analysis/settings.pure.js';
import type { PoolSettings } from '../pools/session-settings.pure.js';
import type { OwnQueries } from './own-queries.js';

const IN_CATALOG = { text: `SELECT pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true)` };
const RETRY_MS = 30_000;

export class NamedSettings {
  readonly #settings: PoolSettings;
  /** It is undefined until the first attempt has ended. */
  #latest: { readonly definitions: string | undefined; readonly untilMs: number } | undefined;

  constructor(settings: PoolSettings) {
    this.#settings = settings;
  }

  /** Returns true if it has sent a request. The connection must not be in a transaction, which a failure would abort. */
  ask(queries: OwnQueries, definitions: string | undefined): boolean {
    const latest = this.#latest;
    if (latest !== undefined && latest.definitions === definitions && hostTime.now() < latest.untilMs)
      return false;
    const pending = { definitions, untilMs: hostTime.now() + RETRY_MS };
    // The request can wait for the locks of a migration, so only one connection repeats it.
    this.#latest &&= pending;
    queries.send([IN_CATALOG, NAMED_SETTINGS], (error, text) => {
      const isKnown = error === undefined && this.#read(text);
      this.#latest = isKnown ? { definitions, untilMs: Number.POSITIVE_INFINITY } : pending;
    });
    return true;
  }

  /** Returns false if the answer is malformed. */
  #read(answer: string): boolean {
    try {
      this.#settings.noteNamed(namedSettingsIn(answer));
      return true;
    } catch {
      return false;
    }
  }
}
