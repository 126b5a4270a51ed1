/** The queries that describe the tables. They need no privilege on any table. */

/** True if the index `i` is the replica identity of the relation `c`. */
const IS_IDENTITY = `i.indisvalid AND i.indimmediate
  AND (c.relreplident = 'd' AND i.indisprimary OR c.relreplident = 'i' AND i.indisreplident)`;
/** True if the column `g` must not be part of a replica identity. The publication's `pubgencols` is null before version 18. */
export const IS_UNPUBLISHED = `pubgencols IS NOT NULL AND g.attrelid = c.oid AND NOT g.attisdropped
  AND (g.attgenerated = 'v' OR g.attgenerated = 's' AND pubgencols <> 's')`;
export const ALLOWS_FULL = `NOT EXISTS (SELECT FROM pg_attribute g WHERE ${IS_UNPUBLISHED})`;
export const HAS_IDENTITY = `(c.relkind <> 'r' OR c.relreplident = 'f' AND ${ALLOWS_FULL}
  OR EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND ${IS_IDENTITY}
    AND NOT EXISTS (SELECT FROM pg_attribute g WHERE ${IS_UNPUBLISHED} AND g.attnum = ANY (i.indkey[0:i.indnkeyatts - 1]))))`;
/**
 * Lists the distributed, reference and managed local tables of Citus, whose rows are kept in shards. Citus makes each of them depend
 * on its extension, so this needs none of its own catalogs, and works without it.
 */
const CITUS_TABLES = `SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'n'
  AND refclassid = 'pg_extension'::regclass AND refobjid = (SELECT oid FROM pg_extension WHERE extname = 'citus')`;
const HEAP_OID = 2;
/** The OIDs of the access methods btree and hash. Other indexes tend to be on long texts, which nobody compares for equality. */
const EQUALITY_METHODS = '403, 405';
/** Says why the log can lack changes of the relation `c`, or is null. See `Obstacle` in table-advice.pure.ts. */
export const OBSTACLE = `CASE WHEN c.relkind = 'm' THEN 'materialized view' WHEN c.relkind = 'f' THEN 'foreign table'
  WHEN c.oid IN (${CITUS_TABLES}) THEN 'citus'
  WHEN c.relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = '_timescaledb_internal') THEN 'chunk'
  WHEN c.relkind = 'r' AND c.relam <> ${HEAP_OID} THEN 'access method'
  WHEN c.relpersistence <> 'p' THEN 'unlogged table' END`;
/** True if the log has all changes of the relation `c`, which is the table `t.root` or lies below it. */
export const IS_FOLLOWABLE = `${OBSTACLE} IS NULL AND c.relkind IN ('r', 'p') AND c.relispartition = (c.oid <> t.root)`;
/** Since version 18, `attnotnull` is also set by a constraint that is NOT VALID, under which older rows can still be null. */
const IS_NULLABLE = `NOT a.attnotnull
  OR a.attnum = ANY (ARRAY(SELECT conkey[1] FROM pg_constraint WHERE conrelid = c.oid AND contype = 'n' AND NOT convalidated))`;

// A column that older versions lack is read through to_jsonb, which yields null for it there.
export const PUBLICATIONS = `(SELECT p.oid, p.xmin AS version, p.pubname, p.puballtables, p.pubviaroot, to_jsonb(p) ->> 'pubgencols' AS pubgencols,
  p.pubinsert AND p.pubupdate AND p.pubdelete AND p.pubtruncate AS complete FROM pg_publication p)`;
/** Since version 19, `pg_publication_rel` also lists the tables that a publication excludes with EXCEPT. */
export const MEMBERS = `(SELECT * FROM pg_publication_rel r WHERE to_jsonb(r) ->> 'prexcept' IS DISTINCT FROM 'true')`;

/**
 * Defines `versions`, which has a number for each table of the publication. That number changes whenever `descriptionOf` does, so it must
 * cover every row that `descriptionOf` reads. It hashes only the versions of those rows, which takes a fraction of the time. Those mean
 * nothing on another server. The columns of a partition change only with those of its root, and built-in types, below the OID 16384, keep their names.
 *
 * It has no join that the planner could choose, because the statistics of the catalogs are far off after a large migration.
 */
