/**
 * Asks PostgreSQL for the graph that name-map.pure.ts describes. The queries read only catalogs, so they need no privilege on any table.
 * Temporary objects are left out, because they come and go all the time.
 */
import { FIRST_USER_OID } from '../analysis/built-ins.pure.js';
import { BUILT_INS } from './uses.pure.js';

const LOCK_TIMEOUT_MS = 500;
/** PostgreSQL cancels `reachQuery` after this time. */
export const REACH_TIMEOUT_MS = 60_000;
const TEMPORARY = `'^pg_(toast_)?temp_'`;
/** These actions of a foreign key change the referencing rows: CASCADE, SET NULL and SET DEFAULT. */
const ACTIONS = `('c', 'n', 'd')`;
const REFERENCED_COLUMNS = `SELECT a.attrelid, a.attname, a.attgenerated, a.xmin AS version FROM pg_constraint,
  LATERAL (SELECT *, xmin FROM pg_attribute WHERE attrelid = confrelid AND attnum = ANY (confkey) OFFSET 0) a WHERE confupdtype IN ${ACTIONS}`;

/**
 * Lists the objects that have expressions, each with the step that evaluates them. `pg_depend` says what they use, except for built-in
 * functions, which only the tree shows. Printing the tree as SQL instead would wait for the locks of a migration.
 *
 * A statement can use an operator, a cast or a domain without naming it, so those belong to the step 'always'.
 */
const EXPRESSIONS = `
  SELECT 'pg_rewrite'::regclass, r.oid, 'read ' || ev_class, ev_action::text
    FROM pg_rewrite r JOIN relations c ON c.oid = ev_class WHERE relkind = 'v' AND ev_type = '1'
  UNION ALL SELECT 'pg_policy', oid, 'read ' || polrelid, concat(polqual, polwithcheck) FROM pg_policy WHERE polrelid IN (TABLE known)
  UNION ALL SELECT 'pg_trigger', oid, step, tgqual::text FROM triggers
  UNION ALL SELECT 'pg_attrdef', oid, 'store ' || adrelid, adbin::text FROM pg_attrdef WHERE adrelid IN (TABLE known)
  UNION ALL SELECT 'pg_constraint', oid, CASE conrelid WHEN 0 THEN 'always' ELSE 'store ' || conrelid END, conbin::text
    FROM pg_constraint WHERE contype = 'c' AND connamespace IN (SELECT oid FROM schemas)
  UNION ALL SELECT 'pg_class', indexrelid, 'store ' || indrelid, concat(indexprs, indpred)
    FROM pg_index WHERE (indexprs IS NOT NULL OR indpred IS NOT NULL) AND indrelid IN (TABLE known)
  UNION ALL SELECT 'pg_class', oid, 'store ' || oid, NULL FROM relations WHERE relkind = 'p'
  UNION ALL SELECT 'pg_proc', oid, 'call ' || oid, concat(proargdefaults, prosqlbody) FROM functions
  UNION ALL SELECT 'pg_type', oid, 'always', typdefaultbin::text
    FROM pg_type WHERE typtype IN ('d', 'r') AND typnamespace IN (SELECT oid FROM schemas)
  UNION ALL SELECT 'pg_operator', oid, 'always', NULL FROM pg_operator WHERE oid >= ${FIRST_USER_OID}
  UNION ALL SELECT 'pg_cast', oid, 'always', NULL FROM pg_cast WHERE oid >= ${FIRST_USER_OID}
  UNION ALL SELECT 'pg_amproc', oid, 'always', NULL FROM pg_amproc WHERE amproc IN (SELECT oid FROM functions WHERE lanname <> 'c')`;

