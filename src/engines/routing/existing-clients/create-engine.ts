/** Creates the engine for an application's existing Redis client. Closing the engine leaves that client open. */
import {
  type Engine,
  type EngineListener,
  type EngineOptions,
  forwardingListener,
} from '../../drivers/engine.js';
import type { ClientAdapter } from '../../drivers/redis/existing-clients/client-adapter.js';
import { createExistingClientDriver } from '../../drivers/redis/existing-clients/create-driver.js';
import { ClientCaller } from '../../drivers/redis/existing-clients/existing-client-caller.js';
import { adapterFor, type ExistingClient } from '../../drivers/redis/existing-clients/supported-clients.js';
import { ClientOptionsError } from '../../errors/errors.js';
import { hostTime, type TimeSource } from '../../time/time-source.js';
import { CheckedEngine } from '../behind/checked-engine.js';
import { RoleWatch } from '../behind/role-watch.js';
import type { ReadsFrom } from '../cluster/cluster-routes.pure.js';
import { ClusterClientRouter } from './cluster-client-router.js';

interface ExistingClientOptions extends EngineOptions {
  readonly reads?: ReadsFrom;
}

/** Throws a ClientOptionsError if the client cannot be used, or if the `near` option asks for tracking. */
export function createExistingClientEngine(
  client: ExistingClient,
  options: ExistingClientOptions,
  listener: EngineListener,
  time: TimeSource = hostTime,
): Engine {
  const adapter = adapterFor(client);
  if (options.near?.trustsPushes) {
    throw new ClientOptionsError([
      `A near cache needs its own connection, because ${adapter.library} does not pass on invalidations. Pass a URL, or turn off the near cache.`,
    ]);
  }
  const inner = forwardingListener(listener, (...report) => {
    role?.connected(undefined, time.now());
    listener.onReachability(...report);
  });
  const router = hasOwnCircuitBreakers(adapter)
    ? new ClusterClientRouter(adapter, options, inner, time)
    : undefined;
  const sender = router?.caller ?? new ClientCaller(adapter, time);
  const engine = router ?? createExistingClientDriver(sender, options, inner, time);
  // A replica in a cluster redirects the scripts with which the cache reads.
  const mayBeReplica = !adapter.isCluster && (options.reads ?? 'primary') === 'primary';
  const role = mayBeReplica ? new RoleWatch(sender) : undefined;
  return role === undefined ? engine : new CheckedEngine(engine, { role }, time);
}

/**
 * Returns true if the engine for this client has its own circuit breakers. Such an engine does not need to be wrapped in
 * another circuit breaker.
 */
export function hasOwnCircuitBreakers(adapter: ClientAdapter): boolean {
  return adapter.isCluster || adapter.events === undefined;
}
