/** The requests of the web benchmark. Every row receives the same sequence. */
import { Zipf } from '../load/zipf.js';
import { SeededRandom } from '../random.js';

export interface PageRequest {
  readonly ids: readonly [number, number, number];
  /** The product that changes, and that the request invalidates before it reads. */
  readonly changed?: number | undefined;
}

/** Returns the next request, or undefined if there are no more. */
export type Requests = () => PageRequest | undefined;

export interface Keys {
  /** The products are numbered from 0 to `count - 1`. */
  readonly count: number;
  /** The products in the order in which they are read. After the last one, the sequence starts again. */
  readonly sequence: Int32Array;
}

const ZIPF_EXPONENT = 0.99;
const ZIPF_READS = 2 ** 21;
const REQUESTS_PER_INVALIDATION = 50;
const SEED = 1;

export function zipfKeys(count: number): Keys {
  const zipf = new Zipf(count, ZIPF_EXPONENT, new SeededRandom(SEED));
  return { count, sequence: new Int32Array(ZIPF_READS).map(() => zipf.rank() - 1) };
}

/** Returns endless requests. A product changes as often as it is read, relative to the others. */
export function traffic({ sequence }: Keys, invalidates: boolean): Requests {
  const random = new SeededRandom(SEED + 1);
  let requests = 0;
  let reads = 0;
  const next = (): number => sequence[reads++ % sequence.length];
  return () => {
    const changes = invalidates && ++requests % REQUESTS_PER_INVALIDATION === 0;
    return {
      ids: [next(), next(), next()],
      changed: changes ? sequence[random.below(sequence.length)] : undefined,
    };
  };
}

/** Returns requests that read every product once. */
export function sweep({ count }: Keys): Requests {
  let reads = 0;
  const next = (): number => reads++ % count;
  return () => (reads < count ? { ids: [next(), next(), next()], changed: undefined } : undefined);
}

/** Ends the requests after this many. */
export function take(count: number, requests: Requests): Requests {
  let left = count;
  return () => (left-- > 0 ? requests() : undefined);
}

/** Ends the requests when this time has passed. */
export function during(seconds: number, requests: Requests): Requests {
  const endMs = performance.now() + seconds * 1000;
  return () => (performance.now() < endMs ? requests() : undefined);
}
