/** The queries of `nuthatch postgres remove`. Each returns one value, and needs no privilege on any table. */
import { HOST, IS_OWN_SLOT } from './setup-queries.js';

/** Since version 16, the creator of a role is its member with the admin option, which is no sign of use. */
const ROLE = `
SELECT json_build_object(
  'hasReplication', r.rolreplication OR EXISTS (SELECT FROM pg_auth_members WHERE member = r.oid AND roleid = rds.oid),
  'hasOtherUse', r.rolsuper OR r.rolcreaterole OR r.rolcreatedb OR r.rolbypassrls OR r.rolname IN (current_user, session_user)
    OR EXISTS (SELECT FROM pg_auth_members
      WHERE member = r.oid AND roleid IS DISTINCT FROM rds.oid OR roleid = r.oid AND NOT admin_option)
    OR EXISTS (SELECT FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass AND refobjid = r.oid
      AND (classid, objid, deptype) <> ('pg_database'::regclass, d.oid, 'a'))
    OR EXISTS (SELECT FROM aclexplode(d.datacl) WHERE grantee = r.oid AND privilege_type <> 'CONNECT'),
  'hasSessions', EXISTS (SELECT FROM pg_stat_activity WHERE usesysid = r.oid),
  'hasGrant', grants.count > 0,
  'mayDrop', (me.rolsuper OR me.rolcreaterole
    AND (current_setting('server_version_num')::int < 160000 OR pg_has_role(r.oid, 'MEMBER WITH ADMIN OPTION'))) AND grants.are_own)
FROM pg_roles r JOIN pg_roles me ON me.rolname = current_user JOIN pg_database d ON d.datname = current_database()
  LEFT JOIN pg_roles rds ON rds.rolname = 'rds_replication',
  LATERAL (SELECT count(*), bool_and(pg_has_role(grantor, 'USAGE')) IS NOT FALSE AS are_own
    FROM aclexplode(d.datacl) WHERE grantee = r.oid) grants
WHERE r.rolname = $2`;

const FULL_TABLES = `
WITH published AS MATERIALIZED (
  SELECT p.pubname, coalesce(part.relid::oid, t.relid) AS oid
  FROM pg_publication p, pg_get_publication_tables(p.pubname::text) t LEFT JOIN pg_partition_tree(t.relid) part ON true
)
SELECT coalesce(json_agg(json_build_object('schema', nspname, 'name', relname) ORDER BY nspname, relname), '[]')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE relreplident = 'f' AND c.oid IN (SELECT oid FROM published GROUP BY oid HAVING bool_and(pubname = $1))`;

/** Returns RemovalFacts without the status, and with all other databases that the role can enter. $1 is the publication, and $2 is the role. */
export const REMOVAL = `
SELECT json_build_object(
  'hostRole', (SELECT rolname FROM (${HOST}) host),
  'publication', (SELECT json_build_object(
    'comment', coalesce(obj_description(oid, 'pg_publication'), ''),
    'mayDrop', pg_has_role(pubowner, 'USAGE')) FROM pg_publication WHERE pubname = $1),
  'role', (${ROLE}),
  'isFollowed', EXISTS (SELECT FROM pg_replication_slots WHERE ${IS_OWN_SLOT}),
  'hasOtherSlots', EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT (${IS_OWN_SLOT})),
  'otherPublications', ARRAY(SELECT pubname FROM pg_publication WHERE pubname <> $1 ORDER BY 1),
  'otherDatabases', ARRAY(SELECT datname FROM pg_database d JOIN pg_roles r ON r.rolname = $2
    WHERE datname <> current_database() AND datallowconn AND NOT datistemplate AND has_database_privilege(r.oid, d.oid, 'CONNECT')
    ORDER BY 1),
  'fullTables', (${FULL_TABLES}))`;

export const HAS_PUBLICATION = 'SELECT to_json(EXISTS (SELECT FROM pg_publication))';
