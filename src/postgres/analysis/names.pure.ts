/** Lists the names in the text of a query. The list may have too many, such as keywords and aliases, but it never lacks one. */
import { mayEndElsewhere } from './query-text.pure.js';
import { type Token, tokenize } from './tokens.pure.js';

export interface Names {
  /** It is equal for two texts that differ at most in the names of their `schemas`. */
  readonly pattern: string;
  /** The names that are left in the pattern. */
  readonly words: readonly string[];
  /** The names that precede a dot, in the order in which they first do. */
  readonly qualifiers: readonly string[];
  /** Those of them that precede a table of the schema with that name. */
  readonly schemas: readonly string[];
}

/** PostgreSQL cuts off longer names. */
const MAX_NAME_LENGTH = 63;

/**
 * Returns undefined if it is not certain how PostgreSQL reads a name.
 *
 * @param isTable Takes a name such as 'tenant.users'.
 */
export function namesIn(text: string, isTable: (name: string) => boolean): Names | undefined {
  const tokens = tokenize(text);
  if (tokens.some(isUncertain)) return undefined;
  const names = tokens.map(nameOf);
  const [qualifying, schemas, others] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const [at, name] of names.entries()) {
    if (name === undefined) continue;
    const qualifies = tokens[at + 1]?.text === '.';
    if (qualifies) qualifying.add(name);
    if (qualifies && isTable(`${name}.${names[at + 2]}`)) schemas.add(name);
    if (!qualifies || tokens[at - 1]?.text === '.') others.add(name);
  }
  const qualifiers = [...qualifying];
  // A name that also occurs in another place may be an alias.
  const isOnlySchema = (name = ''): boolean => schemas.has(name) && !others.has(name);
  const pieces = tokens.map(({ text, isSpaced }, at) =>
    isOnlySchema(names[at]) ? qualifiers.indexOf(names[at] as string) : `${isSpaced ? ' ' : ''}${text}`,
  );
  return {
    pattern: JSON.stringify(pieces),
    words: [...new Set([...others, ...qualifiers])].filter((name) => !isOnlySchema(name)),
    qualifiers,
    schemas: [...schemas],
  };
}

function nameOf({ kind, text }: Token): string | undefined {
  if (kind === 'word') return text.toLowerCase().slice(0, MAX_NAME_LENGTH);
  return kind === 'name' ? text.slice(1, -1).replaceAll('""', '"').slice(0, MAX_NAME_LENGTH) : undefined;
}

/** The server's encoding decides how a name outside of ASCII is folded and cut off. A name such as U&"\0061" has escapes. */
function isUncertain(token: Token, at: number, tokens: readonly Token[]): boolean {
  if (token.kind !== 'word' && token.kind !== 'name') return mayEndElsewhere(token);
  return /[^ -~]/.test(token.text) || (/^u$/i.test(token.text) && tokens[at + 1]?.text === '&');
}
