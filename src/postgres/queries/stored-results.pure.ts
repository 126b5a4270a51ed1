/**
 * The stored format `sql1` of a query's result. It is a string, because the cache's serializer may not support anything else:
 *
 *   [["id",16385,1,23,4,-1,"text"],["name",16385,2,25,-1,-1,"text"]]     the fields
 *   [["7","Ada"],["8",null]]                                             the rows, as PostgreSQL has printed them
 *
 * Each caller applies its own type parsers and row mode, so those are not part of the key.
 */

export const QUERY_FORMAT = 'sql1';
/** A larger result would displace hundreds of ordinary ones, and takes the process about as long to decode as to query. */
export const MAX_RESULT_LENGTH = 1_000_000;

/** These are the name, the table, the column, the type, its size and modifier, and the format. */
export type RawField = readonly [string, number, number, number, number, number, string];

const FIELD_LENGTH: number = 7;

export interface RawResult {
  readonly fields: readonly RawField[];
  readonly rows: readonly (readonly (string | null)[])[];
}

/** Returns undefined if the result is too large. */
export function encodeResult({ fields, rows }: RawResult): string | undefined {
  let length = 0;
  for (const row of rows) {
    for (const value of row) length += value?.length ?? 0;
    length += 3 * (row.length + 1);
    if (length > MAX_RESULT_LENGTH) return undefined;
  }
  return `${JSON.stringify(fields)}\n${JSON.stringify(rows)}`;
}

/** Decodes the results of one statement. Their fields rarely differ, and are often longer than their rows. */
export class ResultDecoder {
  #header = '';
  #fields: RawResult['fields'] = [];

  /** @throws If another program has written the value. */
  decode(stored: string): RawResult {
    const end = stored.indexOf('\n');
    if (end <= 0 || end !== this.#header.length || !stored.startsWith(this.#header)) {
      this.#fields = listsIn(stored.slice(0, end));
      // A slice would keep the whole result in memory.
      this.#header = JSON.stringify(this.#fields);
    }
    return { fields: this.#fields, rows: listsIn(stored.slice(end + 1), this.#fields.length) };
  }
}

function listsIn<List extends readonly unknown[]>(json: string, length = FIELD_LENGTH): List[] {
  const lists: List[] = JSON.parse(json);
  if (lists.every((list) => Array.isArray(list) && list.length === length)) return lists;
  throw new SyntaxError('The value is not the result of a query.');
}
