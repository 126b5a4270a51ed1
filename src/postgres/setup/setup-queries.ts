/** The queries of `nuthatch postgres setup`. Each returns one value, and needs no privilege on any table. */
import {
  ALLOWS_FULL,
  HAS_IDENTITY,
  IS_FOLLOWABLE,
  IS_UNPUBLISHED,
  MEMBERS,
  OBSTACLE,
  PUBLICATIONS,
} from '../catalog/catalog-queries.js';
import { LASTING_SENDERS } from '../database/server-queries.js';
import { HOSTS } from './hosts.pure.js';

const SETTINGS = `('wal_level', 'max_replication_slots', 'max_wal_senders')`;

/** Finds the administrators' role of a managed host. */
export const HOST = `SELECT oid, rolname FROM pg_roles WHERE rolname = ANY ('{${Object.keys(HOSTS)}}') ORDER BY rolname LIMIT 1`;

/** A condition on pg_replication_slots. */
export const IS_OWN_SLOT = `temporary AND database = current_database() AND starts_with(slot_name, 'nuthatch_')`;

/**
 * This is one row, even if the publication $1 is missing. The identities of tables are judged by the `pubgencols` that the
 * publication will have, and since version 18, a new one omits generated columns.
 */
const PUBLICATION = `
SELECT p.oid, state, CASE WHEN state = 'usable' THEN p.pubgencols
  WHEN current_setting('server_version_num')::int >= 180000 THEN 'n' END AS pubgencols
FROM (SELECT) one LEFT JOIN ${PUBLICATIONS} p ON p.pubname = $1, LATERAL (SELECT CASE WHEN p.oid IS NULL THEN 'missing'
  WHEN p.complete AND NOT p.puballtables AND NOT EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid) THEN 'usable'
  ELSE 'unusable' END AS state) s`;

/** Returns an array of SetupTable. $1 is the publication. The tables that inherit from a table are not published with it. */
export const TABLES = `
WITH RECURSIVE publication AS MATERIALIZED (${PUBLICATION}
), roots AS MATERIALIZED (
  SELECT c.oid, n.nspname, CASE WHEN r.oid IS NULL THEN 'no'
    WHEN r.prqual IS NULL AND r.prattrs IS NULL THEN 'by name' ELSE 'filtered' END AS published
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    LEFT JOIN ${MEMBERS} r ON r.prrelid = c.oid AND r.prpubid = (SELECT oid FROM publication WHERE state = 'usable')
  WHERE c.relkind IN ('r', 'p', 'f', 'm') AND c.relpersistence <> 't' AND n.nspname NOT IN ('pg_catalog', 'information_schema')
    AND (NOT c.relispartition OR r.oid IS NOT NULL)
), tree AS (
  SELECT oid AS root, oid, nspname, published FROM roots
  UNION ALL
  SELECT t.root, i.inhrelid, t.nspname, t.published FROM tree t JOIN pg_inherits i ON i.inhparent = t.oid
), parts AS (
  SELECT t.root, t.nspname, t.published, bool_and(c.oid = t.root OR ${IS_FOLLOWABLE}) AS are_followable,
    bool_and(${HAS_IDENTITY}) FILTER (WHERE c.oid = t.root OR c.relispartition) AS have_identity
  FROM tree t JOIN pg_class c ON c.oid = t.oid, publication GROUP BY t.root, t.nspname, t.published
)
SELECT coalesce(json_agg(json_build_object(
  'schema', nspname,
  'name', c.relname,
  'owner', pg_get_userbyid(c.relowner),
  'kind', CASE WHEN c.relispartition THEN 'partition' WHEN c.relkind = 'p' THEN 'partitioned' ELSE 'table' END,
  'obstacle', coalesce(nullif(${OBSTACLE}, 'unlogged table'),
    CASE WHEN NOT are_followable THEN 'parts' WHEN c.relpersistence = 'u' THEN 'unlogged table' END),
  'isOfExtension', c.oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e'),
  'hasIdentity', have_identity,
  'hasKey', EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary AND i.indisvalid AND i.indimmediate
    AND NOT EXISTS (SELECT FROM pg_attribute g WHERE ${IS_UNPUBLISHED} AND g.attnum = ANY (i.indkey[0:i.indnkeyatts - 1]))),
  'allowsFull', ${ALLOWS_FULL},
  'mayPublish', pg_has_role(c.relowner, 'USAGE') AND has_schema_privilege(c.relnamespace, 'USAGE'),
  'published', published
) ORDER BY nspname, c.relname), '[]') FROM parts JOIN pg_class c ON c.oid = parts.root, publication`;

