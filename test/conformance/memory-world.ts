/** Runs the conformance suite on the memory driver, with one or several nodes and a clock that the test advances. */
import { CacheMemory } from '#layers/client';
import type { Engine, EngineListener } from '#src/engines/drivers/engine.js';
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
  return async () => {
    const { time, pass } = movableTime();
    const memories = new Map(ids.map((id) => [id, new CacheMemory({ maxBytes: MAX_BYTES, time })]));
    return {
      connect(options, listener) {
        const createDriver = (id: string, node: number, inner: EngineListener): Engine =>
          new MemoryDriver(memories.get(id) as CacheMemory, { ...options, node }, inner);
        if (ids.length === 1) return createDriver(ids[0], 0, listener);
        const connect: RingRouterOptions['connect'] = (...args) => fixedSource(createDriver(...args));
        return new RingRouter({ nodes: ids.map((id) => ({ id })), connect, time, random }, listener);
      },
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