/** An update of a partitioned table can move a row, which deletes it from one partition and inserts it into another. */
const LINKS = `
  SELECT step, 'call ' || used FROM dependencies WHERE catalog = 'pg_proc'::regclass AND used IN (SELECT oid FROM functions WHERE NOT is_inert)
  UNION SELECT step, 'read ' || used FROM dependencies WHERE catalog = 'pg_class'::regclass AND step ~ '^(read|call)' AND used IN (TABLE known)
  UNION SELECT 'update ' || tgrelid, 'rekey ' || tgrelid FROM triggers WHERE tgtype & 19 = 19 -- BEFORE UPDATE FOR EACH ROW
  UNION SELECT 'update ' || attrelid, 'rekey ' || attrelid FROM referenced WHERE attgenerated <> ''
  UNION SELECT 'rekey ' || confrelid, 'rekey ' || conrelid FROM pg_constraint WHERE confupdtype IN ${ACTIONS} AND conrelid IN (TABLE known)
  UNION SELECT 'delete ' || confrelid, CASE confdeltype WHEN 'c' THEN 'delete ' ELSE 'rekey ' END || conrelid
    FROM pg_constraint WHERE confdeltype IN ${ACTIONS} AND conrelid IN (TABLE known)
  UNION SELECT verb || inhrelid, verb || inhparent FROM pg_inherits, unnest(ARRAY['store ', 'change ']) verb WHERE inhrelid IN (TABLE known)
  UNION SELECT cause || above, effect || below FROM (
      SELECT inhparent, inhrelid, relispartition FROM pg_inherits JOIN relations ON oid = inhrelid
      UNION SELECT oid, used, false FROM relations JOIN dependencies ON step = 'read ' || oid
        WHERE relkind = 'v' AND catalog = 'pg_class'::regclass AND used <> oid AND used IN (TABLE known)
    ) pairs (above, below, is_partition) JOIN (VALUES ('insert ', 'insert ', false), ('update ', 'rekey ', false), ('delete ', 'delete ', false),
      ('update ', 'insert ', true), ('update ', 'delete ', true)) verbs (cause, effect, is_move) ON is_partition OR NOT is_move`;

/** The tree of a `BEGIN ATOMIC` body is printed only if it writes, because `pg_depend` does not say which tables it changes. */
const CODE = `
  SELECT 'call ' || oid, lanname::text COLLATE "C", CASE WHEN prosqlbody::text ~ ':commandType [^1]' THEN pg_get_function_sqlbody(oid) ELSE prosrc END
    FROM functions WHERE lanname IN ('sql', 'plpgsql')
  UNION ALL SELECT step, 'sql', 'FOR UPDATE' FROM expressions WHERE strpos(tree, 'ROWMARKCLAUSE') > 0
  UNION ALL SELECT step, 'sql', proname || '()' FROM expressions, unnest((string_to_array(tree, ':funcid '))[2:]) rest, pg_proc
    WHERE oid::text = split_part(rest, ' ', 1) AND oid < ${FIRST_USER_OID} AND proname ~ '${BUILT_INS.map(([, names]) => names.source).join('|')}'`;

const OPAQUE = `
  SELECT 'call ' || oid, 'function', lanname FROM functions WHERE lanname NOT IN ('sql', 'plpgsql') AND NOT is_harmless
  UNION ALL SELECT CASE ev_type WHEN '2' THEN 'update ' WHEN '3' THEN 'insert ' ELSE 'delete ' END || ev_class, 'rule', rulename
    FROM pg_rewrite WHERE ev_type <> '1' AND ev_enabled <> 'D' AND ev_class IN (TABLE known)
  UNION ALL SELECT 'change ' || oid, 'foreign table', relname FROM relations WHERE relkind = 'f'`;

/** Only the planner calls the estimators of operators and the support functions of other functions. */
const OF_PLANNER =
  'SELECT unnest(ARRAY[oprrest, oprjoin]::oid[]) FROM pg_operator UNION SELECT prosupport FROM pg_proc';

/** Native code is trusted unless it is volatile. That of the listed extensions only generates or sets values. */
const IS_HARMLESS = `lanname IN ('c', 'internal') AND (provolatile <> 'v' OR p.oid IN (${OF_PLANNER})
  OR coalesce(probin, '') ~ '(^|/)(uuid-ossp|pgcrypto|moddatetime)$')`;

/** Says which single argument a function accepts, because such a function can be called like a column of that argument. */
const SOLE_ARGUMENT = `CASE WHEN pronargs = 0 OR pronargs - pronargdefaults > 1 THEN 'none'
  WHEN provariadic = 0 AND (SELECT typtype IN ('b', 'e', 'r', 'm') FROM pg_type WHERE oid = proargtypes[0])
    AND NOT EXISTS (SELECT FROM pg_cast JOIN pg_type t ON t.oid = castsource WHERE casttarget = proargtypes[0] AND typtype = 'c')
  THEN 'scalar' ELSE 'row' END`;

const rowsOf = (query: string): string => `(SELECT coalesce(json_agg(found), '[]') FROM (${query}) found)`;

/**
 * Returns statements for a simple query, the last of which returns the `MapRows` as one JSON value. Nested loops are
 * turned off, because the statistics of the catalogs are far off after a large migration.
 *
 * @param publication Consists of word characters.
 */