/** Returns the other fields of SetupFacts, and whether CONFIGURED is allowed. $1 is the publication, and $2 is the role. */
export const SERVER = `
WITH host AS (${HOST})
SELECT json_build_object(
  'hostRole', (SELECT rolname FROM host),
  'settings', (SELECT json_object_agg(name, json_build_object(
    'mayAlter', has_parameter_privilege(name, 'ALTER SYSTEM') AND current_setting('allow_alter_system', true) IS DISTINCT FROM 'off',
    'isOnCommandLine', source = 'command line',
    'isPending', pending_restart)) FROM pg_settings WHERE name IN ${SETTINGS}),
  'mayReadFiles', has_table_privilege('pg_file_settings', 'SELECT') AND has_function_privilege('pg_show_all_file_settings()', 'EXECUTE'),
  'ownSlots', ARRAY(SELECT slot_name FROM pg_replication_slots WHERE ${IS_OWN_SLOT} LIMIT 2),
  'senders', (${LASTING_SENDERS}),
  'role', (SELECT json_build_object(
    'exists', r.oid IS NOT NULL,
    'hasLogin', r.rolcanlogin IS TRUE,
    'hasReplication', (r.rolsuper OR r.rolreplication
      OR EXISTS (SELECT FROM pg_roles WHERE rolname = 'rds_replication' AND pg_has_role(r.oid, oid, 'MEMBER'))) IS TRUE,
    'hasConnect', has_database_privilege(coalesce(r.rolname, 'public'), d.oid, 'CONNECT'),
    'mayManage', me.rolsuper OR me.rolcreaterole AND (EXISTS (SELECT FROM host WHERE pg_has_role(oid, 'MEMBER'))
      OR me.rolreplication AND (r.oid IS NULL OR pg_has_role(r.oid, 'MEMBER WITH ADMIN OPTION'))
        AND (current_setting('server_version_num')::int >= 160000 OR EXISTS (SELECT FROM pg_roles WHERE rolname = 'supabase_admin'))),
    'mayGrantConnect', has_database_privilege(d.oid, 'CONNECT WITH GRANT OPTION'))
    FROM pg_roles me JOIN pg_database d ON d.datname = current_database() LEFT JOIN pg_roles r ON r.rolname = $2
    WHERE me.rolname = current_user),
  'publication', (SELECT json_build_object(
    'state', state,
    'comment', coalesce(obj_description(p.oid, 'pg_publication'), ''),
    'mayCreate', has_database_privilege(current_database(), 'CREATE'),
    'mayAlter', NOT EXISTS (SELECT FROM pg_publication WHERE oid = p.oid AND NOT pg_has_role(pubowner, 'USAGE')))
    FROM (${PUBLICATION}) p))`;

/** Returns an Ownership. $1 is the publication. Before version 16, CREATEROLE allows granting any role but a superuser. */
export const OWNERSHIP = `
SELECT json_build_object('publisher', p.rolname, 'inherits', p.rolinherit, 'owners', ARRAY(SELECT json_build_object(
    'name', o.rolname,
    'isSuperuser', o.rolsuper,
    'isInherited', pg_has_role(p.oid, o.oid, 'USAGE'),
    'inheritsPublisher', pg_has_role(o.oid, p.oid, 'USAGE'),
    'mayGrant', pg_has_role(o.oid, 'MEMBER WITH ADMIN OPTION') OR me.rolcreaterole AND current_setting('server_version_num')::int < 160000)
  FROM pg_roles o WHERE o.oid IN (SELECT relowner FROM pg_class) ORDER BY o.rolname))
FROM pg_roles me JOIN pg_database d ON d.datname = current_database()
  JOIN pg_roles p ON p.oid = coalesce((SELECT pubowner FROM pg_publication WHERE pubname = $1),
    CASE WHEN has_database_privilege(d.oid, 'CREATE') THEN me.oid ELSE d.datdba END)
WHERE me.rolname = current_user`;

/** Returns `SetupFacts.configured`. Unlike `pending_restart`, it shows an ALTER SYSTEM before the configuration is reloaded. */
export const CONFIGURED = `
SELECT coalesce(json_object_agg(lower(name), lower(setting) ORDER BY seqno), '{}') FROM pg_file_settings WHERE lower(name) IN ${SETTINGS}`;
