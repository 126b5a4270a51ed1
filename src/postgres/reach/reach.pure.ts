/**
 * Works out what an SQL string can reach, by following its names through a NameMap. This needs no round trip and no session, and
 * takes linear time. The result can be too wide, but never too narrow: whatever is unclear reaches every table.
 */
import { EVERY_TABLE } from '../channel/flags.pure.js';
import { type KeyFilter, keyFiltersOf } from './key-filters.pure.js';
import { explainUse, type NameMap } from './name-map.pure.js';
import { type Statement, statementsOf } from './statement-kinds.pure.js';
import { Uses } from './uses.pure.js';
import { Walk } from './walk.pure.js';
import type { Words } from './words.pure.js';

/**
 *   unpublished   It writes only tables that are not published.
 *   rows          It may change published rows.
 *   lock          It also takes a lock, whose previous holder may have committed just before.
 *   schema        It may also alter definitions.
 */
export type Write = 'unpublished' | 'rows' | 'lock' | 'schema';

export interface Reach {
  /** The `tableTag` of each published table that it may change, or only EVERY_TABLE. A partition counts as its root. */
  readonly tables: readonly string[];
  /** It is undefined if the SQL writes nothing and takes no lock. */
  readonly write: Write | undefined;
  /** True if the role, a setting or the temporary objects may differ afterwards. It is false for a COMMIT or ROLLBACK that only undoes such a change. */
  readonly changesSession: boolean;
  /** True if the SQL opens a transaction before it writes anything. */
  readonly begins: boolean;
  /** True if the SQL may commit an open transaction, or may commit its own writes although it is sent in one, or begins one. */
  readonly commits: boolean;
  /** Explains why it reaches every table. It contains no literal of the SQL. */
  readonly unclear: string | undefined;
  /** In these of the `tables`, only rows that pass all of the filters can change. */
  readonly limited?: { readonly tables: readonly string[]; readonly filters: readonly KeyFilter[] };
}

export const NOTHING: Reach = {
  tables: [],
  write: undefined,
  changesSession: false,
  begins: false,
  commits: false,
  unclear: undefined,
};

const SUBJECT = 'The statement';
const WITHOUT_MAP =
  'The triggers and functions of the database have not been read yet, so the statement may change any table.';
const AMBIGUOUS: Reach = {
  ...NOTHING,
  tables: [EVERY_TABLE],
  write: 'schema',
  changesSession: true,
  commits: true,
  unclear: `${explainUse(SUBJECT, 'a backslash before a quote in a string')} Pass that string as a parameter.`,
};
/** These are the keywords and the built-in functions after which ORMs commonly write a parenthesis. */
const HARMLESS_CALLS = new Set(
  `by conflict filter ilike join like materialized over set
  abs array_agg avg concat count date_trunc extract json_agg json_build_array json_build_object jsonb_agg
  jsonb_build_array jsonb_build_object length lower max min now round row_number row_to_json set_config substring sum
  to_char to_json to_jsonb to_timestamp trim unnest upper`.split(/\s+/),
);

export function reachOf(text: string, map: NameMap | undefined): Reach {
  const statements = statementsOf(text);
  if (statements === undefined) return AMBIGUOUS;
  const search = new Search(map);
  let [begins, commits, hasRolledBack] = [false, false, false];
  for (const statement of statements) {
    const { kind, words } = statement;
    const opens =
      kind === 'begin' ||
      ((kind === 'commit' || kind === 'rollback') && words.has(/^chain$/) && !words.has(/^no$/));
    if (opens || kind === 'rollback') hasRolledBack = !opens;
    search.add(statement);
    begins ||= opens && !search.writes;
    // After a rollback, the rest of the string runs in a transaction of its own, which commits at its end.
    commits ||=
      kind === 'commit' ||
      words.at(0) === 'commit' ||
      (hasRolledBack && (kind === 'query' || kind === 'unclear'));
  }
  return {
    ...search.result(),
    begins,
    commits,
    ...(statements.length === 1 && search.limitsOf(statements[0].words)),
  };
}

class Search {
  readonly #map: NameMap | undefined;
  /** What the statements read and call. Unclear code there may alter definitions. */
  readonly #called: Walk;
  /** What their writes set off. Unclear code there, such as a trigger, is assumed to change only rows. */
  readonly #written: Walk;
  #uses: Uses | undefined;

  constructor(map: NameMap | undefined) {
    this.#map = map;
    this.#called = new Walk(map);
    this.#written = new Walk(map);
  }

  get writes(): boolean {
    return this.#called.writes || this.#written.writes;
  }

  add({ kind, words }: Statement): void {
    if (kind === 'session' || kind === 'temporary') this.#called.effects.add('session');
    if (kind === 'unclear')
      this.#called.unclear ??= explainUse(SUBJECT, words.at(0).toUpperCase() || 'unknown syntax');
    if (kind !== 'query' && kind !== 'temporary') return;
    const [map, uses] = [this.#map, new Uses(words)];
    this.#uses = uses;
    if (map === undefined) return void this.#guess(words, uses);
    this.#called.follow(map.outcomeOfMentions(uses, SUBJECT));
    this.#called.follow({ next: ['always'] });
    for (const target of uses.targets) this.#written.follow(map.outcomeOfWrite(target, SUBJECT));
  }

  /** Without a map, even a plain read could lock or change the session through a view or a policy. */
  #guess(words: Words, { targets, unclear }: Uses): void {
    this.#called.effects.add('lock').add('session');
    if (targets.length > 0) this.#written.unclear ??= WITHOUT_MAP;
    if (unclear !== undefined || callsUnknown(words)) this.#called.unclear ??= WITHOUT_MAP;
  }

  result(): Omit<Reach, 'begins' | 'commits'> {
    const [called, written] = [this.#called, this.#written];
    const unclear = called.unclear ?? written.unclear;
    if (unclear !== undefined)
      return {
        tables: [EVERY_TABLE],
        write: called.unclear ? 'schema' : 'rows',
        changesSession: true,
        unclear,
      };
    const effects = new Set([...called.effects, ...written.effects]);
    const tables = [...new Set([...called.changed, ...written.changed])].filter((oid) =>
      this.#map?.published.has(oid),
    );
    const change = tables.length > 0 ? 'rows' : this.writes ? 'unpublished' : undefined;
    const write = effects.has('lock') ? 'lock' : change;
    return { tables, write, changesSession: effects.has('session'), unclear };
  }

  /** The WHERE of the only statement limits the changes in its own table, unless something else writes there too. */
  limitsOf(words: Words): Pick<Reach, 'limited'> {
    const [map, targets] = [this.#map, this.#uses?.targets ?? []];
    if (map === undefined || targets.length !== 1 || !/^(?:update|delete)$/.test(words.at(0))) return {};
    const tables = map
      .relationsOf(targets[0].path)
      .filter(
        (oid) =>
          map.published.has(oid) && !this.#called.changed.has(oid) && !this.#written.changedTwice.has(oid),
      );
    const filters = tables.length > 0 ? keyFiltersOf(words, targets[0]) : [];
    return filters.length > 0 ? { limited: { tables, filters } } : {};
  }
}

function callsUnknown(words: Words): boolean {
  return words.tokens.some((_, at) => words.isCall(at) && !HARMLESS_CALLS.has(words.at(at)));
}
