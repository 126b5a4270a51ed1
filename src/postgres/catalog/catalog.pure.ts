/**
 * Derives from PostgreSQL's catalog which tables can be followed, and by which columns. The reader and the loaders compute
 * their tags from this result alone, so all versions of an application agree on them.
 */

/** The result of `catalogQuery` in catalog-queries.ts. */
export interface CatalogFacts {
  /** Changes whenever anything in `tables` does. */
  readonly fingerprint: string;
  readonly tables: readonly TableFacts[];
}

/** A table that the publication lists by name, without a row filter or a column list. */
export interface TableFacts {
  /** The name with its schema, such as 'public.users'. */
  readonly name: string;
  /** Differs each time that the table is added to the publication, or the publication is altered. */
  readonly membership: string;
  readonly columns: readonly ColumnFacts[];
  /** The table itself, followed by its partitions. */
  readonly parts: readonly PartFacts[];
}

export interface ColumnFacts {
  readonly name: string;
  /** The name of the type in `pg_type`, or of the base type of a domain. */
  readonly type: string;
  /** It is also true under a `NOT NULL` constraint that has not been validated, because older rows can violate that. */
  readonly isNullable: boolean;
  readonly isGenerated: boolean;
  /** False if the collation or the encoding treats different strings as equal. */
  readonly isDeterministic: boolean;
}

export interface PartFacts {
  readonly oid: number;
  /** False if the publication can miss changes, as for an unlogged, foreign, distributed or columnar table, or one that inherits. */
  readonly isFollowable: boolean;
  /** True if the log describes rows with this relation's replica identity, or takes their old values from it. */
  readonly describesRows: boolean;
  /** The columns of the replica identity. Under `REPLICA IDENTITY FULL`, these are the indexed columns. */
  readonly keyColumns: readonly string[];
  /** True under `REPLICA IDENTITY FULL`. */
  readonly logsAllColumns: boolean;
  /** False if `REPLICA IDENTITY FULL` is invalid, which it is since PostgreSQL 18 with unpublished generated columns. */
  readonly allowsFull: boolean;
  /** False if PostgreSQL rejects updates and deletes, because the relation is published without a replica identity. */
  readonly hasIdentity: boolean;
}

export type KeyType = 'integer' | 'uuid' | 'text';

export interface Table {
  readonly name: string;
  readonly oid: number;
  /** The columns by which a value can depend on single rows. */
  readonly keys: ReadonlyMap<string, KeyType>;
  readonly facts: TableFacts;
  /** If this string differs, the rows may have changed without a trace in the log. */
  readonly definition: string;
}

export const KEY_TYPES: ReadonlyMap<string, KeyType> = new Map([
  ['int2', 'integer'],
  ['int4', 'integer'],
  ['int8', 'integer'],
  ['uuid', 'uuid'],
  ['text', 'text'],
  ['varchar', 'text'],
]);

export class Catalog {
  readonly facts: CatalogFacts;
  /** The tables that are published, but not followed until older transactions have ended. */
  readonly held: readonly string[];
  /** The fingerprint of the views, functions and policies. It is undefined unless the reader watches them. */
  readonly definitions: string | undefined;
  readonly tables = new Map<string, Table>();
  readonly #byOid = new Map<number, Table>();

  constructor(facts: CatalogFacts, held: readonly string[] = [], definitions?: string) {
    this.facts = facts;
    this.held = held;
    this.definitions = definitions;
    for (const found of facts.tables) {
      if (held.includes(found.name) || !this.canFollow(found)) continue;
      const { name, parts, columns } = found;
      const keys = new Map<string, KeyType>();
      for (const column of columns) {
        const type = this.keyTypeOf(column);
        if (type !== undefined && this.hasOldValue(found, column)) keys.set(column.name, type);
      }
      const table = { name, oid: parts[0].oid, keys, facts: found, definition: JSON.stringify(found) };
      this.tables.set(name, table);
      for (const { oid } of parts) this.#byOid.set(oid, table);
    }
  }

  canFollow({ parts }: TableFacts): boolean {
    return parts.every((part) => part.isFollowable);
  }

  /** Returns undefined if two values of the column can be equal although they are spelled differently. */
  keyTypeOf({ type, isDeterministic }: ColumnFacts): KeyType | undefined {
    return isDeterministic ? KEY_TYPES.get(type) : undefined;
  }

  /** Without the old value in the log, a row that changes this column would stay in the list of its old value. */
  hasOldValue({ parts }: TableFacts, { name, isGenerated }: ColumnFacts): boolean {
    const described = parts.filter((part) => part.describesRows);
    return !isGenerated && described.length > 0 && described.every((part) => part.keyColumns.includes(name));
  }

  /** Finds a table by the name that the application uses for it. */
  find(name: string): Table | undefined {
    return this.tables.get(`public.${name}`) ?? this.tables.get(name);
  }

  /** Finds the table to which a relation in the log belongs. A partition belongs to its root. */
  owner(oid: number): Table | undefined {
    return this.#byOid.get(oid);
  }

  /** Returns the names of the tables in `facts` that this catalog has not been following without interruption. */
  newlyPublished(facts: CatalogFacts): string[] {
    return facts.tables
      .filter((found) => this.canFollow(found))
      .filter(({ name, membership }) => this.tables.get(name)?.facts.membership !== membership)
      .map(({ name }) => name);
  }

  /** Returns both versions of each table that differs in the other catalog. */
  differences(other: Catalog): Table[] {
    return [...this.tables.values(), ...other.tables.values()].filter(
      ({ name }) => this.tables.get(name)?.definition !== other.tables.get(name)?.definition,
    );
  }
}
