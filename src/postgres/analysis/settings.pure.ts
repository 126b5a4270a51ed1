/**
 * Finds the settings of a session that a query reads, such as the tenant in a policy of row-level security. The role counts as the
 * settings `current_user` and `session_user`. Names are in lower case.
 *
 * Searching source code can only add to what a query is known to read. Whatever it finds, a function of the application is assumed to read
 * every custom setting that is in use (see pools/session-settings.pure.ts).
 */
import type { OwnQuery } from './analysis.pure.js';
import { FIRST_USER_OID } from './built-ins.pure.js';
import { type FunctionFacts, VARIES_BY_ROLE } from './facts.pure.js';

export const ROLE = 'current_user';
export const LOGIN = 'session_user';
export const SEARCH_PATH = 'search_path';
/** This stands for a setting whose name is not known. */
export const ANY_SETTING = '*';

const READS_ROLE = /\b(?:current_user|current_role|getpgusername|pg_has_role|has_\w+_privilege)\b/i;
const READS_LOGIN = /\b(?:session_user|system_user)\b/i;
/** Whatever identifies the connection itself counts as a setting without a name. */
const READS_SETTING =
  /\bcurrent_setting"?\s*\(\s*(?:'+([\w.]+)'+(?:::text)?\s*[,)])?|\bshow\s+"?([\w.]+)"?\s+into\b|\b(?:pg_(?:(?:show_all_)?settings|backend_pid|stat_activity|temp(?=\.))|inet_client_\w+)\b/gi;
const WRITES =
  /\b(?:insert|update|delete|merge|truncate|copy|execute|call|create|alter|drop|grant|revoke|refresh|set|set_config|reset|pg_\w*advisory_lock\w*)\b/i;
const MAX_SOURCES = 500;

/** Returns nothing for most of PostgreSQL's own settings, such as the time zone, because they identify no tenant or user. */
export function settingNamed(given: unknown): string[] {
  if (typeof given !== 'string' || !/^[\w.]+$/.test(given)) return [ANY_SETTING];
  const name = given.toLowerCase();
  if (name === 'role' || name === ROLE) return [ROLE];
  if (name === 'session_authorization' || name === LOGIN) return [LOGIN];
  return name.includes('.') || name === 'application_name' ? [name] : [];
}

/** Searches the source code of functions, views and policies, or the names of built-in functions. */
export function settingsInSource(source: string): string[] {
  return [
    ...(READS_ROLE.test(source) ? [ROLE] : []),
    ...(READS_LOGIN.test(source) ? [LOGIN] : []),
    ...[...source.matchAll(READS_SETTING)].flatMap(([, called, shown]) => settingNamed(called ?? shown)),
  ];
}

/** Returns true if source code reads any setting, including one of PostgreSQL's own. */
export function sourceReadsSettings(source: string): boolean {
  return source.search(READS_SETTING) !== -1;
}

/** Searches the result of `sourcesQuery`. Most functions are volatile only because that is the default, so the claim says little. */
export function sourceMayWrite(source: string): boolean {
  return WRITES.test(source);
}

/** PostgreSQL fills in the defaults of arguments only while it plans, so no tree shows them. */
const WRITTEN_SOURCE = `concat_ws(' ', prosrc, pg_get_function_sqlbody(oid), pg_get_expr(proargdefaults, 0))`;
/** These include the steps of an aggregate. */
const USED_FUNCTIONS = `ARRAY(SELECT refobjid::regproc FROM pg_depend WHERE classid = pg_proc.tableoid AND objid = pg_proc.oid AND refclassid = classid)`;

/** Native code has no source. Without arguments, its result can only come from the session. If it is volatile, it may write. */
const FUNCTION_SOURCE = `concat(CASE WHEN probin IS NOT NULL AND provolatile = 'v' THEN 'execute ' END,
  CASE WHEN probin IS NOT NULL AND pronargs = 0 THEN 'current_setting(' ELSE ${WRITTEN_SOURCE} END, ' ', array_to_string(${USED_FUNCTIONS}, ' ')) COLLATE "C",
  CASE WHEN prosecdef THEN proowner END FROM pg_proc WHERE oid >= ${FIRST_USER_OID}`;

/** Lists the names that are not one plain word, and how source code spells them. An operator stands for its function. */
const ODD_NAMES = `SELECT name, replace(name, '"', '""') FROM (
    SELECT proname FROM pg_proc WHERE oid >= ${FIRST_USER_OID}
    UNION SELECT relname FROM pg_class WHERE oid >= ${FIRST_USER_OID} AND (relkind = 'v' OR relrowsecurity)) AS named (name)
  WHERE name !~ '^[A-Za-z0-9_]+$'
  UNION SELECT proname, oprname::text FROM pg_operator o JOIN pg_proc p ON p.oid = oprcode WHERE o.oid >= ${FIRST_USER_OID} AND probin IS NULL`;

