/**
 * The question that a connection is asked about its session, and what its answer means.
 * It names the schema of each type, because a temporary table or the search path can hide a built-in one.
 */
import { ANY_SETTING } from '../analysis/settings.pure.js';
import { SERVER_IDENTITY } from '../database/server-queries.js';
import type { LocalSettings } from './sent-query.js';
import type { PoolSettings } from './session-settings.pure.js';

/** What decides the meaning and the result of a query on a connection. */
export interface SessionFacts {
  /** What the connection has answered. It is equal for connections whose facts are. */
  readonly answer: string;
  /** The ID of the server's process, which is not part of `answer`. */
  readonly processId: number;
  /** The result of SERVER_IDENTITY in server-queries.ts. */
  readonly server: string;
  readonly role: string;
  /** The role that has logged in. */
  readonly login: string;
  readonly searchPath: string;
  /** Sessions with the same signature get the same result from built-in functions. It has their roles, search path and formats. */
  readonly signature: string;
  /** The settings of extensions and of the planner that differ from their defaults, as far as the pool knows their names. */
  readonly tuning: string;
  /** The `version` of the pool's settings, which says which of them the connection was asked for. */
  readonly settingsVersion: number;
  /** The values of the settings that the pool was watching. A value is null if it is not set. */
  readonly settings: Readonly<Record<string, string | null>>;
  /** The names of the custom settings that have a value. */
  readonly customSettings: readonly string[];
  /** The names of the temporary tables, views, sequences and types. It is null if they are unknown. */
  readonly temporary: readonly string[] | null;
  /** True if one of those hides a relation or a type of the same name. */
  readonly hidesNames: boolean;
  /** The shorter of `statement_timeout` and `lock_timeout`, or infinity. */
  readonly timeoutMs: number;
}

/** These settings change what a statement means, or how a value is printed. */
const FORMATS =
  `TimeZone DateStyle IntervalStyle timezone_abbreviations extra_float_digits bytea_output client_encoding lc_monetary
  lc_numeric lc_time xmlbinary xmloption quote_all_identifiers default_text_search_config gin_fuzzy_search_limit array_nulls
  standard_conforming_strings backslash_quote transform_null_equals row_security restrict_nonsystem_relation_kind`.split(
    /\s+/,
  );
/** A role can be renamed, and another one can then take its name. */
const IDENTITY = `${SERVER_IDENTITY}, current_user::pg_catalog.text, session_user::pg_catalog.text, current_setting('search_path'),
  to_regrole(quote_ident(current_user))::pg_catalog.oid::pg_catalog.text`;
const FIXED_LISTS = `ARRAY[${IDENTITY}], ${valuesOf(FORMATS)}, ${valuesOf(['statement_timeout', 'lock_timeout'])}`;

/** A failure would abort the application's transaction, so this reads no table. It is null if there is a temporary schema to list. */
const NO_TEMPORARY_OBJECTS = `CASE WHEN pg_my_temp_schema() = 0 OR NOT has_table_privilege('pg_catalog.pg_class', 'SELECT') THEN '[]'::pg_catalog.json END`;
/** Lists each name, and whether it exists in another schema too. `pg_depend` has an index by the schema, which `pg_class` lacks. */
const TEMPORARY_OBJECTS = `ARRAY(SELECT json_build_array(name,
    EXISTS (SELECT FROM pg_catalog.pg_class WHERE relname = name AND relpersistence <> 't')
    OR EXISTS (SELECT FROM pg_catalog.pg_type WHERE typname = name AND typnamespace <> refobjid AND NOT pg_is_other_temp_schema(typnamespace)))
  FROM pg_catalog.pg_depend, LATERAL (
    SELECT relname FROM pg_catalog.pg_class WHERE oid = objid AND classid = tableoid
    UNION ALL SELECT typname FROM pg_catalog.pg_type WHERE oid = objid AND classid = tableoid) AS found (name)
  WHERE refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass AND refobjid = pg_my_temp_schema())`;

const MS_PER_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1e3, min: 6e4, h: 3.6e6, d: 8.64e7 };

type Answer = [
  identity: [server: string, role: string, login: string, searchPath: string, roleOid: string],
  formats: (string | null)[],
  timeouts: string[],
  watched: (string | null)[],
  areCustom: (boolean | null)[],
  tunable: (string | null)[],
  temporary: [name: string, hidesAnother: boolean][] | null,
];

/** What a connection knows about itself before it is asked. */
interface Foreknown {
  readonly listsTemporary: boolean;
  readonly hasUnnamedSetting: boolean;
}

