/**
 * The 80-bit `long double` of x86, in which Redis computes INCRBYFLOAT: read, add, write.
 *
 *   value = (-1)^negative * mantissa * 2^exponent
 *   mantissa   0 to 2^64 - 1
 *   exponent   -16445 (where denormals end) to 16320
 *
 * Replies show 17 digits after the point, more than a JavaScript number has: 0.1 + 0.2 would be 0.30000000000000004.
 * Each step is computed exactly and rounded once, to nearest, ties to even, as the hardware, strtold and printf do.
 */
export interface Float80 {
  readonly negative: boolean;
  readonly mantissa: bigint;
  readonly exponent: number;
  readonly finite: boolean;
}

const MANTISSA_BITS = 64;
const MIN_EXPONENT = -16445;
const MAX_EXPONENT = 16320;

/** Redis reads numbers into a buffer of 5 KB. */
export const MAX_FLOAT80_TEXT_LENGTH = 5 * 1024 - 1;

/** Numbers beyond these exponents are infinite or zero; the limit keeps BigInts small. */
const MAX_DECIMAL_EXPONENT = 4940;
const MIN_DECIMAL_EXPONENT = -5000;

const FRACTION_DIGITS = 17;
const FRACTION_SCALE = 10n ** BigInt(FRACTION_DIGITS);

const DECIMAL = /^([+-]?)(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i;
const HEXADECIMAL = /^([+-]?)0x([\da-f]*)\.?([\da-f]*)(?:p([+-]?\d+))?$/i;
const INFINITE = /^([+-]?)inf(?:inity)?$/i;

export const float80Zero: Float80 = { negative: false, mantissa: 0n, exponent: 0, finite: true };

/**
 * Accepts what C's strtold does: decimal, hexadecimal (`0x1.8p3`) and infinity. As in Redis, `undefined` for numbers
 * that are too large or too small for the type.
 */
export function parseFloat80(text: string): Float80 | undefined {
  if (text.length === 0 || text.length > MAX_FLOAT80_TEXT_LENGTH) return undefined;
  const decimal = DECIMAL.exec(text);
  if (decimal) return fromDecimal(decimal[1] === '-', decimal[2], decimal[3], decimal[4] ?? '0');
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal) {
    return fromHexadecimal(hexadecimal[1] === '-', hexadecimal[2], hexadecimal[3], hexadecimal[4] ?? '0');
  }
  const infinite = INFINITE.exec(text);
  if (infinite) return infinity(infinite[1] === '-');
  return undefined;
}

export function addFloat80(a: Float80, b: Float80): Float80 | undefined {
  if (!a.finite || !b.finite) return undefined;
  const exponent = Math.min(a.exponent, b.exponent);
  const sum = signedAt(a, exponent) + signedAt(b, exponent);
  // "-0" is written as "0".
  const result = sum < 0n ? round(true, -sum, exponent) : round(false, sum, exponent);
  return result.finite ? result : undefined;
}

/** As C's "%.17Lf" without trailing zeros; "-0" becomes "0". The value must be finite. */
export function formatFloat80(value: Float80): string {
  const scaled = scaleToFraction(value)
    .toString()
    .padStart(FRACTION_DIGITS + 1, '0');
  const point = scaled.length - FRACTION_DIGITS;
  let end = scaled.length;
  while (end > point && scaled.charCodeAt(end - 1) === 0x30) end--;
  const whole = scaled.slice(0, point);
  const text = end > point ? `${whole}.${scaled.slice(point, end)}` : whole;
  return value.negative && text !== '0' ? `-${text}` : text;
}

function infinity(negative: boolean): Float80 {
  return { negative, mantissa: 0n, exponent: 0, finite: false };
}

function signedAt(value: Float80, exponent: number): bigint {
  const mantissa = value.mantissa << BigInt(value.exponent - exponent);
  return value.negative ? -mantissa : mantissa;
}

/** Rounded to nearest, ties to even. */
function scaleToFraction(value: Float80): bigint {
  if (value.exponent >= 0) return (value.mantissa << BigInt(value.exponent)) * FRACTION_SCALE;
  return shiftRounded(value.mantissa * FRACTION_SCALE, -value.exponent);
}

function fromDecimal(negative: boolean, whole: string, fraction: string, power: string): Float80 | undefined {
  if (whole.length + fraction.length === 0) return undefined;
  const digits = BigInt(whole + fraction);
  if (digits === 0n) return { ...float80Zero, negative };
  const exponent = Number(power) - fraction.length;
  const magnitude = exponent + digits.toString().length;
  if (magnitude > MAX_DECIMAL_EXPONENT || magnitude < MIN_DECIMAL_EXPONENT) return undefined;
  if (exponent >= 0) return inRange(round(negative, digits * 10n ** BigInt(exponent), 0));
  // At least 2 bits more than the mantissa, and a last bit that tells whether there was a remainder.
  const divisor = 10n ** BigInt(-exponent);
  const shift = Math.max(0, bitLength(divisor) - bitLength(digits) + MANTISSA_BITS + 2);
  const scaled = digits << BigInt(shift);
  const quotient = scaled / divisor;
  const sticky = quotient * divisor === scaled ? 0n : 1n;
  return inRange(round(negative, (quotient << 1n) | sticky, -shift - 1));
}

function fromHexadecimal(
  negative: boolean,
  whole: string,
  fraction: string,
  power: string,
): Float80 | undefined {
  if (whole.length + fraction.length === 0) return undefined;
  const digits = BigInt(`0x${whole}${fraction}`);
  if (digits === 0n) return { ...float80Zero, negative };
  const exponent = Number(power) - 4 * fraction.length;
  const magnitude = exponent + bitLength(digits);
  if (magnitude > MAX_EXPONENT + MANTISSA_BITS || magnitude < MIN_EXPONENT - 1) return undefined;
  return inRange(round(negative, digits, exponent));
}

function inRange(value: Float80): Float80 | undefined {
  return value.finite && value.mantissa !== 0n ? value : undefined;
}

/** The nearest value of the type to magnitude * 2^exponent. */
function round(negative: boolean, magnitude: bigint, exponent: number): Float80 {
  if (magnitude === 0n) return { ...float80Zero, negative };
  const excess = Math.max(bitLength(magnitude) - MANTISSA_BITS, MIN_EXPONENT - exponent, 0);
  const mantissa = excess > 0 ? shiftRounded(magnitude, excess) : magnitude;
  // Rounding up may give 2^64, one bit longer, which ends with zeros.
  const length = bitLength(mantissa);
  if (exponent + excess + length > MAX_EXPONENT + MANTISSA_BITS) return infinity(negative);
  return { negative, mantissa, exponent: exponent + excess, finite: true };
}

function shiftRounded(value: bigint, bits: number): bigint {
  const shift = BigInt(bits);
  const quotient = value >> shift;
  const rest = value - (quotient << shift);
  const half = 1n << (shift - 1n);
  const up = rest > half || (rest === half && (quotient & 1n) === 1n);
  return up ? quotient + 1n : quotient;
}

function bitLength(value: bigint): number {
  const digits = value.toString(16);
  return digits.length * 4 + 28 - Math.clz32(Number.parseInt(digits[0], 16));
}
