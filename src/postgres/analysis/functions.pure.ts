/**
 * Decides which functions are known to read neither a table nor the clock. PostgreSQL does not check the claim `IMMUTABLE`, and
 * applications often make it falsely to get an index, so it counts only for native code.
 */
import { FIRST_USER_OID } from './built-ins.pure.js';
import { CLOCK } from './clock.pure.js';
import type { FunctionFacts } from './facts.pure.js';

/**
 * These built-in functions are not immutable only because they use settings, such as the time zone. `json_to_record` and its
 * relatives are absent, because they convert strings to any type, which can read the clock or run the check of a domain.
 * Knex calls `version` before its first query, which may be inside a loader.
 */
const USES_ONLY_SETTINGS =
  anyOf(`jsonb?_(object_)?agg(_unique)?(_strict)? jsonb?_build_(array|object) jsonb_path_[a-z_]+_tz to_jsonb?
  (row|array)_to_json array_to_string concat(_ws)? format anytextcat textanycat quote_(literal|nullable) length convert(_from|_to)?
  to_(char|date|number|timestamp) money numeric (jsonb?_)?to_tsvector (plain|phrase|websearch_)?to_tsquery ts_(headline|match_t[qt])
  date(_trunc|_part|_add|_subtract)? extract time timestamp(tz)? make_timestamptz overlaps generate_series
  (date|timestamp|timestamptz|interval)_(eq|ne|lt|le|gt|ge|cmp|pl|mi)_(date|timestamp|timestamptz|interval)
  current_(setting|schemas?|database|user) session_user set_config version`);
/** The last three have immutable forms. Their other forms use today's date. */
const READS_CLOCK = anyOf('now (transaction|statement|clock)_timestamp timeofday age timetz timezone');
/** These are marked as immutable, although they read the system catalogs. */
const READS_CATALOG = anyOf('pg_partition_root satisfies_hash_partition');

export class FunctionRules {
  /** Returns the names under which the application has to declare what the functions read. */
  untrusted(functions: readonly FunctionFacts[]): string[] {
    return functions.filter((one) => !this.isTrusted(one)).map(nameOf);
  }

  isTrusted({ oid, name, language, isImmutable, isAggregate }: FunctionFacts): boolean {
    if (oid < FIRST_USER_OID) return isImmutable ? !READS_CATALOG.test(name) : USES_ONLY_SETTINGS.test(name);
    // Every aggregate is recorded as internal and immutable, whatever its steps do.
    return isImmutable && !isAggregate && (language === 'c' || language === 'internal');
  }
}

function nameOf({ oid, schema, name }: FunctionFacts): string {
  if (oid < FIRST_USER_OID && READS_CLOCK.test(name)) return CLOCK;
  return schema === 'pg_catalog' || schema === 'public' ? name : `${schema}.${name}`;
}

function anyOf(patterns: string): RegExp {
  return new RegExp(`^(?:${patterns.split(/\s+/).join('|')})$`);
}
