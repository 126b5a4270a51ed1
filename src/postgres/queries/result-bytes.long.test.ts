import assert from 'node:assert/strict';
import pg from 'pg';
import { test } from 'vitest';
import { usedBytes } from '../../client/values/used-bytes.testkit.js';
import type { ResultClasses } from '../pg/pg-values.js';
import { replayKept } from '../pg/result-templates.js';
import { heapBytesOf } from './result-bytes.js';
import type { RawField, RawResult } from './stored-results.pure.js';

const VALUES = 100_000;
const classes = { Result: pg.Result, Field: class {} } as unknown as ResultClasses;
/** The text of a value, by the OID of its type. */
const texts: Record<number, (n: number) => string> = {
  23: (n) => String(n),
  25: (n) => `a string of some size, number ${n}`,
  701: (n) => `${n}.5`,
  1184: (n) => new Date(1.7e12 + n).toISOString().replace('T', ' ').replace('Z', '+00'),
};

for (const [rows, types] of [
  [1, [23, 25]],
  [1, [23, 25, 25, 25, 701, 1184, 1184, 23]],
  [20, [23, 25, 25, 701, 1184]],
  [1_000, [23]],
  [1_000, [23, 25, 25, 25, 25, 25, 25, 25, 25, 25, 25, 1184]],
] as const) {
  test(`the estimate for ${rows} rows of ${types.length} columns is close to their memory`, () => {
    const client = new pg.Client();
    let n = 0;
    const resultOf = (): RawResult => {
      const fields = types.map((type, at): RawField => [`column${at}`, 1, at, type, -1, -1, 'text']);
      const values = Array.from({ length: rows }, () => types.map((type) => texts[type](n++)));
      const result: RawResult = JSON.parse(JSON.stringify({ fields, rows: values }));
      assert.equal(replayKept(client, {}, result, classes)[0], null);
      return result;
    };
    resultOf();
    const before = usedBytes();
    const results = Array.from({ length: VALUES / rows / types.length }, resultOf);
    const ratio = (usedBytes() - before) / results.reduce((sum, result) => sum + heapBytesOf(result), 0);
    assert.ok(ratio > 0.8 && ratio < 1.15, `the memory is ${ratio} times the estimate`);
  });
}
