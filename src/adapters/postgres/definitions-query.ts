/**
 * Returns a query whose result differs after every change that can give the text of a query another meaning, apart from changes
 * of the published tables themselves. It covers views, policies, functions, operators, casts, enums, schemas and roles, and the
 * relations that could hide a published table or a view in a search path.
 *
 * It runs before marks are confirmed, so it avoids a scan of `pg_class`, which can be huge. Objects that users create have an OID of
 * at least 16384. Temporary ones are left out, because they come and go all the time.
 *
 * @param publication Consists of word characters.
 */
export const definitionsQuery = (publication: string): string => `
WITH schemas AS (SELECT oid, xmin AS version FROM pg_namespace WHERE nspname !~ '^pg_(toast_)?temp_'),
views AS (
  SELECT c.oid, concat(r.xmin, '/', c.xmin) AS version FROM pg_rewrite r,
    LATERAL (SELECT oid, xmin FROM pg_class WHERE oid = r.ev_class AND relkind = 'v' AND relpersistence <> 't' LIMIT 1) c
  WHERE r.oid >= 16384
), names AS (
  SELECT relname FROM pg_class WHERE oid = ANY (ARRAY(SELECT oid FROM views UNION ALL
    SELECT r.prrelid FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE p.pubname = '${publication}'))
)
SELECT left(encode(sha256(array_send(ARRAY(
  SELECT concat_ws(' ', 'schema', oid, version) COLLATE "C" FROM schemas
  UNION ALL SELECT concat_ws(' ', 'view', oid, version, ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = views.oid ORDER BY attnum)) FROM views
  UNION ALL SELECT concat_ws(' ', 'name', oid, relnamespace, relname) FROM pg_class
    WHERE relname = ANY (ARRAY(TABLE names)) AND relpersistence <> 't'
  UNION ALL SELECT concat_ws(' ', 'policy', oid, xmin) FROM pg_policy
  UNION ALL SELECT concat_ws(' ', 'function', oid, xmin) FROM pg_proc WHERE oid >= 16384 AND pronamespace IN (SELECT oid FROM schemas)
  UNION ALL SELECT concat_ws(' ', 'operator', oid, xmin) FROM pg_operator WHERE oid >= 16384
  UNION ALL SELECT concat_ws(' ', 'cast', oid, xmin) FROM pg_cast WHERE oid >= 16384
  UNION ALL SELECT concat_ws(' ', 'label', oid, xmin) FROM pg_enum
  UNION ALL SELECT concat_ws(' ', 'member', roleid, member, xmin) FROM pg_auth_members
  UNION ALL SELECT concat_ws(' ', 'role', oid, rolsuper, rolbypassrls, rolinherit) FROM pg_roles
    WHERE rolsuper OR rolbypassrls OR NOT rolinherit
  ORDER BY 1))), 'hex'), 32)`;
