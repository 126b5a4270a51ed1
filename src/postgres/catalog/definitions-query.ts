/**
 * Returns a query whose result differs after every change that can give the text of a query another meaning, apart from changes
 * of the published tables themselves. It covers views, policies, functions, operators, casts, types and schemas, the privileges on the
 * columns of partitions, and the relations that could hide a published table or a view in a search path.
 *
 * The result has three fingerprints, which fingerprints.pure.ts describes. The last two cover what can change almost any query:
 *
 *   privileges   roles, the privileges on built-in functions, and the schemas that contain a published table or a shadow
 *   shadows      a relation in the schema "$user" with the name of another published table, a function with the name of a built-in
 *                function or type, an operator, a cast, a collation, or a setting of text search
 *
 * It runs before marks are confirmed, so it avoids a scan of `pg_class`, which can be huge. Objects that users create have an OID of
 * at least 16384. Temporary ones are left out, because they come and go all the time. A built-in row has the transaction ID 1 until it is altered.
 *
 * @param publication Consists of word characters.
 */
export const definitionsQuery = (publication: string): string => `
WITH RECURSIVE schemas AS (SELECT oid, xmin AS version FROM pg_namespace WHERE nspname !~ '^pg_(toast_)?temp_'),
views AS (
  SELECT c.oid, concat(r.xmin, '/', c.xmin) AS version FROM pg_rewrite r,
    LATERAL (SELECT oid, xmin FROM pg_class WHERE oid = r.ev_class AND relkind = 'v' AND relpersistence <> 't' LIMIT 1) c
  WHERE r.oid >= 16384
), published AS (
  SELECT r.prrelid FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE p.pubname = '${publication}'
), partitions AS (
  SELECT inhrelid FROM pg_inherits WHERE inhparent IN (TABLE published)
  UNION ALL SELECT i.inhrelid FROM partitions p JOIN pg_inherits i ON i.inhparent = p.inhrelid
), names AS (
  SELECT DISTINCT relname FROM pg_class WHERE oid = ANY (ARRAY(SELECT oid FROM views UNION ALL TABLE published))
), namesakes AS (
  SELECT oid, relnamespace, relname, count(*) OVER (PARTITION BY relname) > 1 AS is_ambiguous FROM pg_class
  WHERE relname = ANY (ARRAY(TABLE names)) AND relpersistence <> 't'
), functions AS (
  SELECT oid, xmin AS version, proname, pronamespace FROM pg_proc WHERE oid >= 16384 AND pronamespace IN (SELECT oid FROM schemas)
), types AS (${TYPES}), shadows (version, schema) AS (${SHADOWS}), privileges (version) AS (${PRIVILEGES})
SELECT concat_ws('/', left(encode(sha256(array_send(ARRAY(
  SELECT concat_ws(' ', 'schema', oid, version) COLLATE "C" FROM schemas
  UNION ALL SELECT concat_ws(' ', 'view', oid, version, ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = views.oid ORDER BY attnum)) FROM views
  UNION ALL SELECT concat_ws(' ', 'name', oid, relnamespace, relname) FROM namesakes
  UNION ALL SELECT concat_ws(' ', 'policy', oid, xmin) FROM pg_policy
  UNION ALL SELECT concat_ws(' ', 'function', oid, version) FROM functions
  UNION ALL SELECT concat_ws(' ', 'column', attrelid, attnum, xmin) FROM pg_attribute
    WHERE attrelid = ANY (ARRAY(TABLE partitions)) AND attnum > 0 AND attacl IS NOT NULL
  UNION ALL SELECT concat_ws(' ', 'type', oid, version, ARRAY(
    SELECT xmin FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0 ORDER BY attnum)) FROM types
  UNION ALL SELECT concat_ws(' ', 'check', oid) FROM pg_constraint WHERE contypid >= 16384 AND connamespace IN (SELECT oid FROM schemas)
  UNION ALL SELECT concat_ws(' ', 'label', oid, xmin) FROM pg_enum
  ORDER BY 1))), 'hex'), 32),
  (SELECT ${HASH} FROM privileges), (SELECT ${HASH} FROM shadows))`;

const HASH = `left(encode(sha256(array_send(array_agg(version COLLATE "C" ORDER BY version COLLATE "C"))), 'hex'), 32)`;

/**
 * Every table has a row type, which counts only if something other than its array type depends on it, such as a column. Otherwise,
 * each new partition would change the fingerprint. A type from CREATE TYPE always counts, because its entry in `pg_class` depends on it.
 */
const TYPES = `
  SELECT oid, xmin AS version, typrelid FROM pg_type
  WHERE oid >= 16384 AND typnamespace IN (SELECT oid FROM schemas) AND (typtype IN ('d', 'e', 'r') OR typtype = 'c' AND oid IN (
    SELECT (SELECT coalesce(nullif(typelem, 0), oid) FROM pg_type WHERE oid = refobjid) FROM pg_depend
    WHERE refclassid = 'pg_type'::regclass AND (classid <> refclassid OR deptype <> 'i') GROUP BY refobjid))`;

const SHADOWS = `
  SELECT concat_ws(' ', 'relation', r.oid, c.relname), n.oid
    FROM pg_roles r JOIN pg_namespace n ON n.nspname = r.rolname JOIN namesakes c ON c.relnamespace = n.oid
    WHERE c.is_ambiguous AND has_schema_privilege(r.oid, n.oid, 'USAGE')
  UNION ALL SELECT concat_ws(' ', 'function', oid, version), pronamespace FROM functions
    WHERE EXISTS (SELECT FROM pg_proc WHERE proname = functions.proname AND oid < 16384)
      OR EXISTS (SELECT FROM pg_type WHERE typname = proname AND oid < 16384)
  UNION ALL SELECT concat_ws(' ', 'operator', oid, xmin), oprnamespace FROM pg_operator WHERE oid >= 16384
  UNION ALL SELECT concat_ws(' ', 'cast', oid, xmin), NULL FROM pg_cast WHERE oid >= 16384
  UNION ALL SELECT concat_ws(' ', 'collation', oid, xmin), collnamespace FROM pg_collation WHERE oid >= 16384
  UNION ALL SELECT concat_ws(' ', 'dictionary', oid, xmin), dictnamespace FROM pg_ts_dict
  UNION ALL SELECT concat_ws(' ', 'configuration', oid, xmin), cfgnamespace FROM pg_ts_config
  UNION ALL SELECT concat_ws(' ', 'mappings', count(*), sum(xmin::text::bigint)), NULL FROM pg_ts_config_map`;

const PRIVILEGES = `
  SELECT concat_ws(' ', 'built-in', oid, xmin) FROM pg_proc WHERE oid < 16384 AND NOT xmin = '1'
  UNION ALL SELECT concat_ws(' ', 'owner', datdba) FROM pg_database WHERE datname = current_database()
  UNION ALL SELECT concat_ws(' ', 'schema', oid, version) FROM schemas
    WHERE oid IN (SELECT relnamespace FROM namesakes WHERE oid IN (TABLE published) UNION ALL SELECT schema FROM shadows)
  UNION ALL SELECT concat_ws(' ', 'member', roleid, member, xmin) FROM pg_auth_members
  UNION ALL SELECT concat_ws(' ', 'role', oid, rolsuper, rolbypassrls, rolinherit) FROM pg_roles
    WHERE rolsuper OR rolbypassrls OR NOT rolinherit`;
