/** Reports the invalidations that a cache has given up, for its own servers or for those of another region. */
import { warnOnExit } from '../../engines/index.js';
import { keyOf } from '../keys/key-names.js';
import type { Events } from '../observe/events.js';
import type { PendingInvalidation } from './retry-queue.pure.js';

export type Named = Pick<PendingInvalidation, 'scope' | 'name' | 'batch'>;

interface Reporting {
  readonly prefix: string;
  readonly events: Events;
}

/**
 * Emits `invalidationsLost`, and returns true if the event has a listener.
 *
 * @param region The address of the servers that have missed the invalidations.
 */
export function emitLost(cache: Reporting, region: string, lost: readonly Named[]): boolean {
  const toKey = (name: string): string => keyOf(cache, name);
  const { keys, prefixes } = namesIn(lost);
  return cache.events.emit('invalidationsLost', {
    region,
    keys: keys.map(toKey),
    prefixes: prefixes.map(toKey),
  });
}

/** Without a listener, this warns synchronously, because the process usually exits right after `close`. */
export function reportLostOnClose(cache: Reporting, region: string, lost: readonly Named[]): void {
  if (lost.length === 0 || emitLost(cache, region, lost)) return;
  const { keys, prefixes } = namesIn(lost);
  warnOnExit({
    code: 'INVALIDATIONS_LOST',
    message: `The cache was closed before ${region} acknowledged all invalidations (${keys.length + prefixes.length} lost), so stale values may be read until they expire. To wait longer, raise invalidationDeadline. To learn the keys, listen for the invalidationsLost event.`,
  });
}

/** A key is listed once, even if several batches have it. */
export function namesIn(records: readonly Named[]): { keys: string[]; prefixes: string[] } {
  const keys = records.flatMap(({ scope, name, batch }) =>
    scope === 'key' ? name : [...(batch?.keys ?? [])],
  );
  const prefixes = records.filter(({ scope }) => scope === 'prefix' || scope === 'clear');
  return { keys: [...new Set(keys)], prefixes: prefixes.map(({ name }) => name) };
}
