/** Runs the conformance suite on the memory driver, with one or several nodes and a clock that the test advances. */
import { CacheMemory, MemoryEngine, RoutedEngine, type RoutedEngineOptions } from '#layers/client';
import { toExportedOptions, toHost, toInternalEngine } from '#src/client/deprecated/engine-adapters.js';
import type { Engine, EngineListener, EngineOptions } from '#src/engines/drivers/engine.js';
import { MemoryDriver } from '#src/engines/drivers/memory/memory-driver.js';
import { fixedSource } from '#src/engines/routing/engine-source.js';
import { RingRouter, type RingRouterOptions } from '#src/engines/routing/ring/ring-router.js';
import type { TimeSource } from '#src/engines/time/time-source.js';
import { verifyStore } from '#src/store/store-checks.testkit.js';
import { Seeded } from '../harness/seeded.js';
import type { EngineWorld } from './world.js';

const MAX_BYTES = 64 * 2 ** 20;

/** With several ids, the engine is a ring over one memory for each id. */
export function memoryWorld(...ids: readonly string[]): () => Promise<EngineWorld> {
  return worldOf(ids, (memories, time, options, listener) => {
    const createDriver = (id: string, node: number, inner: EngineListener): Engine =>
      new MemoryDriver(memories.get(id) as CacheMemory, { ...options, node }, inner);
    if (ids.length === 1) return createDriver(ids[0], 0, listener);
    const connect: RingRouterOptions['connect'] = (...args) => fixedSource(createDriver(...args));
    return new RingRouter({ nodes: ids.map((id) => ({ id })), connect, time, random }, listener);
  });
}

/** The same ring, built from the deprecated exports. Each call and each report passes their adapters in both directions. */
export function deprecatedMemoryWorld(...ids: readonly string[]): () => Promise<EngineWorld> {
  return worldOf(ids, (memories, time, options, listener) => {
    const make: RoutedEngineOptions['make'] = (id, node, host) =>
      new MemoryEngine(memories.get(id) as CacheMemory, toExportedOptions({ ...options, node }), host);
    return toInternalEngine(
      new RoutedEngine({ nodes: ids.map((id) => ({ id })), make, time, random }, toHost(listener)),
    );
  });
}

type CreateEngine = (
  memories: ReadonlyMap<string, CacheMemory>,
  time: TimeSource,
  options: EngineOptions,
  listener: EngineListener,
) => Engine;

function worldOf(ids: readonly string[], createEngine: CreateEngine): () => Promise<EngineWorld> {
  return async () => {
    const { time, pass } = movableTime();
    const memories = new Map(ids.map((id) => [id, new CacheMemory({ maxBytes: MAX_BYTES, time })]));
    return {
      connect: (options, listener) => createEngine(memories, time, options, listener),
      pass,
      async stop() {
        for (const memory of memories.values()) verifyStore(memory.store);
      },
    };
  };
}

const seeded = new Seeded(1);
const random = { uint32: () => seeded.below(2 ** 32), below: (bound: number) => seeded.below(bound) };

function movableTime(): { time: TimeSource; pass: (ms: number) => Promise<void> } {
  let passedMs = 0;
  const time: TimeSource = {
    now: () => performance.now() + passedMs,
    later(run, ms, keepsAlive) {
      const timer = setTimeout(run, ms);
      if (!keepsAlive) timer.unref();
      return { cancel: () => clearTimeout(timer) };
    },
  };
  const pass = async (ms: number): Promise<void> => {
    passedMs += ms;
  };
  return { time, pass };
}
