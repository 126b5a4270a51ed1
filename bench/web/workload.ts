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

export const READS_PER_REQUEST = 3;

const ZIPF_EXPONENT = 0.99;
const SEQUENCE_READS = 2 ** 21;
const SEED = 1;

export function zipfKeys(count: number): Keys {
  const zipf = new Zipf(count, ZIPF_EXPONENT, new SeededRandom(SEED));
  return { count, sequence: new Int32Array(SEQUENCE_READS).map(() => zipf.rank() - 1) };
}

export function uniformKeys(count: number): Keys {
  const random = new SeededRandom(SEED);
  return { count, sequence: new Int32Array(SEQUENCE_READS).map(() => random.below(count)) };
}

/**
 * Returns endless requests, of which one in `deleteEvery` changes a product. With 0, none does. A product changes as
 * often as it is read, relative to the others.
 */
export function traffic(sequence: Int32Array, deleteEvery: number): Requests {
  const random = new SeededRandom(SEED + 1);
  let requests = 0;
  let reads = 0;
  const next = (): number => sequence[reads++ % sequence.length];
  return () => {
    const changes = deleteEvery > 0 && ++requests % deleteEvery === 0;
    return {
      ids: [next(), next(), next()],
      changed: changes ? sequence[random.below(sequence.length)] : undefined,
    };
  };
}

/** Replaces the last read of each request, so that these reads go through all products in turn. */
export function withSweep({ count }: Keys, requests: Requests): Requests {
  let reads = 0;
  return () => {
    const request = requests();
    return request && { ...request, ids: [request.ids[0], request.ids[1], reads++ % count] };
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
