/** What a replication session delivers, and what it is told in return. log/pgoutput.ts decodes and encodes these. */

/** A position in the log is called an LSN. */
export type LogMessage =
  /** A transaction begins, or its next part does. */
  | { readonly kind: 'begin'; readonly xid: number }
  /** A part ends. */
  | { readonly kind: 'pause' }
  | { readonly kind: 'abort'; readonly xid: number }
  | { readonly kind: 'relation' }
  | ({ readonly kind: 'row' } & ChangedRow)
  | { readonly kind: 'truncate'; readonly relations: readonly number[] }
  | { readonly kind: 'message'; readonly prefix: string; readonly content: string }
  | { readonly kind: 'commit'; readonly xid: number; readonly lsn: bigint }
  | { readonly kind: 'keepalive'; readonly lsn: bigint; readonly wantsReply: boolean };

export interface LogPositions {
  readonly received: bigint;
  /** PostgreSQL may discard the log up to this position. With 0, the previous position stays in effect. */
  readonly confirmed: bigint;
}

export interface ChangedRow {
  /** The OID of the table or partition. */
  readonly relation: number;
  readonly isInsert: boolean;
  /** Returns the old and new values of a column, without nulls. The result is undefined if the log lacks one of them. */
  valuesOf(column: string): readonly string[] | undefined;
  /** Does the same for the new value alone. The log lacks it if it is stored out of line, and has not changed. */
  newValuesOf(column: string): readonly string[] | undefined;
}
