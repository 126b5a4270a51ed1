import type { CacheOptions } from '#layers/client';

let processes = 0;

/** Returns options with which a cache counts as a process of its own, although others in this process are like it. */
export function asOwnProcess(): Pick<CacheOptions, 'connection'> {
  return { connection: { clientName: `process-${++processes}` } };
}
