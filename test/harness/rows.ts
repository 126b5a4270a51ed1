/**
 * A compact format in which a child process reports millions of operations to its parent. Each operation is a row with
 * one number per field. The rows are concatenated, so the reader must know the number of fields.
 */

/** Reads the machine's monotonic clock, which all processes share. */
export const nowNs = (): number => Number(process.hrtime.bigint());

/** Collects rows until they are taken. */
export class Rows {
  #numbers: number[] = [];

  add(...fields: number[]): void {
    this.#numbers.push(...fields);
  }

  /** Returns all rows that were added since the last call. */
  take(): Float64Array {
    const rows = Float64Array.from(this.#numbers);
    this.#numbers = [];
    return rows;
  }
}

/** Yields each row as a view of its fields, without copying. */
export function* eachRow(numbers: Float64Array, fields: number): Generator<Float64Array> {
  for (let at = 0; at < numbers.length; at += fields) yield numbers.subarray(at, at + fields);
}

/** Returns the number of leading items that match, by a binary search. */
export function countWhile<T>(sorted: readonly T[], matches: (item: T) => boolean): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (matches(sorted[middle])) low = middle + 1;
    else high = middle;
  }
  return low;
}
