import type { Engine, EngineListener } from '../drivers/engine.js';
import type { ClientAdapter } from '../drivers/redis/existing-clients/client-adapter.js';
import { adapterFor, type ExistingClient } from '../drivers/redis/existing-clients/existing-client.js';
import {
  createExistingClientDriver,
  hasOwnCircuits,
} from '../drivers/redis/existing-clients/existing-client-driver.js';
import { createRandom } from '../random.js';
import { fixedSource } from '../routing/engine-source.js';
import { ServerNode } from '../routing/server-node.js';
import { hostTime } from '../time.js';
import { problemsOf, type Storage } from './storage.js';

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
    startEngine: (listener, options) => {
      const createDriver = (inner: EngineListener): Engine =>
        createExistingClientDriver(client, options, inner);
      if (hasOwnCircuits(adapter)) return createDriver(listener);
      return new ServerNode((inner) => fixedSource(createDriver(inner)), listener, {
        time: hostTime,
        random: createRandom(),
      });
    },
    feeds: {},
    keyPrefix: Buffer.from(adapter.keyPrefix).toString(),
  };
}
