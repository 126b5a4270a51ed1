/** The parts of cached queries that need no database. The others are in test/postgres/cached-queries.long.test.ts. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Secret } from '../catalog/sealing.js';
import { PASSED } from '../pools/seen-keys.pure.js';
import { Account, costOfMiss } from './payoff.pure.js';
import { Statements } from './statements.js';
import { encodeResult, type RawField, ResultDecoder } from './stored-results.pure.js';

test('texts share a statement if only their values differ, and a key if only their comments do', () => {
  const statements = new Statements();
  const [first, ...others] = [
    `SELECT a FROM t WHERE b = 'x y' AND c IN (1, 2)`,
    `/* trace */ SELECT a\n  FROM t WHERE b = 'x y' AND c IN (1, 2) -- more`,
    `SELECT a FROM t WHERE b = 'x  y' AND c IN (1, 2)`,
    `SELECT a FROM t WHERE b = $1 AND c IN ($2)`,
    `SELECT a FROM u WHERE b = 'x y' AND c IN (1, 2)`,
  ].map((text) => statements.readOf(text));
  assert.deepEqual(
    others.map((read) => [read?.statement === first?.statement, read?.digest === first?.digest]),
    [
      [true, true],
      [true, false],
      [true, false],
      [false, false],
    ],
  );
  assert.equal(statements.readOf('UPDATE t SET a = 1'), undefined);
  for (let number = 0; number < 5_000; number++) statements.readOf(`SELECT a${number} FROM t`);
  assert.equal(statements.list().length, 4_096);
});

test('a stored result keeps every value, and has the format sql3', () => {
  const field = (name: string): RawField => [name, 16385, 1, 25, -1, -1, 'text'];
  const stored = '[["name",16385,1,25,-1,-1,"text"]]\n["all"]\n[["Ada"],[null]]';
  assert.equal(encodeResult({ fields: [field('name')], tags: ['all'], rows: [['Ada'], [null]] }), stored);
  const decoder = new ResultDecoder();
  const text = fc.string({ unit: fc.constantFrom('a', '\n', '"', '\\', ']', '😀'), maxLength: 2 });
  fc.assert(
    fc.property(fc.array(text, { maxLength: 2 }), fc.array(fc.array(fc.option(text))), (names, rows) => {
      const result = {
        fields: names.map(field),
        tags: names,
        rows: rows.map((row) => names.map((_, at) => row[at] ?? null)),
      };
      assert.equal(JSON.stringify(decoder.decode(encodeResult(result) as string)), JSON.stringify(result));
    }),
  );
});

test('only a value that was sealed for its key is taken for a result', () => {
  const { statement } = new Statements().readOf('SELECT 1') ?? assert.fail();
  const secret = new Secret();
  const [box, result] = [secret.boxFor('key'), { fields: [], tags: ['all'], rows: [[]] }];
  const text = encodeResult(result);
  for (const value of [box.seal(text), Buffer.from(box.seal(text))])
    assert.deepEqual(statement.resultIn(value, box), result);
  for (const value of ['', 7, null, text, secret.boxFor('other').seal(text)])
    assert.equal(statement.resultIn(value, box), undefined);
});

/** Returns the share of the calls that use the cache, if one arrives every millisecond. */
function admittedShare(
  account: Account,
  isHit: (call: number) => boolean,
  queryMs = 0.2,
  startMs = 0,
): number {
  const calls = 100_000;
  let admitted = 0;
  for (let nowMs = startMs; nowMs < startMs + calls; nowMs++) {
    if (!account.admits(nowMs)) continue;
    if (isHit(admitted++)) account.onHit(queryMs);
    else account.onMiss(costOfMiss(0, 0, queryMs), nowMs);
  }
  return admitted / calls;
}

test('a statement stays on while its hits pay, which takes fewer hits if it is slow', () => {
  const hitsIn = (tenths: number) => (call: number) => call % 10 < tenths;
  assert.equal(admittedShare(new Account(), hitsIn(7)), 1);
  assert.ok(admittedShare(new Account(), hitsIn(5)) < 0.05);
  assert.equal(admittedShare(new Account(), hitsIn(2), 5), 1);
});

test('a statement that never hits is tried in under 1 % of its calls, and comes back when it does', () => {
  const account = new Account();
  const share = admittedShare(account, () => false);
  assert.ok(share > 0.002 && share < 0.01, String(share));
  assert.ok(admittedShare(account, () => true, 0.2, 100_000) > 0.96);
  account.onMiss(Number.POSITIVE_INFINITY, 0);
  assert.deepEqual([account.admits(1_000), account.admits(80_000)], [false, true]);
});

test('a slow probe makes a miss dearer, and a key that is warming up makes it cheaper', () => {
  assert.deepEqual([costOfMiss(0, 0, 2), costOfMiss(0, 20, 2), costOfMiss(PASSED, 0, 2)], [1, 11, 0.25]);
});
