import { BYTE_SIZE_FORMS, type ByteSize, byteCount } from '../../base/index.js';
import { CacheMemory } from '../drivers/memory/cache-memory.js';
import { MemoryDriver } from '../drivers/memory/memory-driver.js';
import { problemsOf, shown } from '../errors/option-problems.js';
import { changesOfMemory } from '../feeds/change-feed.js';
import { busOfMemory } from '../feeds/message-bus.js';
import { fixedSource } from '../routing/engine-source.js';
import type { Storage } from './storage.js';

/** Creates a new in-memory storage. If the size is invalid, a message is added to `problems` instead. */
export function createMemoryStorage(given: ByteSize, problems: string[]): Storage | undefined {
  const maxBytes = byteCount(given);
  try {
    return memoryStorage(new CacheMemory({ maxBytes }));
  } catch (error) {
    problems.push(
      Number.isNaN(maxBytes)
        ? `memory.maxBytes must be a size, but is ${shown(given)}. Pass ${BYTE_SIZE_FORMS}.`
        : `memory.${problemsOf(error)}`,
    );
    return undefined;
  }
}

export function memoryStorage(memory: CacheMemory): Storage {
  return {
    startEngine: (listener, engineOptions) => fixedSource(new MemoryDriver(memory, engineOptions, listener)),
    feeds: {
      isInMemory: true,
      startFeed: (prefix, changed) => changesOfMemory(memory, prefix, changed),
      joinBus: (prefix, id, member, listener) => busOfMemory(memory, `${id} ${prefix}`, member, listener),
    },
  };
}
