import assert from 'node:assert/strict';
import { test } from 'vitest';
import { passesClock } from './clock-parameters.js';

const NOW = Date.parse('2031-05-14T10:23:41.567Z');
const DAY = 86_400_000;
const iso = (ms: number): string => new Date(ms).toISOString();
const isClock = (value: unknown, ...keys: string[]): boolean =>
  passesClock([7, 'Ada', null, value], keys.length > 0 ? keys : ['session:7'], NOW + 300, NOW + 320);

const SPELLINGS: readonly ((ms: number) => unknown)[] = [
  (ms) => new Date(ms),
  iso,
  (ms) => iso(ms).replace('T', ' ').slice(0, -1),
  (ms) => iso(ms).replace('T', ' ').slice(0, 19),
  (ms) =>
    `WHERE a > '${iso(ms + 19_800_000)
      .replace('T', ' ')
      .replace('Z', ' +05:30')}'`,
  (ms) => iso(ms - 18_000_000).replace('Z', '123-05'),
  (ms) => new Date(ms).toUTCString(),
  (ms) => String(new Date(ms)),
  (ms) => ms,
  (ms) => BigInt(ms) * 1_000n,
  (ms) => ms / 1_000,
  (ms) => String(Math.floor(ms / 1_000)),
  (ms) => [[new Date(0)], [new Date(ms)]],
  (ms) => `["${iso(ms)}",)`,
  (ms) => ({ toJSON: () => iso(ms) }),
];

test('the present and round distances from it are the clock in every spelling, unless the key names them', () => {
  for (const spell of SPELLINGS)
    for (const distance of [0, -30_000, -600_000, 3_600_000, -DAY, -7 * DAY, -90 * DAY, 365 * DAY]) {
      const ms = NOW + distance;
      const cursor = Buffer.from(JSON.stringify({ at: iso(ms), id: 7 })).toString('base64url');
      const label = `${spell} at ${distance}`;
      assert.ok(isClock(spell(ms)) && isClock(spell(ms), 'day:2031-05-14'), label);
      assert.ok(isClock(spell(ms), iso(ms), 'another key of the batch'), label);
      for (const named of [iso(ms), encodeURIComponent(iso(ms)), ms, new Date(ms), cursor])
        assert.ok(!isClock(spell(ms), `feed:${named}:20`), `${label} with ${named}`);
    }
});

test('a rounded time of the last month is the clock, unless the key names its period', () => {
  const days = ['2031-05-14', '2031/05/07', 20310514, '2031-05', '2031-05-14T23:59:59.999+02:00'];
  for (const value of [...days, new Date(2031, 4, 14), new Date('2031-05-14T10:00Z')]) {
    assert.ok(isClock(value), String(value));
    for (const key of ['sales:2031-05', 'sales_20310514']) assert.ok(!isClock(value, key), String(value));
  }
  assert.ok(isClock('10:23:41'));
});

test('fixed times and other values are not the clock', () => {
  const times = [
    '2031-03-01',
    '2031-03-31 23:59:59',
    new Date(0),
    new Date(NOW - 3 * DAY - 754_321),
    '09:00',
  ];
  const others = [
    2 ** 31 - 1,
    2n ** 62n,
    'a0ee2031-05bc-4ef8-bb6d-6bb9bd380a11',
    '2031-99-99',
    new Date(Number.NaN),
  ];
  for (const value of [...times, ...others, Buffer.from(iso(NOW)), { a: 1n }, undefined, Symbol('missing')])
    assert.ok(!isClock(value), String(value));
});
