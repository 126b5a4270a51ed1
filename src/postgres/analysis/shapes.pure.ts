/**
 * Asks what the names in a schema mean to the parser. The *shape* of a name is a digest of all objects that have it. If two schemas give a
 * name the same shape, a query gets the same tree from either, apart from the OIDs of tables and enums.
 *
 * Only ordinary tables and enums are compared by their structure. Any other object enters with its OID, so it is equal only to itself.
 */
import type { OwnQuery } from './analysis.pure.js';
import { FIRST_USER_OID } from './built-ins.pure.js';

export interface SchemaShapes {
  /** The quoted name of the schema. */
  readonly sql: string;
  /** It is null if the schema has too many objects. */
  readonly names: readonly NameShape[] | null;
}

export interface NameShape {
  readonly name: string;
  readonly shape: string;
  /** Unlike the shape, this also differs after a change that has been undone. */
  readonly version: string;
  /** It is null unless the name is that of a relation. */
  readonly relation: RelationStatistics | null;
}

/** See `Relation` and `Column` in facts.pure.ts. */
interface RelationStatistics {
  readonly oid: number;
  readonly rowCount: number;
  /** The estimates by the names of their columns. */
  readonly distinct: Readonly<Record<string, number>> | null;
}

/** This name stands for what affects a query that does not name it: the operators of the schema, and the right to use it. */
export const UNNAMED = '';
/** A table counts three times, because it has a row type and an array type. */
const MAX_OBJECTS = 10_000;

/** Returns the schemas of the search path that exist and that the role may use, as JSON. */
export const PATH_QUERY: OwnQuery = {
  text: 'SELECT pg_catalog.to_json(pg_catalog.current_schemas(false))::pg_catalog.text',
  values: [],
};

/** The catalogs have no index by the schema, but `pg_depend` has. Row types, arrays and multiranges depend only on their origin there. */
const OBJECTS = `SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = n.oid
  UNION SELECT d.classid, d.objid FROM objects o, LATERAL (SELECT classid, objid FROM pg_depend
    WHERE refclassid = o.classid AND refobjid = o.objid AND classid = 'pg_type'::regclass AND deptype = 'i' OFFSET 0) d`;

/** This is a condition on the type `t`. A function, an operator or a cast for it can be chosen in place of another, from any schema. */
const HAS_NO_OVERLOADS = `NOT EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_type'::regclass AND refobjid IN (t.oid, t.typarray, t.typelem)
  AND classid IN ('pg_proc'::regclass, 'pg_operator'::regclass, 'pg_cast'::regclass))`;
const TYPE = `CASE WHEN t.typnamespace = n.oid AND 'e' IN (t.typtype, (SELECT typtype FROM pg_type WHERE oid = t.typelem)) AND ${HAS_NO_OVERLOADS}
  THEN concat('enum ', t.typtype, quote_ident(t.typname)) ELSE t.oid::text END`;

const COLUMNS = `SELECT ROW(attnum, attname, atttypmod, attcollation, has_column_privilege(c.oid, attnum, 'SELECT'),
    CASE WHEN atttypid < ${FIRST_USER_OID} THEN atttypid::text ELSE (SELECT ${TYPE} FROM pg_type t WHERE t.oid = atttypid) END,
    CASE WHEN attgenerated = 'v' THEN c.oid END)
  FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum`;
const INDEXES = `SELECT DISTINCT concat_ws(' ', indkey[0], indisunique AND indnkeyatts = 1, indisvalid)
  FROM pg_index WHERE indrelid = c.oid AND indpred IS NULL ORDER BY 1`;
const IS_ORDINARY = `relkind IN ('r', 'p') AND NOT relrowsecurity AND NOT relispartition AND NOT relhasrules`;

const isObject = (alias: string, name: string): string =>
  `o.classid = ${alias}.tableoid AND ${alias}.oid = o.objid AND ($2::text[] IS NULL OR ${name}::text = ANY ($2))`;

const MEANINGS = `SELECT relname::text,
    concat('relation ', relkind, CASE WHEN ${IS_ORDINARY} THEN concat(ARRAY(${COLUMNS}), ARRAY(${INDEXES})) ELSE c.oid::text END),
    concat(c.oid, ' ', c.xmin, ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum)),
    json_build_object('oid', c.oid::bigint, 'rowCount', reltuples,
      'distinct', (SELECT json_object_agg(attname, n_distinct) FROM pg_stats WHERE schemaname = n.nspname AND tablename = c.relname))::text
    FROM pg_class c WHERE ${isObject('c', 'relname')}
  UNION ALL SELECT typname, concat('type ', CASE WHEN typtype = 'c' AND ${HAS_NO_OVERLOADS} THEN 'row' ELSE ${TYPE} END), xmin::text, NULL
    FROM pg_type t WHERE ${isObject('t', 'typname')}
  UNION ALL SELECT proname, concat('function ', oid), xmin::text, NULL FROM pg_proc p WHERE ${isObject('p', 'proname')}
  UNION ALL SELECT collname, concat('collation ', oid), xmin::text, NULL FROM pg_collation l WHERE ${isObject('l', 'collname')}
  UNION ALL SELECT '${UNNAMED}', concat('operator ', o.objid), '', NULL WHERE o.classid = 'pg_operator'::regclass`;
/** PostgreSQL records no dependencies on `pg_catalog`, which would therefore look like any empty schema. */
const SCHEMA = `SELECT '${UNNAMED}', concat('schema ', has_schema_privilege(n.oid, 'USAGE'), n.nspname = 'pg_catalog'), n.xmin::text, NULL`;

const digestOf = (column: string): string =>
  `left(encode(sha256(array_send(array_agg(${column} COLLATE "C" ORDER BY ${column} COLLATE "C"))), 'base64'), 22)`;

const SHAPES = `SELECT json_agg(json_build_object('sql', quote_ident(n.nspname), 'names', (
    WITH RECURSIVE objects AS (${OBJECTS}), limited AS (TABLE objects LIMIT ${MAX_OBJECTS})
    SELECT json_agg(named) FROM (
      SELECT name, ${digestOf('shape')} AS shape, ${digestOf('version')} AS version, max(relation)::json AS relation
      FROM (SELECT found.* FROM limited o, LATERAL (${MEANINGS} OFFSET 0) found UNION ALL ${SCHEMA}) AS meanings (name, shape, version, relation)
      WHERE (SELECT count(*) FROM limited) < ${MAX_OBJECTS} GROUP BY name) named)) ORDER BY array_position($1::name[], n.nspname))::text
  FROM pg_namespace n WHERE n.nspname = ANY ($1::name[])`;

/**
 * The statement returns `SchemaShapes` for each of the schemas that exists, as JSON. It must run under the role of the analyzed query, and
 * with only `pg_catalog` in the search path. It locks none of the application's tables.
 *
 * @param names By default, all names are described.
 */
export function shapesQuery(schemas: readonly string[], names?: readonly string[]): OwnQuery {
  return { text: SHAPES, values: [schemas, names ?? null] };
}
