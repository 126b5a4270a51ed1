/**
 * Finds in one pass what a statement or the source of a function uses: the names that it may read or call, the tables that it writes,
 * and its other effects. It does not parse the grammar, so it can take a column for a view, but it never overlooks a name.
 */
import { mayEndElsewhere } from '../analysis/query-text.pure.js';
import { keyOf, type Words } from './words.pure.js';

/** With 'unpublished', it changes something that no publication can have, such as a sequence. */
export type Effect = 'session' | 'lock' | 'unpublished';

export interface Mention {
  readonly verb: 'read' | 'call';
  readonly schema: string | undefined;
  readonly name: string;
  /** True for a name after a dot that has no arguments, which is usually a column. */
  readonly isLikeColumn?: boolean;
}

export interface Target {
  readonly verb: 'insert' | 'update' | 'delete';
  readonly path: readonly string[];
  /** The `keyOf` each column that an update may assign. */
  readonly assigned: Set<string>;
}

/** The state of the SET clause that is being read. */
interface SetClause {
  readonly start: number;
  readonly assigned: Set<string>;
  depth: number;
  isBeforeEquals: boolean;
}

/** The built-in functions that have an effect. The 'unclear' ones run SQL from a string, or read views that they do not name. */
export const BUILT_INS: readonly (readonly [Effect | 'unclear', RegExp])[] = [
  ['session', /^set_config$/],
  ['lock', /^pg_(try_)?advisory_(xact_)?lock(_shared)?$/],
  [
    'unpublished',
    /^(nextval|setval|lowrite|lo_(creat|create|from_bytea|import|put|truncate|truncate64|unlink))$/,
  ],
  ['unclear', /^((query|cursor|table|schema|database)_to_xml(_and_xmlschema)?|ts_stat|ts_rewrite)$/],
];

