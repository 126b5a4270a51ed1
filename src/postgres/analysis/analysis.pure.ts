/**
 * Finds out what a query reads, from the tree into which PostgreSQL has rewritten it.
 *
 *   once for each text   outlineOf    parses the tree, lists what it mentions, and derives conditions on its tables
 *                        factsQuery   asks PostgreSQL about the OIDs in it
 *                        analyze      judges its functions, narrows each table, and explains where that fails
 *   on each miss         functionsOf, settingsOf, probeOf in probe.pure.ts, and rowsOf in rows.pure.ts
 *
 * Whatever is not understood widens the result: from rows to a whole table, and from there to an unclear query.
 */
import type { Catalog } from '../catalog/catalog.pure.js';
import { FIRST_USER_OID } from './built-ins.pure.js';
import { CLOCK, mayNameClock, sourceReadsClock } from './clock.pure.js';
import { type Condition, Conditions } from './conditions.pure.js';
import { FACTS_QUERY, type Facts, type Relation } from './facts.pure.js';
import { FunctionRules } from './functions.pure.js';
import { type Loss, Losses } from './losses.pure.js';
import { Narrowing, type Selection } from './narrowing.pure.js';
import { Expansion, Scope } from './scope.pure.js';
import {
  ROLE,
  settingNamed,
  settingsInSource,
  sourceMayWrite,
  sourceReadsSettings,
  sourcesQuery,
} from './settings.pure.js';
import { type PlainQuery, plainQueryOf, type ShownKey, shownKeyOf } from './shown-keys.pure.js';
import { Survey } from './survey.pure.js';
import { parseTree, type TreeNode } from './tree.pure.js';
import { type Unclear, UnclearError, unclearFrom } from './unclear.pure.js';

/** A query that returns one row with one column of type text. */
export interface OwnQuery {
  text: string;
  values: unknown[];
}

/** What the tree alone says. */
export type Outline = { readonly kind: 'writes' } | Unclear | ReadOutline;

interface ReadOutline {
  readonly kind: 'read';
  /** The OID for each use of a table. */
  readonly uses: readonly number[];
  readonly conditions: readonly Condition[];
  readonly survey: Survey;
  readonly plain: PlainQuery | undefined;
}

/** What PostgreSQL has answered about a query. The last two fields are set only if it calls functions. */
export interface Evidence {
  readonly outline: Outline;
  /** The result of `factsQuery`. */
  readonly facts: string;
  readonly namedSettings?: readonly string[];
  /** The result of the statement `sources` of its analysis. */
  readonly sources?: string | undefined;
}

export type Analysis = { readonly kind: 'writes' } | Unclear | ReadAnalysis;

export interface ReadAnalysis {
  readonly kind: 'read';
  /** All tables, by their names in the catalog. The analysis is obsolete once the definition of one of them changes. */
  readonly tables: readonly string[];
  /** The name of the table for each use. A self-join lists its table twice. */
  readonly uses: readonly string[];
  /** True if the result can change with a view, a policy, a function, a type or a schema, or if a name can come to mean another table. */
  readonly usesDefinitions: boolean;
  readonly unfollowed: readonly string[];
  readonly selections: readonly Selection[];
  /** It is set if the result of a look-up can take the place of its probe. */
  readonly shownKey: ShownKey | undefined;
  /** The followed tables that are needed as a whole. */
  readonly wholeTables: readonly Loss[];
  /** The tables whose selection has far more rows than the query needs. */
  readonly coarseTables: readonly Loss[];
  /** The untrusted functions that every run calls. */
  readonly functions: readonly string[];
  /** Those of them that are not built in. */
  readonly ownFunctions: readonly string[];
  /** True if the query calls an untrusted function, or any that is not built in, as for an operator of an extension. */
  readonly callsFunctions: boolean;
  /** If it does, these are the custom settings that any function, policy or view in the database names. */
  readonly namedSettings: readonly string[];
  /** The tables that its functions can mean by a name without a schema. See `Facts`. */
  readonly tablesInPath: readonly string[];
  /** The indexes of the parameters that are converted to a time. */
  readonly timeParameters: readonly number[];
  /** The settings of the session that every run reads (settings.pure.ts), and the indexes of the parameters that name further ones. */
  readonly settings: readonly string[];
  readonly settingParameters: readonly number[];
  /** True if the query calls `current_setting` or `set_config`, whatever the setting is. */
  readonly readsSettings: boolean;
  readonly changesSettings: boolean;
  /** True if the source code of its functions suggests that they write, or change the session. */
  readonly mayWrite: boolean;
  /** True if that code reads the clock. */
  readonly hasClockInSource: boolean;
  /** If the query calls functions of the application, `withSources` needs the result of this statement. */
  readonly sources: OwnQuery | undefined;
  /** True if the role is exempt from the row-level security of a table. */
  readonly bypassesPolicies: boolean;
}

