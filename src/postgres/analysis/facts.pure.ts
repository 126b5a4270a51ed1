/**
 * Asks the catalog about the OIDs in a tree. The query runs under the application's role and search path, so it needs no
 * privilege, and qualifies every table, function, type and operator.
 */
import { FIRST_USER_OID } from './built-ins.pure.js';

export interface Facts {
  readonly relations: readonly Relation[];
  readonly functions: readonly FunctionFacts[];
  /** The types that are or contain a date or a time. */
  readonly timeTypes: readonly number[];
  /** The names of the types, such as `regclass`, whose conversion to and from strings reads the system catalogs. */
  readonly catalogTypes: readonly string[];
  /** True if one of the types is or contains an enum, a domain, a range or a composite type of the application, other than the row of one of `relations`. */
  readonly hasAlterableType: boolean;
  readonly hasTemporaryType: boolean;
  /** The collations under which different strings can be equal. */
  readonly looseCollations: readonly number[];
  /** The schemas of the search path that exist, and that the role may use. */
  readonly searchPath: readonly string[];
  /** The setting `search_path`, which can also list others. */
  readonly searchPathSetting: string;
  /**
   * The tables and views of the search path and of `public`, such as 'tenant.items'. They are listed only if the query calls one
   * of the application's functions, and the path has another schema than `public`.
   */
  readonly tablesInPath: readonly string[];
}

export interface Relation {
  readonly oid: number;
  readonly schema: string;
  /** The quoted name with its schema. */
  readonly sql: string;
  /** The name in the `Catalog`. For a partition, it is that of the root. */
  readonly table: string;
  readonly isSequence: boolean;
  readonly isTemporary: boolean;
  readonly isPartition: boolean;
  readonly hasRowSecurity: boolean;
  /** True if the table has row-level security, but the role is exempt from it. */
  readonly bypassesPolicies: boolean;
  /** True if the role is subject to policies, and one of them applies to only some of the roles that may read the table. */
  readonly variesByRole: boolean;
  /** It is -1 if there are no statistics. */
  readonly rowCount: number;
  /** The columns by their number. */
  readonly columns: Readonly<Record<number, Column>>;
}

export interface Column {
  readonly name: string;
  /** The OID of its type, or of the base type of a domain. */
  readonly type: number;
  readonly isReadable: boolean;
  readonly isUnique: boolean;
  /** True if it is the first column of an index that covers all rows. */
  readonly leadsIndex: boolean;
  /** The estimated number of distinct values. A negative number is a share of all rows. */
  readonly distinct: number | null;
}

export interface FunctionFacts {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  readonly language: string;
  readonly isImmutable: boolean;
  readonly isAggregate: boolean;
}

export const EQUALS = 'OPERATOR(pg_catalog.=)';

const COLUMNS = `SELECT pg_catalog.json_object_agg(a.attnum, pg_catalog.json_build_object(
    'name', a.attname,
    'type', (SELECT CASE WHEN typtype = 'd' THEN typbasetype ELSE oid END::bigint FROM pg_catalog.pg_type WHERE oid = a.atttypid),
    'isReadable', pg_catalog.has_schema_privilege(n.oid, 'USAGE') AND pg_catalog.has_column_privilege(c.oid, a.attnum, 'SELECT'),
    'isUnique', EXISTS (SELECT FROM pg_catalog.pg_index
      WHERE indrelid = c.oid AND indisunique AND indnkeyatts = 1 AND indkey[0] = a.attnum AND indpred IS NULL),
    'leadsIndex', EXISTS (SELECT FROM pg_catalog.pg_index
      WHERE indrelid = c.oid AND indisvalid AND indkey[0] = a.attnum AND indpred IS NULL),
    'distinct', (SELECT n_distinct FROM pg_catalog.pg_stats
      WHERE schemaname = n.nspname AND tablename = c.relname AND attname = a.attname LIMIT 1)))
  FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND a.attnum OPERATOR(pg_catalog.>) 0 AND NOT a.attisdropped`;

/** This is a condition on the table `c`. Roles that are exempt from its policies do not count. */
export const VARIES_BY_ROLE = `EXISTS (SELECT FROM pg_catalog.pg_policy p, pg_catalog.pg_roles r
  WHERE p.polrelid = c.oid AND p.polcmd = ANY ('{r, *}') AND NOT p.polroles = '{0}'
    AND r.oid OPERATOR(pg_catalog.>=) ${FIRST_USER_OID} AND NOT (r.oid = c.relowner OR r.rolsuper OR r.rolbypassrls)
    AND pg_catalog.has_any_column_privilege(r.oid, c.oid, 'SELECT')
    AND NOT EXISTS (SELECT FROM pg_catalog.unnest(p.polroles) AS named
      WHERE pg_catalog.pg_has_role(r.oid, named, 'USAGE')))`;

const RELATIONS = `SELECT pg_catalog.json_build_object(
    'oid', c.oid::bigint, 'schema', n.nspname, 'sql', pg_catalog.format('%I.%I', n.nspname, c.relname),
    'table', (SELECT pg_catalog.concat(rn.nspname, '.', r.relname)
      FROM pg_catalog.pg_class r JOIN pg_catalog.pg_namespace rn ON rn.oid = r.relnamespace
      WHERE r.oid = coalesce(pg_catalog.pg_partition_root(c.oid)::pg_catalog.oid, c.oid)),
    'isSequence', c.relkind = 'S', 'isTemporary', c.relpersistence = 't', 'isPartition', c.relispartition,
    'bypassesPolicies', c.relrowsecurity AND NOT pg_catalog.row_security_active(c.oid),
    'variesByRole', pg_catalog.row_security_active(c.oid) AND ${VARIES_BY_ROLE},
    'hasRowSecurity', c.relrowsecurity, 'rowCount', c.reltuples, 'columns', (${COLUMNS}))
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = ANY ($1)`;

