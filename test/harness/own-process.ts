import type { CacheOptions } from '#layers/client';

let processes = 0;

/**
 * Returns options that make a cache behave like a separate process. Caches in one process that have the same servers,
 * prefix and groups would otherwise count as one.
 */
export function asOwnProcess(): Pick<CacheOptions, 'connection'> {
  return { connection: { clientName: `process-${++processes}` } };
}
