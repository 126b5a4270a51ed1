/** The requests of the web benchmark. Every row receives the same sequence. */
import { Zipf } from '../load/zipf.js';
import { SeededRandom } from '../random.js';

export interface PageRequest {
  readonly ids: readonly [number, number, number];
  /** The product that changes, and that the request invalidates before it reads. */
  readonly changed?: number | undefined;
  /** The time of `performance.now()` at which to send the request. Without it, the request is sent at once. */
  readonly dueMs?: number;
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
/** The database has this many products beyond those of the workload, for `withExtraDeletes`. */
export const SPARE_PRODUCTS = 500;
export const ZIPF_EXPONENT = 0.99;

const SEQUENCE_READS = 2 ** 21;
const EXTRA_DELETE_EVERY = 4;
/** The reads of a product are this many requests apart, so that they do not overlap. */
const REVISIT_DISTANCE = 100;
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
export function traffic({ sequence }: Keys, deleteEvery: number): Requests {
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

/**
 * Makes some requests delete a spare product and read it again. The products of the workload do not change more often
 * than before, because a near cache would adapt to that.
 */
export function withExtraDeletes({ count }: Keys, requests: Requests): Requests {
  let sent = 0;
  return () => {
    const request = requests();
    if (request === undefined || request.changed !== undefined || ++sent % EXTRA_DELETE_EVERY !== 0)
      return request;
    const spare = count + ((sent / EXTRA_DELETE_EVERY) % SPARE_PRODUCTS);
    return { ids: [request.ids[0], request.ids[1], spare], changed: spare };
  };
}

/** Returns endless requests that go through all products, and read each one three times in close succession. */
export function revisits({ count }: Keys): Requests {
  let first = 0;
  return () => {
    const idAt = (visit: number): number => (first + visit * REVISIT_DISTANCE) % count;
    first++;
    return { ids: [idAt(0), idAt(1), idAt(2)] };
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

/** Schedules the requests at even intervals from now on. */
export function atRate(perSecond: number, requests: Requests): Requests {
  const startMs = performance.now();
  let count = 0;
  return () => {
    const request = requests();
    return request && { ...request, dueMs: startMs + (1000 * ++count) / perSecond };
  };
}

/** Ends the requests when this time has passed. There is at least one, because all results are divided by their number. */
export function during(seconds: number, requests: Requests): Requests {
  const endMs = performance.now() + seconds * 1000;
  let count = 0;
  return () => (count++ === 0 || performance.now() < endMs ? requests() : undefined);
}
