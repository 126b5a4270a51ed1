/** Makes a followed read for which the option `verify` is due. Its caller waits until one of its hits has been checked. */
import type { Cache, ReadOptions } from '../../client/index.js';
import type { Verifier } from '../follower/verifier.js';

type Key = string | number;

export interface VerifiedRead<T, O extends ReadOptions> {
  readonly keys: readonly Key[];
  readonly options: O | undefined;
  /** The part of the cache that holds the trusted values. */
  readonly values: Cache;
  /** The prefix that `part()` has added. */
  readonly part: string;
  read(options: O): Promise<T>;
  /** Runs the loader for one key, and stores nothing. It calls `onPrivate` if the result says nothing about the stored value. */
  reload(key: Key, options: O, onPrivate: () => void): Promise<unknown>;
}

export async function readAndVerify<T, O extends ReadOptions>(
  verifier: Verifier,
  { keys, options, values, part, read, reload }: VerifiedRead<T, O>,
): Promise<T> {
  const hits: string[] = [];
  const onOutcome: ReadOptions['onOutcome'] = (outcome, key) => {
    if (outcome === 'hit' || outcome === 'near') hits.push(key);
    return options?.onOutcome?.(outcome, key);
  };
  const result = await read({ ...options, onOutcome } as O);
  const hit = hits[Math.floor(Math.random() * hits.length)];
  const key = keys.find((one) => String(one) === hit);
  if (key === undefined) return result;
  const isStale = await verifier.check({
    subject: `The value of '${part}${key}'`,
    causes:
      'Its loader may read a table that dependsOn or the option functions leaves out, or use another cache, or its key may lack an argument of the loader. Check what followed.explain() lists for the key. Rows without ORDER BY can also cause this.',
    peek: () => values.peek(hit),
    discard: () => values.delete(hit),
    async load() {
      let isPrivate = false;
      const value = await reload(key, { ...options, onOutcome: undefined } as O, () => {
        isPrivate = true;
      });
      return isPrivate ? undefined : { value };
    },
  });
  return isStale ? read({ ...options, onOutcome: undefined } as O) : result;
}
