/** Runs the conformance suite on the memory driver, with one or several nodes and a clock that the test advances. */
import { CacheMemory } from '#layers/client';
import type { Engine, EngineListener, EngineOptions } from '#src/client/drivers/engine.js';
import { MemoryDriver } from '#src/client/drivers/memory/memory-driver.js';
import { RingRouter } from '#src/client/routing/ring/ring-router.js';
import type { TimeSource } from '#src/client/time.js';
import { Seeded } from '../harness/seeded.js';
import type { EngineWorld } from './world.js';

const MAX_BYTES = 64 * 2 ** 20;

/** With several ids, the engine routes keys among several nodes, each of which has its own memory. */
export function memoryWorld(...ids: readonly string[]): () => Promise<EngineWorld> {
  return async () => {
    const { time, pass } = movableTime();
    const memories = new Map(ids.map((id) => [id, new CacheMemory({ maxBytes: MAX_BYTES, time })]));
    const connect = (options: EngineOptions, host: EngineListener): Engine => {
      const make = (id: string, node: number, inner: EngineListener): Engine =>
        new MemoryDriver(memories.get(id) as CacheMemory, { ...options, node }, inner);
      if (ids.length === 1) return make(ids[0], 0, host);
      return new RingRouter({ nodes: ids.map((id) => ({ id })), make, time, random }, host);
    };
    return {
      connect,
      pass,
      async stop() {
        for (const memory of memories.values()) memory.store.verify();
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
