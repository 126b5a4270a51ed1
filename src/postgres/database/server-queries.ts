/** The queries that describe the server. Each returns one value, and needs no privilege on any table. */

/**
 * Before 15.13, 16.9 and 17.5, a stream can omit all changes of a table that was published while a transaction was writing to it.
 * On these versions, each added table therefore needs a new slot.
 */
const MISSES_ADDED_TABLES = `current_setting('server_version_num')::int
  <@ ANY (ARRAY[int4range(150000, 150013), int4range(160000, 160009), int4range(170000, 170005)])`;

/** An expression that identifies a database on a running server, whichever address, role and settings lead to it. */
export const SERVER_IDENTITY = `extract(epoch FROM pg_postmaster_start_time())::pg_catalog.text || '/' || current_database()`;

/** Returns a ServerStatus. It also works on old versions, so that their version can be reported. $1 is the publication. */
export const STATUS = `
SELECT json_build_object(
  'server', ${SERVER_IDENTITY},
  'version', current_setting('server_version_num')::int / 10000,
  'database', current_database(),
  'user', session_user,
  'isStandby', pg_is_in_recovery(),
  'walLevel', current_setting('wal_level'),
  'synchronousStandbyNames', current_setting('synchronous_standby_names'),
  'mayReplicate', EXISTS (SELECT FROM pg_roles WHERE rolname = session_user AND (rolsuper OR rolreplication)
    OR rolname = 'rds_replication' AND pg_has_role(oid, 'member')),
  'publication', coalesce((SELECT CASE WHEN pubinsert AND pubupdate AND pubdelete AND pubtruncate
    THEN 'complete' ELSE 'partial' END FROM pg_publication WHERE pubname = $1), 'missing'),
  'maxSlots', current_setting('max_replication_slots')::int,
  'maxSenders', current_setting('max_wal_senders')::int,
  'slotGeneration', (SELECT coalesce(max(r.oid)::text, '') FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid
    WHERE p.pubname = $1 AND ${MISSES_ADDED_TABLES}),
  'maxWalBytes', pg_size_bytes(current_setting('max_wal_size')),
  'limitsSlots', coalesce(current_setting('max_slot_wal_keep_size', true), '-1') <> '-1',
  'slots', (SELECT coalesce(json_object_agg(slot_name, json_build_object('pid', active_pid,
    'isOfDatabase', database = current_database(), 'heldBytes', coalesce(CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_lsn() - restart_lsn END, 0))), '{}')
    FROM pg_replication_slots))`;

/** The `application_name` of a replication connection. If it matched `synchronous_standby_names`, it would count as a standby. */
export const SESSION_NAME = 'nuthatch_reader';

/** The `application_name` of the other connections, unless the application has set one. */
export const CONNECTION_NAME = 'nuthatch';

/**
 * Returns a ServerUsage. $1 is the publication. A session reports its statistics before it disappears, so they are read last.
 * A server that subscribes to its successor scans once for each row that it updates or deletes, which does not count.
 */
export const USAGE = `
SELECT json_build_object(
  'server', ${SERVER_IDENTITY},
  'hasSessions', EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()
    AND application_name NOT IN ('${CONNECTION_NAME}', '${SESSION_NAME}')),
  'reads', (SELECT coalesce(sum(seq_scan + coalesce(idx_scan, 0)
      - CASE WHEN EXISTS (SELECT FROM pg_stat_subscription WHERE pid IS NOT NULL) THEN n_tup_upd + n_tup_del ELSE 0 END), 0)
    FROM pg_stat_user_tables WHERE coalesce(pg_partition_root(relid)::oid, relid) IN (
      SELECT r.prrelid FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE p.pubname = $1)))`;

/** Counts the replication connections, except those of processes that have not won a slot. */
export const LASTING_SENDERS = `
SELECT count(*) FROM pg_stat_replication
WHERE application_name <> '${SESSION_NAME}' OR pid IN (SELECT active_pid FROM pg_replication_slots)`;
