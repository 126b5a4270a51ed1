/**
 * Replays traces on the store of a node, in this process. Each trace runs at four sizes under both policies, and again
 * at twice those sizes, to check the miss curve that the store has estimated.
 */
import { Block, KeyHash, Random } from '#layers/base';
import { type AllKeysPolicy, allKeysPolicies, MAX_STORE_BYTES, MEMORY_FACTORS, Store } from '#layers/store';
import { KEY_BYTES } from '../load/requests.js';
import { markdownTable } from '../results.js';
import { type Trace, totalBytes } from './traces.js';

/** The sizes of the cache, as shares of the bytes of all keys of a trace. */
const SHARES = [0.01, 0.05, 0.1, 0.25];
/** The smallest memory limit of a node. The values of a small trace are enlarged until 1 % of it is this much. */
const MIN_MEMORY_BYTES = 2 * 2 ** 20;

export interface StoreCase {
  readonly trace: string;
  readonly share: number;
  readonly policy: AllKeysPolicy;
  readonly missRatio: number;
  readonly twiceTheMemory: number;
  /** The estimates are undefined if the store had too little data. */
  readonly estimatedForTwice: number | undefined;
  readonly estimatedForOtherPolicy: number | undefined;
}

export function replayOnStores(trace: Trace): StoreCase[] {
  const sizes = trace.sizes.map((size) => Math.max(1, size));
  const scale = Math.ceil(MIN_MEMORY_BYTES / (SHARES[0] * totalBytes(sizes)));
  const scaled = { ...trace, sizes: sizes.map((size) => size * scale) };
  const footprint = totalBytes(scaled.sizes) + KEY_BYTES * trace.sizes.length;
  return allKeysPolicies.flatMap((policy) => {
    const runs = new Map<number, ReturnType<typeof replay>>();
    const at = (share: number) => {
      const run =
        runs.get(share) ?? replay(scaled, Math.min(MAX_STORE_BYTES, Math.round(share * footprint)), policy);
      runs.set(share, run);
      return run;
    };
    return SHARES.map((share) => ({
      trace: trace.name,
      share,
      policy,
      missRatio: at(share).missRatio,
      twiceTheMemory: at(2 * share).missRatio,
      estimatedForTwice: at(share).ratios?.[policy][MEMORY_FACTORS.indexOf(2)],
      estimatedForOtherPolicy: at(share).ratios?.[otherThan(policy)][MEMORY_FACTORS.indexOf(1)],
    }));
  });
}

/** Returns the misses of S3-FIFO relative to those of LRU, for each size of a trace. */
export function changesOf(cases: readonly StoreCase[], trace: string): number[] {
  return cases
    .filter((one) => one.trace === trace && one.policy === 's3fifo')
    .map((one) => one.missRatio / counterpartOf(one, cases).missRatio - 1);
}

export function policiesTable(cases: readonly StoreCase[]): string {
  const changes = [...new Set(cases.map(({ trace }) => trace))].map((trace) => changesOf(cases, trace));
  const row = (name: string, summarize: (ofTraces: number[]) => number): string[] => [
    name,
    ...SHARES.map((_, i) => changeText(summarize(changes.map((ofTrace) => ofTrace[i])))),
  ];
  return markdownTable(
    ['misses of S3-FIFO against LRU', ...SHARES.map((share) => `cache of ${100 * share} %`)],
    [
      row('best trace', (all) => Math.min(...all)),
      row('mean', mean),
      row('worst trace', (all) => Math.max(...all)),
    ],
  );
}

export function estimatesTable(cases: readonly StoreCase[]): string {
  const row = (name: string, errors: (number | undefined)[]): string[] => {
    const known = errors.flatMap((error) => (error === undefined ? [] : 100 * Math.abs(error)));
    const points = [mean(known), Math.max(...known)].map((value) =>
      known.length === 0 ? '' : value.toFixed(1),
    );
    return [name, ...points, `${errors.length - known.length} of ${errors.length}`];
  };
  const errorOf = (estimate: number | undefined, real: number) =>
    estimate === undefined ? undefined : estimate - real;
  return markdownTable(
    [
      'error of the estimated miss ratio, in percentage points',
      'mean',
      'largest',
      'cases with too little data',
    ],
    [
      ...allKeysPolicies.map((policy) =>
        row(
          `twice the memory, under ${policy}`,
          cases
            .filter((one) => one.policy === policy)
            .map((one) => errorOf(one.estimatedForTwice, one.twiceTheMemory)),
        ),
      ),
      row(
        'the other policy',
        cases.map((one) => errorOf(one.estimatedForOtherPolicy, counterpartOf(one, cases).missRatio)),
      ),
    ],
  );
}

export function changeText(change: number): string {
  const percent = (100 * change).toFixed(1);
  return Number(percent) === 0 ? '0.0 %' : `${change > 0 ? '+' : ''}${percent} %`;
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function replay({ keys, sizes }: Trace, maxBytes: number, eviction: AllKeysPolicy) {
  const store = new Store({
    maxBytes,
    eviction,
    estimatesMisses: true,
    hash: new KeyHash(1, 2),
    random: new Random(3),
  });
  const key = Block.ofLength(KEY_BYTES);
  const value = Block.ofLength(sizes.reduce((most, size) => Math.max(most, size)));
  for (const number of keys) {
    key.view.setInt32(0, number);
    if (store.read(0, key, 0, KEY_BYTES) === 0) store.set(0, key, 0, KEY_BYTES, value, 0, sizes[number], 0);
  }
  return { missRatio: store.stats.misses / keys.length, ratios: store.estimateMisses()?.ratios };
}

function otherThan(policy: AllKeysPolicy): AllKeysPolicy {
  return policy === 'lru' ? 's3fifo' : 'lru';
}

function counterpartOf({ trace, share, policy }: StoreCase, cases: readonly StoreCase[]): StoreCase {
  return cases.find(
    (one) => one.trace === trace && one.share === share && one.policy !== policy,
  ) as StoreCase;
}
