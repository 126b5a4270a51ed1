/** Reads the miss curves from `INFO eviction`, adds up those of the primaries, and says what they mean. */
import { readableShare } from '../../base/index.js';
import type { MissForecast } from '../../dashboard/index.js';
import {
  type AllKeysPolicy,
  allKeysPolicies,
  type EvictionPolicy,
  evictionPolicies,
  MEMORY_FACTORS,
  simulatedAs,
} from '../../store/index.js';

/** A smaller change of the misses is within the error of the estimate. */
const NOTABLE_CHANGE = 0.02;

const policyNames: Readonly<Record<AllKeysPolicy, string>> = { lru: 'LRU', s3fifo: 'S3-FIFO' };

/** The miss ratios at the sizes in MEMORY_FACTORS. */
type Curves = Readonly<Record<AllKeysPolicy, readonly number[]>>;

export interface NodeEviction {
  readonly policy: EvictionPolicy;
  /** False if the node has not reported the fields of its estimate. */
  readonly canEstimate: boolean;
  /** It is undefined if the node has too little data. */
  readonly estimate: { readonly reads: number; readonly curves: Curves } | undefined;
}

/** Takes the sections `memory` and `eviction`. Returns undefined if they are missing. */
export function evictionIn(info: ReadonlyMap<string, string>): NodeEviction | undefined {
  const policy = evictionPolicies.find((one) => one === info.get('eviction_policy'));
  if (policy === undefined)
    return info.has('maxmemory_policy')
      ? { policy: 'lru', canEstimate: false, estimate: undefined }
      : undefined;
  const curveOf = (name: AllKeysPolicy): number[] => {
    const ratios = new URLSearchParams(info.get(`miss_curve_${name}`)?.replaceAll(',', '&'));
    return MEMORY_FACTORS.map((factor) => Number(ratios.get(`${factor}x`) ?? Number.NaN));
  };
  const reads = Number(info.get('miss_curve_reads'));
  const curves = { lru: curveOf('lru'), s3fifo: curveOf('s3fifo') };
  const isValid = reads > 0 && [reads, ...curves.lru, ...curves.s3fifo].every(Number.isFinite);
  return { policy, canEstimate: true, estimate: isValid ? { reads, curves } : undefined };
}

/**
 * Returns undefined if no primary can estimate its misses. Each primary counts in proportion to its reads. If their
 * policies differ, only those with the more common one count. `volatile-lru` counts as LRU, but no other policy is suggested for it.
 */
export function missForecast(primaries: readonly (NodeEviction | undefined)[]): MissForecast | undefined {
  if (!primaries.some((one) => one?.canEstimate)) return undefined;
  const estimatesUnder = (name: AllKeysPolicy) =>
    primaries.flatMap((one) =>
      one !== undefined && simulatedAs(one.policy) === name ? (one.estimate ?? []) : [],
    );
  const policy = estimatesUnder('s3fifo').length > estimatesUnder('lru').length ? 's3fifo' : 'lru';
  const estimates = estimatesUnder(policy);
  if (2 * estimates.length < primaries.length)
    return { curves: [], sentences: ['There is too little data to estimate what more memory would save.'] };
  const allReads = estimates.reduce((sum, { reads }) => sum + reads, 0);
  const ratioAt = (name: AllKeysPolicy, memory: (typeof MEMORY_FACTORS)[number]): number => {
    const i = MEMORY_FACTORS.indexOf(memory);
    return estimates.reduce((sum, { reads, curves }) => sum + reads * curves[name][i], 0) / allReads;
  };
  const isVolatile = primaries.some((one) => one?.policy === 'volatile-lru');
  const others = isVolatile ? [] : allKeysPolicies.filter((name) => name !== policy);
  const changeTo = (ratio: number): string => changeText(ratio / ratioAt(policy, 1) - 1);
  // The estimates are noisy, but more memory never causes more misses.
  const [half, now, twice] = [ratioAt(policy, 0.5), ratioAt(policy, 1), ratioAt(policy, 2)];
  const sentences = [
    `With twice the memory you would have ${changeTo(Math.min(now, twice))}.`,
    `With half the memory you would have ${changeTo(Math.max(now, half))}.`,
    ...others.map((other) => `With \`--eviction ${other}\` you would have ${changeTo(ratioAt(other, 1))}.`),
    `Recently, ${readableShare(now, 1)} of the reads have missed.`,
  ];
  if (estimates.length < primaries.length)
    sentences.push(`This is based on ${estimates.length} of the ${primaries.length} shards.`);
  const curves = ([policy, ...others] as const).map((name) => ({
    policy: policyNames[name],
    points: MEMORY_FACTORS.map((memory) => ({
      memory,
      missRatio: Number(ratioAt(name, memory).toPrecision(3)),
    })),
  }));
  return { curves, sentences };
}

function changeText(change: number): string {
  if (!(Math.abs(change) >= NOTABLE_CHANGE)) return 'about as many misses';
  if (change >= 1) return `${(1 + change).toFixed(1)} times as many misses`;
  return `${Math.round(100 * Math.abs(change))}% ${change < 0 ? 'fewer' : 'more'} misses`;
}
