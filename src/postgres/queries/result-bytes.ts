/** Estimates the memory of a result that a process keeps, together with its parsed rows (pg/result-templates.ts). */
import { arrayBytes, stringBytes } from '../../client/adapter-api.js';
import type { RawResult } from './stored-results.pure.js';

/** The objects of the entry, of its template, and of the result that `pg` has made. */
const RESULT_BYTES = 700;
/** A field is kept in raw form, as an object of `pg`, and as a column of the template. */
const FIELD_BYTES = 330;
/** A parsed text is the raw one, and an integer needs no memory of its own. A date and a float do. */
const PARSED_BYTES: Readonly<Record<number, number>> = { 700: 16, 701: 16, 1082: 112, 1114: 112, 1184: 112 };

/** The tags are not included. */
export function heapBytesOf({ fields, rows }: RawResult): number {
  let rowBytes = 2 * arrayBytes(fields.length);
  for (const [, , , type] of fields) rowBytes += PARSED_BYTES[type] ?? 0;
  let bytes =
    RESULT_BYTES + fields.length * FIELD_BYTES + 2 * arrayBytes(rows.length) + rows.length * rowBytes;
  for (const row of rows) for (const value of row) bytes += value === null ? 0 : stringBytes(value);
  return bytes;
}
