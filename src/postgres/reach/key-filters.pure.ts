/** Finds the conditions of an UPDATE or DELETE that limit a column to given values. It ignores whatever it does not fully understand. */
import type { Token } from '../analysis/tokens.pure.js';
import { KEY_TYPES, type KeyType } from '../catalog/catalog.pure.js';
import type { Target } from './uses.pure.js';
import { keyOf, Words } from './words.pure.js';

export interface KeyFilter {
  readonly column: string;
  /** Each is the value of a literal, or the index of a parameter. */
  readonly values: readonly (string | number)[];
  /** True if the only value is an array of the values. */
  readonly isArray: boolean;
  /** The types of its casts and numbers. A conversion can change a value, so the column must have the same type. */
  readonly types: readonly (KeyType | undefined)[];
}

/** With more values, flagging the whole table is cheaper. */
export const MAX_VALUES = 50;
/** This limit on nested parentheses keeps the time linear. */
const MAX_DEPTH = 8;
const TYPES = new Map<string, KeyType>([
  ...KEY_TYPES,
  ...['int', 'integer', 'smallint', 'bigint'].map((name) => [name, 'integer'] as const),
]);
/** These patterns apply to words that are separated by spaces, in which V stands for a value. */
const CAST = /cast \( V as (\w+) \)|V : : (\w+)(?: \[ \])?/g;
const LIST = /^(?:= V|(?:=|in) \( V(?: , V)* \)|= any \( array \[ V(?: , V)* \] \))$/;
const ARRAY = '= any ( V )';
/** Without quotes, these words are values, not columns. */
const KEYWORD_VALUE = /^(?:(?:session_|system_)?user|current_\w+|localtime\w*|true|false|null)$/;

export function keyFiltersOf(words: Words, { path, assigned }: Target): KeyFilter[] {
  const outer = outerIndexes(words);
  const where = outer.find((at) => words.at(at) === 'where');
  if (where === undefined) return [];
  const end = outer.find((at) => words.at(at) === 'returning');
  const own = aliasOf(words) ?? path;
  const repeated = repeatedParameters(words);
  return conditionsOf(new Words(words.tokens.slice(where + 1, end)), 0)
    .flatMap((condition) => filterOf(condition, own) ?? [])
    .filter(
      ({ column, values }) => !assigned.has(keyOf(column)) && !values.some((value) => repeated.has(value)),
    );
}

function aliasOf(words: Words): string[] | undefined {
  const { end } = words.pathAt(words.skip(1, 'from', 'only', '('));
  const at = words.skip(end, ')', '*', 'as');
  return /^(?:set|using|where)$/.test(words.at(at)) ? undefined : [words.nameAt(at) ?? ''];
}

/** Another use of a parameter can give it another type, in which '007' equals '7'. */
function repeatedParameters({ tokens }: Words): Set<unknown> {
  const [seen, repeated] = [new Set<unknown>(), new Set<unknown>()];
  for (const token of tokens)
    if (token.kind === 'parameter') (seen.has(originOf(token)) ? repeated : seen).add(originOf(token));
  return repeated;
}

/** Returns the indexes of the tokens outside of parentheses, brackets and CASE. A group is represented by its last token. */
function outerIndexes(words: Words): number[] {
  const indexes: number[] = [];
  let [depth, cases] = [0, 0];
  for (let at = 0; at < words.tokens.length; at++) {
    const word = words.at(at);
    if (word === '(' || word === '[') depth++;
    else if (word === ')' || word === ']') depth--;
    else if (depth === 0 && (word === 'case' || word === 'end')) cases += word === 'case' ? 1 : -1;
    if (depth === 0 && cases === 0) indexes.push(at);
  }
  return indexes;
}

/** Returns conditions that all hold if the whole expression does. */
function conditionsOf(words: Words, depth: number): Words[] {
  const outer = outerIndexes(words);
  if (depth > MAX_DEPTH || outer.some((at) => /^(?:or|select|with|values|table)$/.test(words.at(at))))
    return [];
  if (outer.length === 1 && words.at(0) === '(')
    return conditionsOf(new Words(words.tokens.slice(1, -1)), depth + 1);
  const parts: Words[] = [];
  let [start, openBetweens] = [0, 0];
  for (const at of outer) {
    if (words.at(at) === 'between') openBetweens++;
    if (words.at(at) !== 'and') continue;
    if (openBetweens > 0) openBetweens--;
    else {
      parts.push(new Words(words.tokens.slice(start, at)));
      start = at + 1;
    }
  }
  if (start === 0) return [words];
  return [...parts, new Words(words.tokens.slice(start))].flatMap((part) => conditionsOf(part, depth + 1));
}

/** @param own The name by which the statement knows its table. Another qualifier belongs to a table in FROM or USING. */
function filterOf(words: Words, own: readonly string[]): KeyFilter | undefined {
  const { path, end } = words.pathAt(0);
  const column = path.pop();
  const isOwn = path.every((part, at) => part === own.at(at - path.length));
  const rest = words.tokens.slice(end);
  const values = rest.filter(isValue);
  if (column === undefined || !isOwn || KEYWORD_VALUE.test(words.at(0)) || values.length > MAX_VALUES)
    return undefined;
  const types: (KeyType | undefined)[] = values.some(({ kind }) => kind === 'number') ? ['integer'] : [];
  const shape = rest
    .map((token, at) => (isValue(token) ? 'V' : words.at(end + at)))
    .join(' ')
    .replace(CAST, (_, standard: string | undefined, short: string) => {
      types.push(TYPES.get(standard ?? short));
      return 'V';
    });
  return shape === ARRAY || LIST.test(shape)
    ? { column, values: values.map(originOf), isArray: shape === ARRAY, types }
    : undefined;
}

function isValue({ kind }: Token): boolean {
  return kind === 'parameter' || kind === 'number' || kind === 'string';
}

function originOf({ kind, text }: Token): string | number {
  if (kind === 'parameter') return Number(text.slice(1)) - 1;
  return kind === 'string' ? text.slice(1, -1).replaceAll("''", "'") : text;
}
