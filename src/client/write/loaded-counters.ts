/** Implements the form of `increment` that loads a missing counter. One load serves all calls, in all processes. */
import { ClientError, shown } from '../../engines/index.js';
import type { Reader } from '../load/reader.js';
import type { Outcome } from '../observe/outcomes.js';
import type { ResolvedIncrement } from '../options/call-options.js';

/** A loaded counter can be gone again before it is incremented, if it is deleted at that very moment. */
const MAX_LOADS = 3;

/** @param add Increments the counter, or resolves to undefined if it is missing. */
export async function incrementOrLoad(
  reader: Reader,
  key: string,
  by: number,
  { ttlMs, tags }: ResolvedIncrement,
  load: () => unknown,
  add: () => Promise<number | undefined>,
): Promise<number> {
  let outcome: Outcome | undefined;
  const options = {
    ttl: `${ttlMs}ms`,
    tags,
    jitter: 0,
    // A reload would discard the increments since the last one.
    earlyRefresh: false,
    staleWhileRevalidate: 0,
    staleIfError: 0,
    onOutcome: (last: Outcome) => void (outcome = last),
  };
  let sum = await add();
  for (let loads = 1; sum === undefined; loads++) {
    const loaded = checkCount(
      key,
      await reader.getOrLoad(key, async () => checkCount(key, await load()), options),
    );
    sum = await add();
    if (outcome === 'bypass' || loads === MAX_LOADS) sum ??= loaded + by;
  }
  return sum;
}

function checkCount(key: string, count: unknown): number {
  if (Number.isSafeInteger(count)) return count as number;
  const message = `The counter '${key}' must be loaded as a safe integer, but is ${typeof count === 'bigint' ? 'a bigint' : shown(count)}. Convert it with Number().`;
  throw new ClientError('ARGUMENT', message);
}
