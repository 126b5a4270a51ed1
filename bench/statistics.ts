/** The mean of the two middle values if their number is even; NaN without values. */
export function median(values: readonly number[]): number {
  if (values.length === 0) return Number.NaN;
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] as number;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] as number) + upper) / 2;
}

/** Returns the smallest value that this share (such as 0.99) of the values does not exceed, or NaN without values. */
export function percentile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(values.length * share) - 1] ?? Number.NaN;
}

/** The median with the smallest and largest value. */
export interface Spread {
  readonly min: number;
  readonly median: number;
  readonly max: number;
}

/** `cut` leaves out this share of the values at both ends. */
export function spread(values: readonly number[], cut = 0): Spread {
  const left = Math.floor(values.length * cut);
  const kept = [...values].sort((a, b) => a - b).slice(left, values.length - left);
  return { min: Math.min(...kept), median: median(kept), max: Math.max(...kept) };
}

/** Ratios are taken within each round, which removes noise that lasts longer than a round. */
export function ratioSpread(ours: readonly number[], theirs: readonly number[], cut = 0): Spread {
  if (ours.length !== theirs.length) throw new Error(`${ours.length} rounds against ${theirs.length}`);
  return spread(
    ours.map((value, round) => value / (theirs[round] as number)),
    cut,
  );
}

export interface Estimate {
  readonly mean: number;
  /** Half the width of the 95 % confidence interval of the mean. It is NaN for a single value. */
  readonly margin: number;
}

export function estimateMean(values: readonly number[]): Estimate {
  const count = values.length;
  const mean = values.reduce((sum, value) => sum + value, 0) / count;
  const variance = values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (count - 1);
  // This is within 2 % of the quantile of Student's t distribution for four values or more.
  const t = 1.96 + 2.4 / (count - 2);
  return { mean, margin: t * Math.sqrt(variance / count) };
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