/** A query calls functions by name, through operators, through the casts that `to_json` applies, and in the checks of domains. */
const CALLED = `SELECT pg_catalog.unnest($2::pg_catalog.oid[])
  UNION ALL SELECT oprcode::pg_catalog.oid FROM pg_catalog.pg_operator WHERE oid = ANY ($3)
  UNION ALL SELECT castfunc FROM pg_catalog.pg_cast
    WHERE casttarget = 'pg_catalog.json'::pg_catalog.regtype AND castsource = ANY (ARRAY(SELECT part FROM parts))
  UNION ALL SELECT refobjid FROM pg_catalog.pg_depend
    WHERE classid = 'pg_catalog.pg_constraint'::pg_catalog.regclass AND refclassid = 'pg_catalog.pg_proc'::pg_catalog.regclass
    AND objid = ANY (ARRAY(SELECT oid FROM pg_catalog.pg_constraint
      WHERE contypid = ANY (ARRAY(SELECT part FROM parts WHERE whole = ANY ($5)))))`;

const INTERNAL_LANGUAGE = 12;
/** A function in the language `internal` is another name for a built-in one, and can falsely claim that this is immutable. */
const IS_IMMUTABLE = `provolatile = 'i' AND (p.oid OPERATOR(pg_catalog.<) ${FIRST_USER_OID} OR NOT prosrc = ANY (ARRAY(
  SELECT b.prosrc FROM pg_catalog.pg_proc b
  WHERE b.oid OPERATOR(pg_catalog.<) ${FIRST_USER_OID} AND b.prolang = ${INTERNAL_LANGUAGE} AND NOT b.provolatile = 'i')))`;

const FUNCTIONS = `SELECT pg_catalog.json_build_object(
    'oid', p.oid::bigint, 'name', proname, 'isImmutable', ${IS_IMMUTABLE}, 'isAggregate', prokind = 'a',
    'schema', (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = pronamespace),
    'language', (SELECT lanname FROM pg_catalog.pg_language WHERE oid = prolang))
  FROM pg_catalog.pg_proc p WHERE p.oid = ANY (ARRAY(${CALLED}))`;

const TABLES_IN_PATH = `SELECT pg_catalog.concat(n.nspname, '.', c.relname)
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE NOT 'public' = ALL (pg_catalog.current_schemas(false)) AND ${FIRST_USER_OID} OPERATOR(pg_catalog.<=) ANY (ARRAY(${CALLED}))
    AND (n.nspname = 'public' OR n.nspname = ANY (pg_catalog.current_schemas(false)))
    AND c.relkind = ANY ('{r, p, f, v, m}') AND NOT c.relispartition AND NOT c.relpersistence = 't'`;

/**
 * Takes arrays, domains, ranges and composite types apart. The first filter is always true. It corrects the estimated cost, which
 * would otherwise make PostgreSQL compile the query.
 */
const TYPE_PARTS = `SELECT oid, oid FROM pg_catalog.unnest($4::pg_catalog.oid[]) AS oid WHERE oid = coalesce(oid)
  UNION SELECT whole, pg_catalog.unnest((SELECT pg_catalog.array_remove(ARRAY(
      SELECT typelem UNION ALL SELECT typbasetype
      UNION ALL SELECT rngsubtype FROM pg_catalog.pg_range WHERE rngtypid = part OR rngmultitypid = part
      UNION ALL SELECT atttypid FROM pg_catalog.pg_attribute WHERE attrelid = typrelid), '0')
    FROM pg_catalog.pg_type WHERE oid = part)) FROM parts`;

/** These are date, time, timestamp, timestamptz and timetz. */
const TIME_TYPES = '{1082, 1083, 1114, 1184, 1266}';
/** These are aclitem and the reg* types, except for the two by which text search names its configuration. */
const CATALOG_TYPES = '{24, 1033, 2202, 2203, 2204, 2205, 2206, 4089, 4096, 4191}';

/** Its parameters are the OIDs of relations, functions, operators, types and checked domains. It returns `Facts` as JSON. */
export const FACTS_QUERY = `WITH RECURSIVE parts (whole, part) AS (${TYPE_PARTS})
  SELECT pg_catalog.json_build_object(
    'relations', ARRAY(${RELATIONS}),
    'functions', ARRAY(${FUNCTIONS}),
    'timeTypes', ARRAY(SELECT whole::bigint FROM parts WHERE part = ANY ('${TIME_TYPES}')),
    'catalogTypes', ARRAY(SELECT pg_catalog.format_type(part, NULL) FROM parts WHERE part = ANY ('${CATALOG_TYPES}')),
    'hasAlterableType', EXISTS (SELECT FROM pg_catalog.pg_type WHERE oid = ANY (ARRAY(SELECT part FROM parts))
      AND oid OPERATOR(pg_catalog.>=) ${FIRST_USER_OID} AND NOT typtype = 'b' AND NOT typrelid = ANY ($1)),
    'hasTemporaryType', EXISTS (SELECT FROM pg_catalog.pg_type WHERE oid = ANY (ARRAY(SELECT part FROM parts))
      AND typnamespace = pg_catalog.pg_my_temp_schema()),
    'tablesInPath', ARRAY(${TABLES_IN_PATH}),
    'looseCollations', ARRAY(SELECT oid::bigint FROM pg_catalog.pg_collation WHERE NOT collisdeterministic),
    'searchPathSetting', pg_catalog.current_setting('search_path'),
    'searchPath', pg_catalog.current_schemas(false))::pg_catalog.text`.replaceAll(' = ', ` ${EQUALS} `);
