/** Splits an SQL string into statements, and classifies each by its first words. */
import { mayEndElsewhere } from '../analysis/query-text.pure.js';
import { type Token, tokenize } from '../analysis/tokens.pure.js';
import { Words } from './words.pure.js';

/** A 'query' runs expressions or writes rows, so its names must be followed. A 'temporary' table can be filled by such a query. */
export type Kind =
  | 'begin'
  | 'commit'
  | 'rollback'
  | 'passive'
  | 'session'
  | 'temporary'
  | 'query'
  | 'unclear';

export interface Statement {
  readonly kind: Kind;
  readonly words: Words;
}

const HEAD_LENGTH = 4;
/** The first pattern that matches the first words of a statement decides. A space follows each word. */
const KINDS: readonly (readonly [RegExp, Kind])[] = [
  [/^(?:\(|select|with|values|table|insert|update|delete|merge|copy|declare|lock) /, 'query'],
  [/^(?:begin|start) /, 'begin'],
  [/^commit prepared /, 'unclear'],
  [/^(?:commit|end|prepare transaction) /, 'commit'],
  [/^rollback (?:\w+ )?to /, 'passive'],
  [/^(?:rollback|abort) /, 'rollback'],
  [
    /^(?:savepoint|release|set constraints(?! \.)|set transaction (?:isolation|read|not|deferrable)) /,
    'passive',
  ],
  [/^(?:show|listen|unlisten|notify|prepare|deallocate|fetch|move|close) /, 'passive'],
  [/^(?:explain|vacuum|analy[sz]e|reindex|checkpoint) /, 'passive'],
  [/^(?:set|reset|discard) /, 'session'],
  [/^create (?:global |local )?temp(?:orary)? table /, 'temporary'],
];
const EXPLAINED = /^(?:select|with|values|table|insert|update|delete|merge|declare|create|execute|refresh)$/;

/** Returns undefined if it depends on a setting where a string ends, and therefore where a statement does. */
export function statementsOf(text: string): Statement[] | undefined {
  const lists: Token[][] = [[]];
  for (const token of tokenize(text)) {
    if (mayEndElsewhere(token) && text.includes(';')) return undefined;
    if (token.text === ';') lists.push([]);
    else lists[lists.length - 1].push(token);
  }
  return lists
    .filter((tokens) => tokens.length > 0)
    .map((tokens) => classify(withoutExplain(new Words(tokens))));
}

function classify(words: Words): Statement {
  const head = Array.from({ length: HEAD_LENGTH }, (_, at) => `${words.at(at)} `).join('');
  const kind = KINDS.find(([pattern]) => pattern.test(head))?.[1] ?? 'unclear';
  // VACUUM FULL gives a table a new file, which changes the catalog. A temporary table can inherit from a published one.
  const isException =
    (words.at(0) === 'vacuum' && words.tokens.some((_, at) => words.nameAt(at) === 'full')) ||
    (kind === 'temporary' && words.has(/^(?:inherits|execute)$/));
  return { kind: isException ? 'unclear' : kind, words };
}

/** `EXPLAIN ANALYZE` runs its statement. `EXPLAIN EXECUTE` evaluates at least the arguments. */
function withoutExplain(words: Words): Words {
  if (words.at(0) !== 'explain') return words;
  const start = words.tokens.findIndex((_, at) => EXPLAINED.test(words.at(at)));
  const runs =
    words.at(start) === 'execute' ||
    words.tokens.slice(0, start).some(({ text }) => /analy[sz]e|&/i.test(text));
  return runs ? new Words(words.tokens.slice(start)) : words;
}
