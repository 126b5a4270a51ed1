/** Reads the scores of sorted sets as Redis does, which uses `strtod` of the C library. */
import type { Collection } from '../../../collections/index.js';
import type { Request } from '../../../resp/index.js';
import { MAX_FLOAT80_TEXT_LENGTH, parseFloat80 } from '../data/float80.js';

const DECIMAL = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;
const HEXADECIMAL = /^([+-]?)0x(?:[\da-f]+(?:\.[\da-f]*)?|\.[\da-f]+)p([+-]?)\d+$/i;
/** Tells a real zero from a number that is too small for a double. */
const ZERO = /^[+-]?([0.]+(e|$)|0x[0.]+(p|$))/i;
const MAX_PACKED_MEMBERS = 128;
const MAX_PACKED_NAME_BYTES = 64;

export interface Bound {
  readonly score: number;
  readonly isExclusive: boolean;
}

/** Returns undefined unless the argument is a number that a double can hold, or an infinity. */
export function scoreArgument(request: Request, i: number): number | undefined {
  const integer = request.integer(i);
  if (integer !== undefined) return integer;
  const text = request.text(i);
  const score = text.length === request.lengths[i] ? parseDouble(text) : undefined;
  if (score === 0) return ZERO.test(text) ? score : undefined;
  return Number.isFinite(score) || /inf/i.test(text) ? score : undefined;
}

/** Reads one end of a range, such as `5`, `(5` or `-inf`. Unlike a score, it may be empty, overflow, or begin with spaces. */
export function boundArgument(request: Request, i: number): Bound | undefined {
  const integer = request.integer(i);
  if (integer !== undefined) return { score: integer, isExclusive: false };
  const [text] = request.text(i).split('\0', 1);
  const isExclusive = text.startsWith('(');
  const number = isExclusive ? text.slice(1) : text;
  const score = number === '' ? 0 : parseDouble(number.replace(/^[ \t-\r]+/, ''));
  return score === undefined ? undefined : { score, isExclusive };
}

/**
 * Whether Redis would keep these members in its format for small sorted sets. That format stores whole scores as integers,
 * so -0 loses its sign.
 */
export function isPackedInRedis(set: Collection, newMembers = 0, newNameLength = 0): boolean {
  if (set.count + newMembers > MAX_PACKED_MEMBERS) return false;
  let longest = newNameLength;
  set.forEach(() => {
    longest = Math.max(longest, set.records.nameLength);
  });
  return longest <= MAX_PACKED_NAME_BYTES;
}

function parseDouble(text: string): number | undefined {
  if (DECIMAL.test(text)) return Number(text);
  const parsed = parseFloat80(text);
  if (parsed === undefined) {
    const [outOfRange, sign, exponentSign] = HEXADECIMAL.exec(text) ?? [];
    if (outOfRange === undefined || text.length > MAX_FLOAT80_TEXT_LENGTH) return undefined;
    return exponentSign === '-' ? 0 : Number(`${sign}Infinity`);
  }
  // The power is applied in two steps, because it may be too small for a double although the result is not.
  const half = parsed.exponent >> 1;
  const size = parsed.finite
    ? Number(parsed.mantissa) * 2 ** half * 2 ** (parsed.exponent - half)
    : Number.POSITIVE_INFINITY;
  if (Number.isNaN(size)) return 0;
  return parsed.negative ? -size : size;
}