/** Matches a stored tree. Printing a tree locks its tables, so only those that match are printed. */
const CALLS_CURRENT_SETTING = `':funcid (2077|3294) '`;

/**
 * Lists the custom settings that any function, policy or view of the application names, whether it reads or sets them. PostgreSQL cannot list those that a
 * connection has, so it has to be asked for each name. It must run with only `pg_catalog` in the search path.
 *
 * The role and the search path are listed if a function may set them. Reading a setting of an extension can need a privilege, so those are left out.
 */
export const NAMED_SETTINGS: OwnQuery = {
  text: `SELECT coalesce(json_agg(DISTINCT lower(name)), '[]')::text
  FROM (SELECT ${WRITTEN_SOURCE} FROM pg_proc WHERE oid >= ${FIRST_USER_OID} AND probin IS NULL
      UNION ALL SELECT pg_get_expr(polqual, polrelid) FROM pg_policy WHERE polqual::text ~ ${CALLS_CURRENT_SETTING}
      UNION ALL SELECT pg_get_ruledef(oid) FROM pg_rewrite WHERE oid >= ${FIRST_USER_OID} AND ev_action::text ~ ${CALLS_CURRENT_SETTING}
    ) AS sources (source), regexp_matches(source COLLATE "C", $1, 'gi') AS found, replace(concat(found[1], found[2]), '"', '') AS name
  WHERE found[1] IS NULL OR coalesce(pg_settings_get_flags(name) @> '{NO_SHOW_ALL}', true)`,
  values: [
    String.raw`(?:(?:current_setting|set_config)\W+|\m(?:set|show)\s+(?:local\s+|session\s+)?)([\w"]+(?:\.[\w"]+)+)` +
      String.raw`|(?:set_config\W+|\mset\s+(?:local\s+|session\s+)?)(role|search_path)\M`,
  ],
};

/** @throws If the answer to NAMED_SETTINGS is malformed. */
export function namedSettingsIn(answer: string): string[] {
  return (JSON.parse(answer) as unknown[]).flatMap((name) =>
    name === SEARCH_PATH ? name : settingNamed(name),
  );
}

/** A view, or a function with SECURITY DEFINER, reads as its owner, who can be subject to policies from which the caller is exempt. */
const HAS_POLICIES = `row_security_active(c.oid) OR c.relrowsecurity AND EXISTS (SELECT FROM pg_roles r WHERE r.oid = ANY (owners)
  AND NOT (r.rolsuper OR r.rolbypassrls OR pg_has_role(r.oid, c.relowner, 'USAGE') AND NOT c.relforcerowsecurity))`;

/**
 * The tree does not show what a function does. This query returns the source code of the application's functions, and of all
 * functions, views and policies that their words could refer to. It must run with only `pg_catalog` in the search path.
 */
export function sourcesQuery(functions: readonly FunctionFacts[]): OwnQuery | undefined {
  if (functions.length === 0) return undefined;
  const text = `WITH RECURSIVE odd (name, spelling) AS MATERIALIZED (${ODD_NAMES}), reached (source, owners) AS (
    SELECT found, array_remove(ARRAY[owner], NULL) FROM (SELECT ${FUNCTION_SOURCE} AND oid = ANY ($1)) AS called (found, owner)
    UNION SELECT found, CASE WHEN owner <> ALL (owners) AND owner IS NOT NULL THEN owners || owner ELSE owners END FROM reached,
      LATERAL (SELECT array_agg(DISTINCT word)::name[] || ARRAY(SELECT name FROM odd WHERE strpos(source, spelling) > 0) AS words
        FROM regexp_split_to_table(source || ' ' || lower(source), '[^[:alnum:]_]+') AS word) split,
      LATERAL (SELECT ${FUNCTION_SOURCE} AND proname = ANY (words)
        UNION ALL SELECT pg_get_viewdef(oid), relowner FROM pg_class WHERE relname = ANY (words) AND relkind = 'v' AND oid >= ${FIRST_USER_OID}
        UNION ALL SELECT concat(pg_get_expr(polqual, polrelid), CASE WHEN ${VARIES_BY_ROLE} THEN ' ${ROLE}' END), NULL
          FROM pg_class c JOIN pg_policy ON polrelid = c.oid
          WHERE relname = ANY (words) AND polcmd IN ('r', '*') AND (${HAS_POLICIES})) AS sources (found, owner))
    SELECT concat(string_agg(source, ' '), CASE WHEN count(*) = ${MAX_SOURCES} THEN ' execute current_setting(' END)
    FROM (TABLE reached LIMIT ${MAX_SOURCES}) AS limited`;
  return { text, values: [functions.map(({ oid }) => oid)] };
}
