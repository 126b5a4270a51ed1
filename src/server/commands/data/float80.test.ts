import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { addFloat80, formatFloat80, parseFloat80 } from './float80.js';

const NOT_A_FLOAT = 'not a float';
const NOT_FINITE = 'not finite';

/** The reply to `INCRBYFLOAT k b` after `SET k a`. */
function sum(a: string, b: string): string {
  const left = parseFloat80(a);
  const right = parseFloat80(b);
  if (left === undefined || right === undefined) return NOT_A_FLOAT;
  const result = addFloat80(left, right);
  return result === undefined ? NOT_FINITE : formatFloat80(result);
}

/** Recorded from Redis 7.0.15 on x86-64. */
const recorded: readonly [a: string, b: string, sum: string][] = [
  ['0.1', '0.2', '0.3'],
  ['10.5', '0.1', '10.6'],
  ['5.0e3', '2.0e2', '5200'],
  ['1', '1.1', '2.1'],
  ['-1', '1', '0'],
  ['0', '-0', '0'],
  ['0.3', '-0.1', '0.2'],
  ['100.1', '200.2', '300.29999999999999999'],
  ['0', '3.14159265358979323846', '3.14159265358979324'],
  ['1e-10', '1e10', '10000000000'],
  // The 17th digit after the point is rounded to nearest, and a tie would go to the even digit.
  ['0', '1e-17', '0.00000000000000001'],
  ['0', '5e-18', '0'],
  ['0', '1.5e-17', '0.00000000000000002'],
  ['0', '2.5e-17', '0.00000000000000002'],
  ['-1e-30', '0', '0'],
  // 64 bits of mantissa.
  ['9223372036854775807', '1', '9223372036854775808'],
  ['18446744073709551615', '1', '18446744073709551616'],
  ['18446744073709551617', '0', '18446744073709551616'],
  ['1e20', '1', '100000000000000000000'],
  ['12345678901234567890.123', '0', '12345678901234567890'],
  // Forms that strtold accepts.
  ['0', '.5', '0.5'],
  ['0', '5.', '5'],
  ['0', '+5', '5'],
  ['0', '0x10', '16'],
  ['0', '0x1.8p3', '12'],
  ['0', '0e999999999999999999999', '0'],
  // Limits of the range.
  ['0', '1e-4950', '0'],
  ['0', '1e-4951', NOT_A_FLOAT],
  ['0', '1e4933', NOT_A_FLOAT],
  ['0', '1e999999999999999999999', NOT_A_FLOAT],
  ['1e4932', '1e4932', NOT_FINITE],
  ['0', 'inf', NOT_FINITE],
  ['0', '-Infinity', NOT_FINITE],
  // Forms that strtold refuses.
  ['0', 'nan', NOT_A_FLOAT],
  ['0', '', NOT_A_FLOAT],
  ['0', ' 1', NOT_A_FLOAT],
  ['0', '1 ', NOT_A_FLOAT],
  ['0', '1e', NOT_A_FLOAT],
  ['0', '.', NOT_A_FLOAT],
  ['0', '0x', NOT_A_FLOAT],
  ['0', '--5', NOT_A_FLOAT],
  ['0', '1_0', NOT_A_FLOAT],
];

for (const [a, b, expected] of recorded) {
  test(`float80: ${a} + ${b} = ${expected}`, () => {
    assert.equal(sum(a, b), expected);
  });
}

test('float80: numbers of the largest magnitude are written with all digits', () => {
  const text = sum('0', '1e4932');
  assert.equal(text.length, 4933);
  assert.ok(text.startsWith('100000000000000000000601894938796'));
});

test('float80: text of up to 5119 bytes is accepted', () => {
  assert.equal(sum('0', `1.${'0'.repeat(5117)}`), '1');
  assert.equal(sum('0', `1.${'0'.repeat(5118)}`), NOT_A_FLOAT);
});

test('float80: sums of integers below 2^64 are exact', () => {
  const integer = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
  fc.assert(fc.property(integer, integer, (a, b) => assert.equal(sum(`${a}`, `${b}`), `${a + b}`)));
});

test('float80: a sum does not depend on the order, and its text has the same value when it is read again', () => {
  const number = fc.double({ noNaN: true, noDefaultInfinity: true }).map(String);
  fc.assert(
    fc.property(number, number, (a, b) => {
      const text = sum(a, b);
      assert.equal(sum(b, a), text);
      // Negating both negates the sum: rounding is symmetric.
      assert.equal(sum(negated(a), negated(b)), text === '0' ? '0' : negated(text));
      assert.equal(sum(sum(text, '0'), '0'), sum(text, '0'));
    }),
  );
});

function negated(text: string): string {
  return text.startsWith('-') ? text.slice(1) : `-${text}`;
}
