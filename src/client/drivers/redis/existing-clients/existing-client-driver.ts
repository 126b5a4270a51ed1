/** The engine for a client of the application, which stays open when the engine is closed. */

import { ClientError, ClientOptionsError, ReplyFailure } from '../../../errors.js';
import { createRandom } from '../../../random.js';
import { ResponsiveStopwatch } from '../../../responsive-time.js';
import { hostTime, type TimeSource } from '../../../time.js';
import type { Engine, EngineListener, EngineOptions } from '../../engine.js';
import { PolledWaits } from '../polled-waits.js';
import { RedisDriver } from '../redis-driver.js';
import type { GuardTag } from '../redis-driver-parts.js';
import type { ClientAdapter } from './client-adapter.js';
import { ClientCaller } from './client-caller.js';
import { ClusterClientDriver } from './cluster-client-driver.js';
import { adapterFor, type ExistingClient } from './existing-client.js';

const READY_MS = 2_000;
const POLL_MS = 20;

/** Throws a ClientOptionsError if the client cannot be used, or `tracks` is set. */
export function createExistingClientDriver(
  client: ExistingClient,
  options: EngineOptions,
  host: EngineListener,
  time: TimeSource = hostTime,
): Engine {
  const adapter = adapterFor(client);
  if (options.tracks) {
    throw new ClientOptionsError([
      `a near cache needs a connection of its own, since ${adapter.library} does not pass on invalidations; give a URL, or switch the near cache off.`,
    ]);
  }
  return hasOwnCircuits(adapter)
    ? new ClusterClientDriver(adapter, options, host, time, engineOver)
    : engineOver(new ClientCaller(adapter, time), options, host, time);
}

/** Whether the engine has circuits itself, and needs none around it. */
export function hasOwnCircuits(adapter: ClientAdapter): boolean {
  return adapter.isCluster || adapter.events === undefined;
}

/** An engine without a circuit breaker. */
export function engineOver(
  caller: ClientCaller,
  options: EngineOptions,
  host: EngineListener,
  time: TimeSource,
  guardTag?: GuardTag,
): RedisDriver {
  const random = createRandom();
  const engine = new RedisDriver(
    {
      caller,
      readsDirectly: caller.isOfOneServer,
      time,
      guardTag,
      keyPrefix: caller.keyPrefix,
      waits: (woken, { look }) => new PolledWaits(time, random, woken, look),
      description: `redis over ${caller.library}`,
      ready: async () => {
        await becomesReady(caller, time);
        const runScript = (...keys: string[]) =>
          caller.call(['EVAL', 'return 1', keys.length, ...keys], { deadlineMs: READY_MS });
        // Some services refuse scripts without keys. Others restrict the keys of a user, so that is tried first.
        await runScript().catch((error) =>
          error instanceof ReplyFailure ? runScript('ready') : Promise.reject(error),
        );
      },
      close: () => caller.close(),
    },
    options,
    host,
  );
  caller.listen((problem) => {
    host.onReachability(problem, options.node ?? 0);
    if (problem === undefined) engine.connected();
    else engine.disconnected();
  });
  return engine;
}

function becomesReady(caller: ClientCaller, time: TimeSource): Promise<void> {
  const stopwatch = new ResponsiveStopwatch(time);
  return new Promise<void>((resolve, reject) => {
    const look = (): void => {
      if (caller.end !== undefined) reject(caller.end);
      else if (caller.isReady) resolve();
      else if (stopwatch.elapsedMs < READY_MS) time.later(look, POLL_MS, true);
      else {
        const message = `the client of ${caller.library} was not connected within ${READY_MS} ms; connect it first`;
        reject(new ClientError('CONNECT_FAILED', message));
      }
    };
    look();
  }).finally(() => stopwatch.stop());
}
