import type { EngineListener } from '../drivers/engine.js';
import type { ClientAdapter } from '../drivers/redis/existing-clients/client-adapter.js';
import { adapterFor, type ExistingClient } from '../drivers/redis/existing-clients/supported-clients.js';
import { problemsOf } from '../errors/option-problems.js';
import type { ReadsFrom } from '../routing/cluster/cluster-routes.pure.js';
import { type EngineSource, fixedSource } from '../routing/engine-source.js';
import {
  createExistingClientEngine,
  hasOwnCircuitBreakers,
} from '../routing/existing-clients/create-engine.js';
import { ServerNode } from '../routing/server-node.js';
import { createRandom } from '../time/random.js';
import { hostTime } from '../time/time-source.js';
import type { Storage } from './storage.js';

/** Creates the storage for an existing Redis client. If the client cannot be used, a message is added to `problems`. */
export function clientStorage(
  client: ExistingClient,
  reads: ReadsFrom,
  problems: string[],
): Storage | undefined {
  let adapter: ClientAdapter;
  try {
    adapter = adapterFor(client);
  } catch (error) {
    problems.push(problemsOf(error));
    return undefined;
  }
  return {
    startEngine: (listener, options) => {
      const connect = (inner: EngineListener): EngineSource =>
        fixedSource(createExistingClientEngine(client, { ...options, reads }, inner));
      if (hasOwnCircuitBreakers(adapter)) return connect(listener);
      return fixedSource(new ServerNode(connect, listener, { time: hostTime, random: createRandom() }));
    },
    feeds: {},
    keyPrefix: Buffer.from(adapter.keyPrefix).toString(),
  };
}
