/**
 * Splits SQL into tokens in linear time. It agrees with PostgreSQL on where strings, quoted names and comments end. A token that
 * is never closed extends to the end of the text.
 */

export interface Token {
  /**
   * A 'string' has the plain form 'abc'. A 'special string' has a prefix, dollar quotes or several parts. An 'ambiguous string'
   * has a backslash whose meaning depends on `standard_conforming_strings`.
   */
  readonly kind:
    | 'word'
    | 'name'
    | 'number'
    | 'parameter'
    | 'symbol'
    | `${'' | 'special ' | 'ambiguous '}string`;
  readonly text: string;
  /** True if white space or a comment precedes it. */
  readonly isSpaced: boolean;
}

type Scanned = [kind: Token['kind'], end: number];

const SPACE_OR_LINE_COMMENT = /[ \t\n\r\f\v]+|--[^\n\r]*/y;
const STRING_START = /(?:[ebxn]|u&)?'/iy;
const DOLLAR_QUOTE = /\$(?:[A-Za-z_\x80-\uffff][\w\x80-\uffff]*)?\$/y;
const SIMPLE_TOKENS: readonly [Token['kind'], RegExp][] = [
  ['word', /[A-Za-z_\x80-\uffff][\w$\x80-\uffff]*/y],
  ['number', /\.?\d[\w.]*/y],
  ['parameter', /\$\d+/y],
  ['symbol', /(?:[+*<>=~!@#%^&|`?]|-(?!-)|\/(?!\*)){1,64}/y],
];

export function tokenize(text: string): Token[] {
  const tokens: Token[] = [];
  let previousEnd = 0;
  for (let at = endOfGap(text, 0); at < text.length; at = endOfGap(text, previousEnd)) {
    const [kind, end] = scan(text, at);
    tokens.push({ kind, text: text.slice(at, end), isSpaced: at > previousEnd });
    previousEnd = end;
  }
  return tokens;
}

export function isString({ kind }: Token): boolean {
  return kind.endsWith('string');
}

function scan(text: string, at: number): Scanned {
  if (text[at] === '"') return ['name', endOfQuoted(text, at + 1, '"', false)];
  const body = endOfMatch(STRING_START, text, at);
  if (body > at) return scanString(text, at, body);
  const quote = text.slice(at, endOfMatch(DOLLAR_QUOTE, text, at));
  if (quote !== '') {
    const closing = text.indexOf(quote, at + quote.length);
    return ['special string', closing === -1 ? text.length : closing + quote.length];
  }
  for (const [kind, pattern] of SIMPLE_TOKENS) {
    const end = endOfMatch(pattern, text, at);
    if (end > at) return [kind, end];
  }
  return ['symbol', at + 1];
}

/** Adjacent strings are either one string or a syntax error. In both cases, they must stay together. */
function scanString(text: string, start: number, body: number): Scanned {
  const hasEscapes = text[start].toLowerCase() === 'e';
  const firstEnd = endOfQuoted(text, body, "'", hasEscapes);
  let end = firstEnd;
  for (let next = endOfGap(text, end); text[next] === "'"; next = endOfGap(text, end))
    end = endOfQuoted(text, next + 1, "'", hasEscapes);
  if (!hasEscapes && text.slice(body, end).includes('\\')) return ['ambiguous string', end];
  const isPlain = text[start] === "'" && end === firstEnd && end <= text.length;
  return [isPlain ? 'string' : 'special string', end];
}

/** The result lies beyond the text if the closing quote is missing. */
function endOfQuoted(text: string, body: number, quote: string, hasEscapes: boolean): number {
  for (let at = body; at < text.length; at++) {
    if (hasEscapes && text[at] === '\\') at++;
    else if (text[at] === quote && text[++at] !== quote) return at;
  }
  return text.length + 1;
}

/** Skips white space and comments. */
export function endOfGap(text: string, start: number): number {
  for (let at = start; ; ) {
    const end = text.startsWith('/*', at)
      ? endOfComment(text, at)
      : endOfMatch(SPACE_OR_LINE_COMMENT, text, at);
    if (end === at) return at;
    at = end;
  }
}

function endOfComment(text: string, start: number): number {
  let at = start + 2;
  for (let depth = 1; depth > 0 && at < text.length; ) {
    const change = text.startsWith('/*', at) ? 1 : text.startsWith('*/', at) ? -1 : 0;
    depth += change;
    at += change === 0 ? 1 : 2;
  }
  return at;
}

function endOfMatch(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : at;
}
