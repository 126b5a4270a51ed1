/**
 * Finds the mistakes in the set-up of PostgreSQL that prevent reading its log, and describes each with the SQL or setting that fixes it.
 * If you add a message, follow its advice in a long test, such as postgres-setup.long.test.ts.
 */
import { quoted, setupHint } from '../catalog/table-advice.pure.js';

const OLDEST_VERSION = 15;
const NEEDS_KEYS = 'Each of its tables must have a primary key, or PostgreSQL will reject its updates.';

/** The result of the status query in server-queries.ts. */
export interface ServerStatus {
  /** The SERVER_IDENTITY of the server that has answered. */
  readonly server: string;
  readonly version: number;
  readonly database: string;
  readonly user: string;
  readonly isStandby: boolean;
  readonly walLevel: string;
  readonly synchronousStandbyNames: string;
  /** False if the role appears to lack the privilege. Some hosts grant it in ways that this does not detect. */
  readonly mayReplicate: boolean;
  /** It is 'partial' if the publication omits some kinds of change. */
  readonly publication: 'missing' | 'partial' | 'complete';
  /** The slots of all databases, by their names. */
  readonly slots: Readonly<Record<string, SlotStatus | undefined>>;
  readonly maxSlots: number;
  readonly maxSenders: number;
  /** When this changes, the existing slots can no longer be relied on. */
  readonly slotGeneration: string;
  readonly maxWalBytes: number;
  /** True if `max_slot_wal_keep_size` is set, so that PostgreSQL itself limits what a slot holds back. */
  readonly limitsSlots: boolean;
}

interface SlotStatus {
  /** The process that owns the slot. */
  readonly pid: number | null;
  /** How much of the log the slot holds back. */
  readonly heldBytes: number;
  /** True if it belongs to the database that was asked. */
  readonly isOfDatabase?: boolean | null;
}

export const TOO_MUCH_LOG =
  'The replication slot was given up, because it held back more than twice max_wal_size of the log. The usual cause is a transaction that was left open. To allow more, raise max_wal_size, or set max_slot_wal_keep_size.';

export class ServerRules {
  /** Returns everything that prevents reading the log. */
  obstacles(status: ServerStatus, publication: string): string[] {
    const found: string[] = [];
    if (status.version < OLDEST_VERSION)
      found.push(
        `followPostgres requires PostgreSQL ${OLDEST_VERSION} or newer, but the server has version ${status.version}.`,
      );
    if (status.isStandby)
      found.push(
        'url leads to a standby. Set it to the primary, and list the standby in the replicas option.',
      );
    if (status.walLevel !== 'logical')
      found.push(
        `wal_level is '${status.walLevel}', but must be 'logical'. Run ALTER SYSTEM SET wal_level = logical; and restart PostgreSQL. A managed host has its own setting instead, such as rds.logical_replication on RDS, or cloudsql.logical_decoding on Cloud SQL.`,
      );
    if (status.publication === 'missing')
      found.push(
        `The database ${quoted(status.database)} has no publication ${quoted(publication)}. Run CREATE PUBLICATION ${quoted(publication)} FOR TABLE users, orders; with the names of your tables. ${NEEDS_KEYS} ${setupHint(publication)}`,
      );
    if (status.publication === 'partial')
      found.push(
        `The publication ${quoted(publication)} omits some kinds of change. ${NEEDS_KEYS} Run ALTER PUBLICATION ${quoted(publication)} SET (publish = 'insert, update, delete, truncate'); ${setupHint(publication)}`,
      );
    if (this.wouldActAsStandby(status))
      found.push(
        `synchronous_standby_names is '${status.synchronousStandbyNames}', so commits would wait for the cache instead of a standby. Replace the * with the names of your standbys, as in ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (standby1, standby2)'; and reload the configuration.`,
      );
    // By itself, this is left for the connection attempt to confirm.
    if (found.length > 0 && !status.mayReplicate) found.push(missingPrivilege(status.user));
    return found;
  }

  /** A new slot needs room for a second one, because it is renamed by copying it. */
  lackOfSlots({ slots, maxSlots }: ServerStatus): string | undefined {
    return Object.keys(slots).length + 2 > maxSlots ? noRoom('max_replication_slots', maxSlots) : undefined;
  }

  /** A slot keeps the log from the start of the oldest running transaction, however much of it has been confirmed. */
  holdsTooMuchLog({ slots, maxWalBytes, limitsSlots }: ServerStatus, slot: string): boolean {
    return !limitsSlots && (slots[slot]?.heldBytes ?? 0) > 2 * maxWalBytes;
  }

  /** A commit would wait for the reader, while the reader waits for that commit to become visible. */
  wouldActAsStandby({ synchronousStandbyNames }: ServerStatus): boolean {
    return synchronousStandbyNames.includes('*');
  }
}

export function noRoom(setting: string, limit: number): string {
  return `${setting} is ${limit}, which leaves no room for the two replication slots and connections of this cache. Run ALTER SYSTEM SET ${setting} = ${limit + 10}; and restart PostgreSQL.`;
}

export function missingPrivilege(user: string): string {
  return `The role ${quoted(user)} may not read the log. Run ALTER ROLE ${quoted(user)} REPLICATION; as a superuser. On RDS, run GRANT rds_replication TO ${quoted(user)}; instead.`;
}
