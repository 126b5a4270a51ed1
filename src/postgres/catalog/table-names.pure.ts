/** Tags have only the OIDs of tables, so the reader stores their names for `nuthatch explain`. The record is part of the format `pg1`. */

const TABLE_NAME = / (\d+)=(\S+)(?= )/g;

/**
 * Returns the record of the tables' names, such as ` 16385=public.users 16390=public.teams `. It is stored with the application's
 * serializer, which the command does not know. It therefore has only characters that no usual format escapes, and spaces separate it from
 * whatever a serializer adds.
 */
export function tableNamesRecord(tables: Iterable<{ readonly oid: number; readonly name: string }>): string {
  return ` ${[...tables].map(({ oid, name }) => `${oid}=${encodeURIComponent(name)} `).join('')}`;
}

/** Finds the names in the serialized record. It finds none if the serializer compresses or encrypts. */
export function tableNamesIn(serialized: string): Map<number, string> {
  try {
    return new Map(
      [...serialized.matchAll(TABLE_NAME)].map(([, oid, name]) => [Number(oid), decodeURIComponent(name)]),
    );
  } catch {
    return new Map();
  }
}