const versionsOf = (publication: string): string => `
WITH RECURSIVE tree AS (
  SELECT r.prrelid AS root, r.prrelid AS oid, concat(p.xmin, '/', r.xmin) AS link
  FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE p.pubname = '${publication}'
  UNION ALL
  SELECT t.root, i.inhrelid, i.xmin::text FROM tree t, LATERAL (SELECT inhrelid, xmin FROM pg_inherits WHERE inhparent = t.oid OFFSET 0) i
), versions AS (
  SELECT root, sum((SELECT hashtextextended(concat_ws(' ', root, c.oid, link, c.xmin, relfilenode, c.oid IN (${CITUS_TABLES}),
    (SELECT xmin FROM pg_namespace WHERE oid = relnamespace),
    ARRAY(SELECT xmin FROM pg_index WHERE indrelid = c.oid),
    CASE WHEN c.oid = root OR NOT relispartition THEN concat(
      ARRAY(SELECT CASE WHEN atttypid < 16384 AND attgenerated = '' THEN xmin::text ELSE concat_ws(' ', xmin,
          (SELECT oid FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum),
          (SELECT concat_ws(' ', typname, (SELECT typname FROM pg_type WHERE oid = d.typbasetype)) FROM pg_type d WHERE oid = atttypid)) END
        FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0),
      ARRAY(SELECT oid FROM pg_constraint WHERE conrelid = c.oid AND (contype = 'f' OR NOT convalidated))) END),
    (SELECT hashtextextended(concat(extract(epoch FROM pg_postmaster_start_time()), current_database()), 0))) FROM pg_class c WHERE c.oid = t.oid))::text AS version
  FROM tree t GROUP BY root
)`;

/**
 * Describes the table `v.root` by its indexed columns and its TableFacts. It is null unless the table is published completely.
 *
 * The `version` fields exist only so that the fingerprint changes when a table is altered. The log shows nothing when a
 * column is added or rewritten, or when a partition is attached, dropped, or truncated under `publish_via_partition_root`.
 *
 * The JSON is part of the stored format `pg1`, down to its spaces. A process whose fingerprint differs from the reader's caches values
 * for a second at most, so a field that is added here slows down an application until all of its processes have been upgraded.
 */
const descriptionOf = (publication: string): string => `
WITH RECURSIVE published AS (
  SELECT r.prrelid AS root, r.oid || '/' || p.version AS membership, p.pubviaroot, p.pubgencols
  FROM ${PUBLICATIONS} p JOIN ${MEMBERS} r ON r.prpubid = p.oid
  WHERE r.prrelid = v.root AND p.pubname = '${publication}' AND p.complete AND r.prqual IS NULL AND r.prattrs IS NULL
), tree AS (
  SELECT root, root AS oid, pubviaroot, pubgencols, '' AS link FROM published
  UNION ALL
  SELECT t.root, i.inhrelid, t.pubviaroot, t.pubgencols, i.xmin::text FROM tree t JOIN pg_inherits i ON i.inhparent = t.oid
), parts AS (
  SELECT json_agg(json_build_object(
    'oid', c.oid::bigint,
    'version', concat_ws('/', t.link, c.xmin, c.relfilenode, c.relreplident),
    'isFollowable', ${IS_FOLLOWABLE},
    'describesRows', c.relkind = 'r' OR t.pubviaroot AND c.oid = t.root,
    'hasIdentity', ${HAS_IDENTITY},
    'allowsFull', ${ALLOWS_FULL},
    'logsAllColumns', c.relreplident = 'f',
    'keyColumns', ARRAY(SELECT a.attname FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum = ANY (ARRAY(
      SELECT unnest(i.indkey[0:i.indnkeyatts - 1]) FROM pg_index i
      WHERE i.indrelid = c.oid AND (c.relreplident = 'f' OR ${IS_IDENTITY}))) ORDER BY a.attnum)
  ) ORDER BY c.oid <> t.root, c.oid) AS list
  FROM tree t JOIN pg_class c ON c.oid = t.oid
), indexed AS (
  SELECT to_json(array_agg(DISTINCT a.attname::text COLLATE "C")) AS names
  FROM tree t JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum = ANY (ARRAY(
    SELECT unnest(i.indkey[0:i.indnkeyatts - 1]) FROM pg_index i
    WHERE i.indrelid = t.oid AND (SELECT relam FROM pg_class WHERE oid = i.indexrelid) IN (${EQUALITY_METHODS})
    UNION ALL SELECT unnest(conkey) FROM pg_constraint WHERE conrelid = t.oid AND contype = 'f' AND t.oid = t.root))
)
SELECT concat((TABLE indexed), chr(9), json_build_object(
  'name', n.nspname || '.' || c.relname,
  'membership', p.membership,
  'parts', (TABLE parts),
  'columns', (SELECT coalesce(json_agg(json_build_object(
    'name', a.attname,
    'version', concat_ws('/', a.attnum, a.xmin, CASE WHEN a.attgenerated <> ''
      THEN (SELECT oid FROM pg_attrdef WHERE adrelid = a.attrelid AND adnum = a.attnum) END),
    'type', (SELECT CASE WHEN typbasetype = 0 THEN typname ELSE (SELECT b.typname FROM pg_type b WHERE b.oid = t.typbasetype) END
      FROM pg_type t WHERE t.oid = a.atttypid),
    'isNullable', ${IS_NULLABLE},
    'isGenerated', a.attgenerated <> '',
    'isDeterministic', a.attcollation = 0 OR (SELECT collisdeterministic FROM pg_collation WHERE oid = a.attcollation)
      AND (getdatabaseencoding() = 'UTF8' OR pg_encoding_max_length(pg_char_to_encoding(getdatabaseencoding())) = 1)
  ) ORDER BY a.attnum), '[]') FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped)))
FROM published p JOIN pg_class c ON c.oid = p.root JOIN pg_namespace n ON n.oid = c.relnamespace`;

