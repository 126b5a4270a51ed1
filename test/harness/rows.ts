/**
 * Rows of numbers, in which a process reports millions of operations to another one. Each row has one number for each
 * field; the reader knows the number of fields.
 */

/** The machine's monotonic clock, which all processes share. */
export const nowNs = (): number => Number(process.hrtime.bigint());

/** Collects rows until they are taken. */
export class Rows {
  #numbers: number[] = [];

  add(...fields: number[]): void {
    this.#numbers.push(...fields);
  }

  /** All rows since the last call. */
  take(): Float64Array {
    const rows = Float64Array.from(this.#numbers);
    this.#numbers = [];
    return rows;
  }
}

/** Each row as a view of its fields. */
export function* eachRow(numbers: Float64Array, fields: number): Generator<Float64Array> {
  for (let at = 0; at < numbers.length; at += fields) yield numbers.subarray(at, at + fields);
}
