/** Implements the form of `increment` that loads a missing counter. One load serves all calls, in all processes. */
import { ClientError, shown } from '../../engines/index.js';
import type { CacheCore } from '../cache-core.js';
import type { Reader } from '../load/reader.js';
import type { ResolvedIncrement } from '../options/call-options.js';
import { outsideTransaction } from '../transactions/open-transaction.js';

/** A loaded counter can be gone again before it is incremented, if it is deleted at that very moment. */
const MAX_LOADS = 3;

/** The counter is the only record of its increments, so neither the off switch nor a transaction keeps it from being stored. */
export async function incrementOrLoad(
  { counters, offSwitch }: CacheCore,
  reader: Reader,
  { name, key }: { readonly name: string; readonly key: string },
  by: number,
  increment: ResolvedIncrement,
  load: () => unknown,
): Promise<number> {
  const options = {
    ttl: `${increment.ttlMs}ms`,
    tags: increment.tags,
    jitter: 0,
    // A reload would discard the increments since the last one.
    earlyRefresh: false,
    staleWhileRevalidate: 0,
    staleIfError: 0,
  };
  const read = (): Promise<unknown> =>
    reader.getOrLoad(key, async () => checkCount(key, await load()), options);
  for (let loads = 0; ; loads++) {
    const sum = await counters.increment(name, by, increment);
    if (sum !== undefined) return sum;
    if (loads === MAX_LOADS) {
      const message = `The counter '${key}' was loaded ${MAX_LOADS} times, but could not be stored, so nothing was counted. The server may be full, or the key may be deleted during each load.`;
      throw new ClientError('NO_LEASE', message);
    }
    await offSwitch.switchOnDuring(name, () => outsideTransaction(read));
  }
}

function checkCount(key: string, count: unknown): number {
  if (Number.isSafeInteger(count)) return count as number;
  const message = `The counter '${key}' must be loaded as a safe integer, but is ${typeof count === 'bigint' ? 'a bigint' : shown(count)}. Convert it with Number().`;
  throw new ClientError('ARGUMENT', message);
}