/**
 * Returns the sum of the versions of all tables.
 *
 * @param publication Consists of word characters.
 */
export const catalogVersionQuery = (publication: string): string =>
  `${versionsOf(publication)} SELECT coalesce(sum(version::numeric), 0) FROM versions`;

/**
 * Returns one row for each table, with the line that descriptions.ts explains. $1 is a JSON object whose keys are the versions
 * that need no description. PostgreSQL sends the rows while it produces them, and they all come from one snapshot.
 *
 * @param publication Consists of word characters.
 */
export const catalogQuery = (publication: string): string => `${versionsOf(publication)}
SELECT CASE WHEN $1::jsonb ? version THEN version ELSE concat_ws(chr(9), version, root, (${descriptionOf(publication)})) END FROM versions v`;

/**
 * Returns an array of RelationFacts. $1 is the publication, and $2 is the name of the relation that is asked for. The first
 * LIMIT and the ARRAY keep the estimated cost low, because PostgreSQL would otherwise compile the query.
 */
export const RELATIONS = `
WITH relations AS NOT MATERIALIZED (
  SELECT c.*, n.nspname || '.' || c.relname AS name FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'f', 'v', 'm') AND c.relpersistence <> 't' AND n.nspname NOT IN ('pg_catalog', 'information_schema')
), parts AS (
  SELECT t.root, count(*) AS count, bool_and(c.oid = t.root OR ${IS_FOLLOWABLE}) AS are_followable,
    bool_and(${HAS_IDENTITY}) AS have_identity, bool_and(${ALLOWS_FULL}) AS allow_full,
    (SELECT name FROM relations WHERE oid = pg_partition_root(t.root) AND oid <> t.root) AS partition_root
  FROM (SELECT oid AS root FROM relations WHERE name IN ($2::text, 'public.' || $2) LIMIT 2) t
    JOIN pg_class c ON c.oid = ANY (ARRAY(
      WITH RECURSIVE tree (oid) AS (SELECT t.root UNION ALL SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = tree.oid)
      TABLE tree))
    LEFT JOIN ${PUBLICATIONS} p ON p.pubname = $1
  GROUP BY t.root
)
SELECT coalesce(json_agg(found), '[]') FROM (
  SELECT c.name,
    c.relkind = 'v' AS "isView",
    coalesce(nullif(${OBSTACLE}, 'unlogged table'),
      CASE WHEN NOT parts.are_followable THEN 'parts' WHEN c.relpersistence = 'u' THEN 'unlogged table' END) AS obstacle,
    parts.partition_root AS root,
    parts.count AS "partCount", parts.have_identity AS "hasIdentity", parts.allow_full AS "allowsFull",
    CASE WHEN r.prqual IS NOT NULL OR r.prattrs IS NOT NULL THEN 'filtered'
      WHEN r.oid IS NOT NULL THEN 'by name'
      WHEN p.puballtables OR EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = c.relnamespace)
        THEN 'implicitly'
      ELSE 'no' END AS published
  FROM relations c LEFT JOIN parts ON parts.root = c.oid
    LEFT JOIN ${PUBLICATIONS} p ON p.pubname = $1
    LEFT JOIN ${MEMBERS} r ON r.prpubid = p.oid AND r.prrelid = c.oid
  ORDER BY $2 NOT IN (c.relname, c.name), c.relispartition LIMIT 2000
) found`;

/** Returns an array of PartSize. $1 has the OIDs of tables and partitions. A size counts out-of-line values, but no indexes. */
export const SIZES = `
SELECT coalesce(json_agg(json_build_object(
  'oid', c.oid::bigint, 'schema', n.nspname, 'name', c.relname, 'hasRows', c.relkind = 'r',
  'hasColumnList', EXISTS (SELECT FROM pg_publication_rel r WHERE r.prrelid = c.oid AND to_jsonb(r) ->> 'prattrs' IS NOT NULL),
  'bytes', coalesce(pg_relation_size(c.oid), 0) + coalesce(pg_relation_size(c.reltoastrelid), 0),
  'rows', greatest(c.reltuples, pg_stat_get_live_tuples(c.oid)))), '[]')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = ANY ($1::oid[])`;