const SELECT = 1;

/** @param tree The detail of the notice that PostgreSQL sends for `text` under `debug_print_rewritten`. */
export function outlineOf(tree: string, text: string): Outline {
  try {
    const queries = parseTree(tree);
    if (queries.length !== 1 || writesOrLocks(queries[0])) return { kind: 'writes' };
    const survey = new Survey(queries[0], text);
    const expansion = new Expansion();
    new Scope(queries[0], undefined, expansion);
    // The entries are taken out, because an outline that is kept must not keep the tree.
    expansion.addUnreached(survey.tableEntries.splice(0));
    const uses = expansion.uses.map((table) => table.number('relid'));
    return {
      kind: 'read',
      uses,
      conditions: new Conditions(expansion).found,
      survey,
      plain: plainQueryOf(expansion),
    };
  } catch (error) {
    // A write must not be stored even briefly, so it is also recognized in a tree that cannot be parsed.
    return /:commandType\s[2-9]|:hasForUpdate\strue/.test(tree) ? { kind: 'writes' } : unclearFrom(error);
  }
}

/** The statement must run under the role and the search path of the analyzed query. */
export function factsQuery(outline: Outline): OwnQuery {
  if (outline.kind !== 'read') return { text: `SELECT ''`, values: [] };
  const { functions, operators, types, domains } = outline.survey;
  return {
    text: FACTS_QUERY,
    values: [outline.uses, functions, operators, types, domains].map((oids) => [...oids]),
  };
}

/** @param facts The result of `factsQuery`, which may have been parsed. */
export function analyze(outline: Outline, facts: string | Facts, catalog: Catalog): Analysis {
  if (outline.kind !== 'read') return outline;
  try {
    return analyzeRead(outline, typeof facts === 'string' ? JSON.parse(facts) : facts, catalog);
  } catch (error) {
    return unclearFrom(error);
  }
}

/** Returns the names of the functions in this run that may read something of which the analysis does not know. */
export function functionsOf(
  { functions, timeParameters }: ReadAnalysis,
  parameters: readonly unknown[],
): readonly string[] {
  const readsClock = timeParameters.some((index) => mayNameClock(parameters[index]));
  return readsClock && !functions.includes(CLOCK) ? [...functions, CLOCK] : functions;
}

/** Completes the result of `analyze` for a query that calls functions. */
export function withFunctions(analysis: Analysis, { namedSettings, sources }: Evidence): Analysis {
  if (analysis.kind !== 'read' || namedSettings === undefined) return analysis;
  return { ...(sources === undefined ? analysis : withSources(analysis, sources)), namedSettings };
}

/** Adds what the functions of the query read and change. */
export function withSources(analysis: ReadAnalysis, sources: string): ReadAnalysis {
  return {
    ...analysis,
    settings: [...new Set([...analysis.settings, ...settingsInSource(sources)])],
    readsSettings: analysis.readsSettings || sourceReadsSettings(sources),
    mayWrite: sourceMayWrite(sources),
    hasClockInSource: sourceReadsClock(sources),
    sources: undefined,
  };
}

/** Returns the names of the settings that this run reads. */
export function settingsOf(
  { settings, settingParameters }: ReadAnalysis,
  parameters: readonly unknown[],
): string[] {
  return [...settings, ...settingParameters.flatMap((index) => settingNamed(parameters[index]))];
}

function writesOrLocks(query: TreeNode): boolean {
  let isFound = query.number('commandType') !== SELECT || query.isSet('rowMarks');
  query.walk((node) => {
    if (node.kind === 'QUERY') isFound ||= writesOrLocks(node);
    return node.kind !== 'QUERY';
  });
  return isFound;
}

