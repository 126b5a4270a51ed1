/** What `nuthatch postgres setup` knows about a database, in addition to its ServerStatus. setup-queries.ts reads it. */
import { identifier } from '../catalog/sql-text.pure.js';
import type { Obstacle } from '../catalog/table-advice.pure.js';
import type { ServerStatus } from '../database/server-rules.pure.js';

/** The names that the options of the command choose. */
export interface Names {
  /** The name of the publication. */
  readonly name: string;
  readonly role: string;
}

export const DEFAULT_NAMES: Names = { name: 'nuthatch', role: 'cache_reader' };

export type SettingName = 'wal_level' | 'max_replication_slots' | 'max_wal_senders';

export interface SetupFacts {
  readonly status: ServerStatus;
  /** The administrators' role of a managed host, by which that host is recognized. See hosts.pure.ts. */
  readonly hostRole: string | null;
  readonly settings: Readonly<Record<SettingName, SettingFacts>>;
  /** The values that the settings will have after a restart. It is null if the user may not read the configuration files. */
  readonly configured: Readonly<Partial<Record<SettingName, string>>> | null;
  /** The slots that a running cache already has in this database. There are two at most. */
  readonly ownSlots: readonly string[];
  /** The number of replication connections, including those of `ownSlots`. */
  readonly senders: number;
  readonly role: RoleFacts;
  readonly publication: PublicationFacts;
  readonly ownership: Ownership;
  readonly tables: readonly SetupTable[];
}

export interface SettingFacts {
  /** True if the user may change it with ALTER SYSTEM. */
  readonly mayAlter: boolean;
  /** True if the command line of the server sets it, which overrides ALTER SYSTEM. */
  readonly isOnCommandLine: boolean;
  /** True if the server has noticed a new value, which needs a restart. */
  readonly isPending: boolean;
}

/** The role with which `followPostgres` is to connect. The fields that begin with `may` are about the user of the command. */
export interface RoleFacts {
  readonly exists: boolean;
  readonly hasLogin: boolean;
  readonly hasReplication: boolean;
  /** For a role that does not exist yet, this is the privilege of PUBLIC. */
  readonly hasConnect: boolean;
  readonly mayManage: boolean;
  readonly mayGrantConnect: boolean;
}

export interface PublicationFacts {
  /** It is 'unusable' if the publication omits some kinds of change, or includes tables without naming them. */
  readonly state: 'missing' | 'unusable' | 'usable';
  readonly comment: string;
  readonly mayCreate: boolean;
  /** True if the user owns the publication, or if it is missing. */
  readonly mayAlter: boolean;
}

export interface Ownership {
  /** The owner of the publication. If that is missing, it is the user, or the owner of the database if the user may not create one. */
  readonly publisher: string;
  /** True if the publisher has the attribute INHERIT. */
  readonly inherits: boolean;
  readonly owners: readonly OwnerFacts[];
}

/** A role that owns tables. */
export interface OwnerFacts {
  readonly name: string;
  readonly isSuperuser: boolean;
  /** True if the publisher has the privileges of this role. */
  readonly isInherited: boolean;
  /** True if this role has the privileges of the publisher. */
  readonly inheritsPublisher: boolean;
  /** True if the user may grant this role. */
  readonly mayGrant: boolean;
}

export interface TableName {
  readonly schema: string;
  readonly name: string;
}

/** A table, a foreign table or a materialized view. A partition is listed only if the publication names it. */
export interface SetupTable extends TableName {
  readonly owner: string;
  readonly kind: 'table' | 'partitioned' | 'partition';
  readonly obstacle: Obstacle | null;
  readonly isOfExtension: boolean;
  /** True if the table and all of its partitions have a replica identity. */
  readonly hasIdentity: boolean;
  /** True if it has a primary key that can be a replica identity. */
  readonly hasKey: boolean;
  /** See `PartFacts`. */
  readonly allowsFull: boolean;
  /** True if the user owns it and may use its schema. */
  readonly mayPublish: boolean;
  /** It is 'no' for all tables unless the publication is usable. */
  readonly published: 'no' | 'filtered' | 'by name';
}

export function nameOf({ schema, name }: TableName): string {
  return `${identifier(schema)}.${identifier(name)}`;
}
