/** Lets `nuthatch explain` ask the reader for its secret, as a process does. It needs that to recognize the values in tags. */
import { hostTime, within } from '../../engines/index.js';
import type { Secret } from '../catalog/sealing.js';
import { askForSecret, type SecretRequest } from '../coordination/shared-secret.js';
import { PgDatabase } from '../pg/pg-database.js';

const MAX_WAIT_MS = 3_000;

/** Resolves to undefined if the database cannot be reached, or no reader answers in time. */
export async function secretOfReader(url: string, read: SecretRequest['read']): Promise<Secret | undefined> {
  const database = new PgDatabase({
    url,
    replicas: new Map(),
    publication: '',
    connection: {},
    onSent: () => {},
  });
  let isWanted = true;
  const asking = askForSecret({ database, time: hostTime, read, isWanted: () => isWanted });
  const secret = await within(
    hostTime,
    MAX_WAIT_MS,
    asking.catch(() => undefined),
    true,
  );
  isWanted = false;
  database.close();
  return secret;
}