const PRECEDES_SOURCE = /^(?:from|join|lateral|using|,|\()$/;
/** These keywords act like a function in FROM. */
const VALUE_SOURCE = /^(?:cast|coalesce|greatest|least|nullif|user|current_\w+|localtime\w*|session_user)$/;

/** In a function, a statement can begin only after these tokens. */
const PRECEDES_STATEMENT = /^(?:;|begin|atomic|then|else|loop)$/;
const UNCLEAR_STATEMENT =
  /^(?:alter|cluster|discard|do|drop|grant|import|load|reassign|revoke|security|truncate)$/;
/** These can also stand inside a statement, as in `RETURN QUERY EXECUTE` or after `EXPLAIN ANALYZE`. */
const UNCLEAR_PHRASE = /^(?:create|execute|refresh(?= materialized$)|comment(?= on$))(?= )/;

export class Uses {
  readonly mentions: Mention[] = [];
  readonly targets: Target[] = [];
  readonly effects = new Set<Effect>();
  /** Names the first thing whose reach is unknown, such as 'EXECUTE'. */
  unclear: string | undefined;
  /** True if a name before a dot may be a single value instead of a row, as in `(1).f`, or after a function in FROM. */
  hasScalarSource = false;
  readonly #words: Words;
  readonly #language: string | undefined;
  /** The table of the latest INSERT or MERGE, to which `DO UPDATE`, `THEN UPDATE` and `THEN DELETE` refer. */
  #into: readonly string[] = [];
  #clause: SetClause | undefined;

  /** @param language That of a function. It is undefined for a statement of the application. */
  constructor(words: Words, language?: string) {
    this.#words = words;
    this.#language = language;
    for (let at = 0; at < words.tokens.length; at++) {
      const token = words.tokens[at];
      if (mayEndElsewhere(token)) this.unclear ??= 'a backslash before a quote in a string';
      if (this.#clause !== undefined) this.#readAssignment(at);
      if (token.kind === 'word' || token.kind === 'name') this.#readName(at);
      if (token.kind !== 'word') continue;
      this.#readKeyword(at);
      if (language !== undefined) this.#readCode(at);
    }
  }

  /** A function can also be called like a column, as in `u.full_name`. The word before the dot is then no schema. */
  #readName(at: number): void {
    const words = this.#words;
    const name = words.nameAt(at) ?? '';
    const isQualified = words.at(at - 1) === '.';
    const schema = isQualified ? words.nameAt(at - 2) : undefined;
    const isCall = words.isCall(at);
    this.hasScalarSource ||= isQualified
      ? isCall || schema === undefined
      : PRECEDES_SOURCE.test(words.at(at - 1)) && (isCall || VALUE_SOURCE.test(words.at(at)));
    this.mentions.push({ verb: 'read', schema, name });
    if (!isCall && !isQualified) return;
    this.mentions.push({ verb: 'call', schema: isCall ? schema : undefined, name, isLikeColumn: !isCall });
    const effect = BUILT_INS.find(([, names]) => names.test(name))?.[0];
    if (effect === 'unclear' || schema?.startsWith('pg_temp')) this.unclear ??= effect ? name : 'pg_temp';
    else if (effect !== undefined) this.effects.add(effect);
  }

  #readKeyword(at: number): void {
    const words = this.#words;
    const [previous, word, next] = [words.at(at - 1), words.at(at), words.at(at + 1)];
    if ((word === 'update' || word === 'share') && (previous === 'for' || previous === 'key'))
      this.effects.add('lock');
    if (word === 'update') this.#readUpdate(at);
    else if (word === 'into') this.#readInto(at);
    else if (word === 'delete' && next === 'from')
      this.#add('delete', words.pathAt(words.skip(at + 2, 'only', '(')).path);
    else if (word === 'delete' && previous === 'then') this.#add('delete', this.#into);
    else if (word === 'copy' && this.#isFirst(at)) this.#readCopy(at);
    else if (word === 'lock' && this.#isFirst(at)) this.effects.add('lock');
    else if (word === 'u' && next === '&' && words.tokens[at + 2]?.kind === 'name')
      this.unclear ??= 'a name with Unicode escapes';
  }

  #readCode(at: number): void {
    const word = this.#words.at(at);
    const isFirst = this.#isFirst(at);
    if (isFirst && (word === 'set' || word === 'reset')) this.effects.add('session');
    if ((isFirst && UNCLEAR_STATEMENT.test(word)) || UNCLEAR_PHRASE.test(`${word} ${this.#words.at(at + 1)}`))
      this.unclear ??= word.toUpperCase();
  }

  /** The word also occurs in `FOR UPDATE` and as a name, so only the SET after the table and its alias shows that it writes. */
  #readUpdate(at: number): void {
    const words = this.#words;
    const hasOwnTable = words.at(at + 1) !== 'set' || !/^(?:do|then)$/.test(words.at(at - 1));
    const { path, end } = hasOwnTable
      ? words.pathAt(words.skip(at + 1, 'only', '('))
      : { path: this.#into, end: at + 1 };
    const alias = words.skip(end, ')', '*', 'as');
    if (words.at(alias) !== 'set' && words.at(alias + 1) !== 'set') return;
    const start = words.at(alias) === 'set' ? alias + 1 : alias + 2;
    this.#clause = { start, assigned: this.#add('update', path).assigned, depth: 0, isBeforeEquals: true };
  }

  #readAssignment(at: number): void {
    const clause = this.#clause;
    if (clause === undefined || at < clause.start) return;
    const word = this.#words.at(at);
    const name = clause.isBeforeEquals ? this.#words.nameAt(at) : undefined;
    if (name !== undefined) clause.assigned.add(keyOf(name));
    if (word === '(' || word === '[') clause.depth++;
    else if (word === ')' || word === ']') clause.depth--;
    if (clause.depth > 0) return;
    if (clause.depth < 0 || word === ';' || word === 'where' || word === 'returning')
      this.#clause = undefined;
    else if (word === ',' || word.startsWith('=')) clause.isBeforeEquals = word === ',';
  }

  /** `SELECT ... INTO` creates a table, except in PL/pgSQL, where it sets variables. */
  #readInto(at: number): void {
    const words = this.#words;
    if (/^(?:insert|merge)$/.test(words.at(at - 1))) {
      this.#into = words.pathAt(words.skip(at + 1, 'only', '(')).path;
      this.#add('insert', this.#into);
    } else if (this.#language !== 'plpgsql') {
      const isTemporary = /^temp(?:orary)? \w* from$/.test(
        [1, 2, 3].map((offset) => words.at(at + offset)).join(' '),
      );
      if (isTemporary) this.effects.add('session');
      else this.unclear ??= 'SELECT INTO';
    }
  }

  #readCopy(at: number): void {
    const words = this.#words;
    let { path, end } = words.pathAt(words.skip(at + 1, 'binary'));
    if (path.length === 0) return;
    while (words.at(end) === '(' || words.at(end) === ',') end += 2;
    if (words.at(words.skip(end, ')')) !== 'to') this.#add('insert', path);
  }

  #add(verb: Target['verb'], path: readonly string[]): Target {
    const target: Target = { verb, path, assigned: new Set() };
    this.targets.push(target);
    return target;
  }

  #isFirst(at: number): boolean {
    return at === 0 || (this.#language !== undefined && PRECEDES_STATEMENT.test(this.#words.at(at - 1)));
  }
}
