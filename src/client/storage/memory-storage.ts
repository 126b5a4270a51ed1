import { BYTE_SIZE_FORMS, type ByteSize, byteCount } from '../../base/index.js';
import { shown } from '../call-options.js';
import { CacheMemory } from '../drivers/memory/cache-memory.js';
import { MemoryDriver } from '../drivers/memory/memory-driver.js';
import { changesOfMemory } from '../invalidate/change-feed.js';
import { problemsOf, type Storage } from './storage.js';

/** Returns undefined and adds to `problems` if the size is invalid. */
export function newMemoryStorage(given: ByteSize, problems: string[]): Storage | undefined {
  const maxBytes = byteCount(given);
  try {
    return memoryStorage(new CacheMemory({ maxBytes }));
  } catch (error) {
    problems.push(`memory.maxBytes is ${shown(given)}: give ${BYTE_SIZE_FORMS}; ${problemsOf(error)}`);
    return undefined;
  }
}

export function memoryStorage(memory: CacheMemory): Storage {
  return {
    startEngine: (host, engineOptions) => new MemoryDriver(memory, engineOptions, host),
    feeds: { startFeed: (prefix, changed) => changesOfMemory(memory, prefix, changed) },
  };
}