function analyzeRead(
  { uses, conditions, survey, plain }: ReadOutline,
  facts: Facts,
  catalog: Catalog,
): ReadAnalysis {
  const relations = uses.map((oid) => relationOf(oid, facts));
  checkFunctionsAndTypes(survey, facts);
  const tables = [...new Set(relations.map(({ table }) => table))];
  const narrowing = new Narrowing({ relations, conditions, facts, catalog });
  const losses = new Losses(narrowing);
  const times = survey.conversions.filter(({ type }) => facts.timeTypes.includes(type));
  const functions = new Set(new FunctionRules().untrusted(facts.functions));
  const foreign = facts.functions.filter(({ oid }) => oid >= FIRST_USER_OID);
  if (survey.hasClockKeyword || times.some(({ parameter }) => parameter === undefined)) functions.add(CLOCK);
  const settings = new Set([
    ...survey.settings,
    ...facts.functions.flatMap(({ name }) => settingsInSource(name)),
  ]);
  if (relations.some(({ variesByRole }) => variesByRole)) settings.add(ROLE);
  return {
    kind: 'read',
    tables,
    uses: relations.map(({ table }) => table),
    usesDefinitions: usesDefinitions(survey, facts),
    unfollowed: tables.filter((table) => !catalog.tables.has(table)),
    selections: narrowing.selections,
    shownKey: shownKeyOf(plain, narrowing.selections, facts),
    wholeTables: losses.wholeTables(),
    coarseTables: losses.coarseTables(),
    functions: [...functions].sort(),
    ownFunctions: [...new Set(new FunctionRules().untrusted(foreign))].sort(),
    callsFunctions: functions.size + foreign.length > 0,
    namedSettings: [],
    tablesInPath: functions.size > 0 ? facts.tablesInPath : [],
    timeParameters: times.flatMap(({ parameter }) => parameter ?? []),
    settings: [...settings],
    settingParameters: survey.settingParameters,
    readsSettings: facts.functions.some(({ name }) => name === 'current_setting'),
    changesSettings: facts.functions.some(({ name }) => name === 'set_config'),
    mayWrite: false,
    hasClockInSource: false,
    sources: sourcesQuery(foreign),
    bypassesPolicies: relations.some(({ bypassesPolicies }) => bypassesPolicies),
  };
}

function relationOf(oid: number, { relations }: Facts): Relation {
  const relation = relations.find((candidate) => candidate.oid === oid);
  if (relation === undefined) throw new Error('a table is missing from the catalog');
  const kind = unloggedKindOf(relation);
  if (kind === undefined) return relation;
  throw new UnclearError(
    `The query reads the ${kind} ${relation.sql}, whose changes are not in the log. Read it outside of the loader, or through the plain cache with a ttl.`,
  );
}

function unloggedKindOf({ oid, isSequence, isTemporary }: Relation): string | undefined {
  if (oid < FIRST_USER_OID) return 'system catalog';
  if (isSequence) return 'sequence';
  return isTemporary ? 'temporary table' : undefined;
}

function checkFunctionsAndTypes(survey: Survey, { functions, catalogTypes, hasTemporaryType }: Facts): void {
  // Unlike a table, a function is not locked, and can be dropped right after the query has been parsed.
  if (![...survey.functions].every((oid) => functions.some((found) => found.oid === oid)))
    throw new Error('a function is missing from the catalog');
  if (hasTemporaryType)
    throw new UnclearError(
      'The query uses a temporary type, which only its own connection can see. Use a permanent one.',
    );
  if (catalogTypes.length > 0)
    throw new UnclearError(
      `The query uses the type ${catalogTypes[0]}, which refers to the system catalogs, whose changes are not in the log. Move that part out of the loader.`,
    );
}

function usesDefinitions(
  { usesView, hasSchemaKeyword, operators }: Survey,
  { relations, functions, hasAlterableType, searchPath, searchPathSetting }: Facts,
): boolean {
  // A listed schema can be created later. "$user" does not count, because the reader watches it for all values (definitions-query.ts).
  const firstListed = searchPathSetting
    .split(',')
    .map((name) => name.trim().replaceAll('"', ''))
    .find((name) => name !== '$user');
  const canBeShadowed = ({ schema }: Relation): boolean =>
    searchPath.includes(schema) && (schema !== searchPath[0] || schema !== firstListed);
  return (
    usesView ||
    hasAlterableType ||
    hasSchemaKeyword ||
    functions.some(({ name }) => name.startsWith('current_schema')) ||
    // Only if the path lists this schema can a new type hide a built-in one.
    searchPath.includes('pg_catalog') ||
    [...functions.map(({ oid }) => oid), ...operators].some((oid) => oid >= FIRST_USER_OID) ||
    relations.some((relation) => relation.hasRowSecurity || relation.isPartition || canBeShadowed(relation))
  );
}