export const reachQuery = (publication: string): string => `
SET LOCAL jit = off; SET LOCAL enable_nestloop = off; SET LOCAL statement_timeout = ${REACH_TIMEOUT_MS};
SET LOCAL lock_timeout = ${LOCK_TIMEOUT_MS}; SET LOCAL search_path = pg_catalog, pg_temp;
WITH schemas AS (SELECT oid, nspname FROM pg_namespace WHERE nspname !~ ${TEMPORARY}), relations AS (
  SELECT c.oid, nspname, relname, relkind, relispartition FROM pg_class c JOIN schemas n ON n.oid = relnamespace
  WHERE c.oid >= ${FIRST_USER_OID} AND relkind IN ('r', 'p', 'v', 'f')
), known AS (SELECT oid FROM relations), functions AS (
  SELECT p.*, nspname, lanname, is_harmless, is_harmless AND prokind <> 'a' AND proargdefaults IS NULL AS is_inert
  FROM pg_proc p JOIN schemas n ON n.oid = pronamespace JOIN pg_language l ON l.oid = prolang, LATERAL (SELECT ${IS_HARMLESS}) h (is_harmless)
  WHERE p.oid >= ${FIRST_USER_OID}
), triggers AS (
  SELECT t.*, verb || tgrelid AS step FROM pg_trigger t JOIN (VALUES (4, 'insert '), (8, 'delete '), (16, 'update ')) v (bit, verb) ON tgtype & bit <> 0
  WHERE NOT tgisinternal AND tgenabled <> 'D' AND tgrelid IN (TABLE known)
), referenced AS (${REFERENCED_COLUMNS} AND confrelid IN (TABLE known)
), expressions (class, object, step, tree) AS (${EXPRESSIONS}), dependencies AS (
  SELECT step, refclassid AS catalog, refobjid AS used FROM expressions JOIN pg_depend ON classid = class AND objid = object
)
SELECT json_build_object(
  'relations', ${rowsOf('SELECT oid, nspname AS schema, relname AS name FROM relations')},
  'functions', ${rowsOf(`SELECT oid, nspname AS schema, proname AS name, ${SOLE_ARGUMENT} AS argument FROM functions WHERE NOT is_inert`)},
  'published', ARRAY(SELECT prrelid FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid WHERE pubname = '${publication}'),
  'referenced', ${rowsOf('SELECT DISTINCT attrelid AS oid, attname AS name FROM referenced')},
  'links', ${rowsOf(`SELECT * FROM (${LINKS}) l (step, next)`)},
  'code', ${rowsOf(`SELECT * FROM (${CODE}) c (step, language, source)`)},
  'opaque', ${rowsOf(`SELECT * FROM (${OPAQUE}) o (step, kind, name)`)})`;

/**
 * This expression changes with the inputs of `reachQuery` that `definitionsQuery` does not cover. It watches the row types of tables
 * instead of `pg_class`, which is larger, and which also changes with each TRUNCATE. It has no join that the planner could choose, because
 * the statistics of the catalogs are far off after a large migration.
 */
export const REACH_VERSION: string = `(
WITH temporary AS (
  SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_namespace'::regclass
    AND refobjid = ANY (ARRAY(SELECT oid FROM pg_namespace WHERE nspname ~ ${TEMPORARY}))
), versions (relation, version) AS (
  SELECT typrelid, xmin FROM pg_type WHERE typrelid >= ${FIRST_USER_OID}
  UNION ALL SELECT tgrelid, xmin FROM pg_trigger WHERE NOT tgisinternal
  UNION ALL SELECT ev_class, xmin FROM pg_rewrite
  UNION ALL SELECT conrelid, xmin FROM pg_constraint WHERE contype IN ('c', 'f')
  UNION ALL SELECT adrelid, xmin FROM pg_attrdef
  UNION ALL SELECT inhrelid, xmin FROM pg_inherits
  UNION ALL SELECT indrelid, xmin FROM pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL
  UNION ALL SELECT prrelid, xmin FROM pg_publication_rel
  UNION ALL SELECT attrelid, version FROM (${REFERENCED_COLUMNS}) referenced
  UNION ALL SELECT refobjid, (SELECT xmin FROM pg_attribute WHERE attrelid = refobjid AND attnum = refobjsubid)
    FROM pg_depend WHERE classid = 'pg_proc'::regclass AND refobjsubid > 0
)
SELECT concat(count(*), '.', sum(version::text::bigint)) FROM (
  SELECT version FROM versions WHERE relation NOT IN (TABLE temporary)
  UNION ALL SELECT xmin FROM pg_publication
  UNION ALL SELECT xmin FROM pg_amproc WHERE oid >= ${FIRST_USER_OID}) found)`;