/** One question. It asks for the settings that its pool knows when it is created. */
export class SessionQuery {
  readonly text: string;
  readonly values = [];
  readonly #settings: PoolSettings;
  readonly #foreknown: Foreknown;
  readonly #version: number;
  readonly #watched: readonly string[];
  readonly #tunable: readonly (readonly [name: string, byDefault: string])[];

  constructor(settings: PoolSettings, foreknown: Foreknown) {
    this.#settings = settings;
    this.#foreknown = foreknown;
    this.#version = settings.version;
    this.#watched = [...settings.watched];
    this.#tunable = [...settings.tunable];
    // PostgreSQL hides a setting that no extension has defined.
    const areCustom = this.#watched.map((name) => `pg_settings_get_flags('${name}') @> '{NO_SHOW_ALL}'`);
    this.text = `SELECT json_build_array(pg_backend_pid(), ${FIXED_LISTS}, ${valuesOf(this.#watched)}, ARRAY[${areCustom}]::pg_catalog.bool[],
  ${valuesOf(this.#tunable.map(([name]) => name))}, ${foreknown.listsTemporary ? TEMPORARY_OBJECTS : NO_TEMPORARY_OBJECTS})::pg_catalog.text`;
  }

  /** Returns undefined if the answer is malformed. */
  factsIn(text: string): SessionFacts | undefined {
    try {
      const [processId, ...lists]: [number, ...Answer] = JSON.parse(text);
      const facts = this.#factsOf(lists);
      const answer = JSON.stringify([this.#foreknown.hasUnnamedSetting, lists]);
      return facts && { ...facts, processId, answer };
    } catch {
      return undefined;
    }
  }

  #factsOf([identity, formats, timeouts, watched, areCustom, tunable, temporary]: Answer):
    | Omit<SessionFacts, 'answer' | 'processId'>
    | undefined {
    const [server, role, login, searchPath] = identity;
    const isComplete = [server, role, login, searchPath].every((one) => typeof one === 'string');
    if (!isComplete || formats.length !== FORMATS.length || temporary === undefined) return undefined;
    const customSettings = this.#watched.filter((_, at) => areCustom[at] && watched[at]);
    if (this.#foreknown.hasUnnamedSetting || this.#settings.hasUnwatched) customSettings.push(ANY_SETTING);
    const ofExtensions = this.#watched.filter((name, at) => areCustom[at] === false && name.includes('.'));
    this.#settings.noteUse(customSettings, ofExtensions);
    const settings = Object.fromEntries(this.#watched.map((name, at) => [name, watched[at]]));
    // An extension's setting has no value until its library is loaded, and then has its default.
    const tuned = this.#tunable.flatMap(([name, byDefault], at) =>
      (tunable[at] ?? byDefault) === byDefault ? [] : `${name}=${tunable[at]}`,
    );
    // A function may have loaded another library since the pool has listed the settings.
    for (const name of ofExtensions)
      if (!this.#tunable.some(([one]) => one === name)) tuned.push(`${name}=${settings[name]}`);
    return {
      server,
      role,
      login,
      searchPath,
      signature: JSON.stringify([identity.slice(1), formats]),
      tuning: JSON.stringify(tuned.sort()),
      settingsVersion: this.#version,
      settings,
      customSettings,
      temporary: temporary?.map(([name]) => String(name)) ?? null,
      hidesNames: temporary?.some(([, hidesAnother]) => hidesAnother) ?? true,
      timeoutMs: shortestMs(timeouts),
    };
  }
}

/** Makes a borrowed connection resolve names as a session does. Its own temporary schema would come first unless it is listed last. */
export function settingsOfSession({ role, searchPath }: SessionFacts): LocalSettings {
  const others = searchPath.split(',').filter((name) => !/^\s*"?pg_temp"?\s*$/i.test(name));
  return { role, search_path: `${others.join(',').trim() || '""'}, pg_temp` };
}

/** Gives a borrowed connection the role of a session, and lets nothing hide a built-in name. */
export function settingsInCatalog({ role }: SessionFacts): LocalSettings {
  return { role, search_path: 'pg_catalog, pg_temp' };
}

/** @param names They consist of word characters and dots. */
function valuesOf(names: readonly string[]): string {
  return `ARRAY[${names.map((name) => `current_setting('${name}', true)`)}]::pg_catalog.text[]`;
}

/** @param timeouts Settings such as '200ms' or '1min'. The value '0' means that there is no limit. */
function shortestMs(timeouts: readonly string[]): number {
  const ms = timeouts.map((text) => Number.parseInt(text, 10) * MS_PER_UNIT[text.replace(/^\d+/, '')]);
  return Math.min(...ms.filter((value) => value > 0));
}
