/** The exported engines for standalone servers and for memory. Each is a thin adapter around a driver or a router. */
import type { RandomSource } from '../../base/index.js';
import type { CommandSender } from '../../engines/drivers/command-sender.js';
import type { DriverServer } from '../../engines/drivers/driver-connection.js';
import type { InvalidationKind } from '../../engines/drivers/invalidation-kind.pure.js';
import type { CacheMemory } from '../../engines/drivers/memory/cache-memory.js';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { NuthatchDriver, type NuthatchNode } from '../../engines/drivers/nuthatch/nuthatch-driver.js';
import { createRedisDriver } from '../../engines/drivers/redis/connect-redis.js';
import type { ExistingClient } from '../../engines/drivers/redis/existing-clients/supported-clients.js';
import type { CircuitOptions } from '../../engines/routing/circuit-breaker.pure.js';
import { ForwardingEngine, fixedSource } from '../../engines/routing/engine-source.js';
import { createExistingClientEngine } from '../../engines/routing/existing-clients/create-engine.js';
import type { RingNode } from '../../engines/routing/ring/ring-nodes.pure.js';
import { RingRouter, type RingRouterOptions } from '../../engines/routing/ring/ring-router.js';
import { ServerProbe } from '../../engines/routing/server-probe.js';
import type { TimeSource } from '../../engines/time/time-source.js';
import {
  ExportedEngine,
  InterceptableEngine,
  toExportedOptions,
  toHost,
  toInternalEngine,
  toInternalOptions,
  toListener,
} from './engine-adapters.js';
import type { Engine, EngineHost, EngineMaker, EngineMakers, EngineOptions } from './engine-types.js';

/** @deprecated Use `createCache({ memory })`. */
export class MemoryEngine extends ExportedEngine {
  constructor(memory: CacheMemory, options: EngineOptions, host: EngineHost) {
    super(new MemoryDriver(memory, toInternalOptions(options), toListener(host)));
  }
}

/** @deprecated Use `createCache({ url })`. */
export class NuthatchEngine extends ExportedEngine {
  readonly #driver: NuthatchDriver;

  constructor(server: DriverServer, options: EngineOptions, host: EngineHost, known?: NuthatchNode) {
    const driver = new NuthatchDriver(server, toInternalOptions(options), toListener(host), known);
    super(driver);
    this.#driver = driver;
  }

  get caller(): CommandSender | undefined {
    return this.#driver.caller;
  }

  hurry(): void {
    this.#driver.hurry();
  }
}

/** @deprecated Use `createCache({ url })`. */
export const makeRedisEngine: EngineMaker = (server, options, host, found) =>
  new ExportedEngine(createRedisDriver(server, toInternalOptions(options), toListener(host), found));

/** @deprecated Use `createCache({ redis: client })`. */
export function redisEngineOver(
  client: ExistingClient,
  options: EngineOptions,
  host: EngineHost,
  time?: TimeSource,
): Engine {
  return new ExportedEngine(
    createExistingClientEngine(client, toInternalOptions(options), toListener(host), time),
  );
}

/** @deprecated Use `createCache({ url })`, which detects the kind of server automatically. */
export class DetectEngine extends InterceptableEngine {
  constructor(server: DriverServer, options: EngineOptions, host: EngineHost, makers: EngineMakers) {
    const probe = new ServerProbe(server, toInternalOptions(options), toListener(host), {
      onFound: (found) => makers.found?.(options.node ?? 0, found),
      onDriverChanged: (driver) =>
        host.redirected?.(driver === undefined ? this : new ExportedEngine(driver)),
      createRedisDriver: (address, driverOptions, listener, found) =>
        toInternalEngine(makers.redis(address, toExportedOptions(driverOptions), toHost(listener), found)),
    });
    super(new ForwardingEngine(probe));
  }
}

/** @deprecated Use `createCache({ nodes })`. */
export interface RoutedEngineOptions {
  readonly nodes: readonly RingNode[];
  readonly make: (id: string, node: number, host: EngineHost) => Engine;
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly circuit?: CircuitOptions;
}

/** @deprecated Use `createCache({ nodes })`. */
export class RoutedEngine extends InterceptableEngine {
  readonly #router: RingRouter;

  constructor(options: RoutedEngineOptions, host: EngineHost) {
    const connect: RingRouterOptions['connect'] = (id, node, listener) =>
      fixedSource(toInternalEngine(options.make(id, node, toHost(listener))));
    const router = new RingRouter({ ...options, connect }, toListener(host));
    super(router);
    this.#router = router;
  }

  // These calls go to all nodes, so they do not use `pass`.

  override clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.#router.clear(prefix, deadlineMs);
  }

  override invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    return this.#router.invalidateTag(tag, kind, deadlineMs);
  }
}
