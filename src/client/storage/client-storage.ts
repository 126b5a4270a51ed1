import type { ClientAdapter } from '../drivers/redis/existing-clients/client-adapter.js';
import { adapterFor, type ExistingClient } from '../drivers/redis/existing-clients/existing-client.js';
import {
  createExistingClientDriver,
  hasOwnCircuits,
} from '../drivers/redis/existing-clients/existing-client-driver.js';
import { guarded, problemsOf, type Storage } from './storage.js';

/** Returns undefined and adds to `problems` if the client cannot be used. */
export function clientStorage(
  client: ExistingClient,
  isNearWanted: boolean,
  problems: string[],
): Storage | undefined {
  if (isNearWanted) {
    problems.push(
      'near needs a connection over which the server reports changes: give `url` instead of `redis`.',
    );
  }
  let adapter: ClientAdapter;
  try {
    adapter = adapterFor(client);
  } catch (error) {
    problems.push(problemsOf(error));
    return undefined;
  }
  return {
    startEngine: (host, options) =>
      hasOwnCircuits(adapter)
        ? createExistingClientDriver(client, options, host)
        : guarded(host, (inner) => createExistingClientDriver(client, options, inner)),
    feeds: {},
    keyPrefix: Buffer.from(adapter.keyPrefix).toString(),
  };
}
