/** The failures that the parts of a follower tell apart. pg/pg-failures.ts translates the errors of `pg` into them. */
import { ClientError } from '../../client/index.js';

/** Another process has taken the name of a slot first, the slot to copy has disappeared, or `url` has just switched. */
export class LostRace extends Error {}

/** The server has reached `max_connections`. */
export class TooManyConnections extends Error {}

/** A problem that ends by itself, when a transaction ends or a standby catches up. */
export class Delay extends Error {}

export const OLDER_TRANSACTION =
  'The log cannot be followed until the transactions that were already running have ended. To find them, run SELECT * FROM pg_stat_activity WHERE backend_xid IS NOT NULL; and check pg_prepared_xacts.';

export const RIVAL =
  'Another reader writes to this cache too, so its values are not used. If the cache follows several databases, such as those of staging and production, give each its own name option, or its own prefix. After a switch of the database, make sure that url leads to the new primary in every process, and restart those that still use the previous one.';

/** Returns the error for a mistake that only an operator can resolve. */
export function setupError(message: string, cause?: unknown): ClientError {
  return new ClientError('POSTGRES_SETUP', message, { cause });
}

export function isSetupError(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'POSTGRES_SETUP';
}
