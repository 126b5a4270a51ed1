import assert from 'node:assert/strict';
import { test } from 'vitest';
import { BEHIND, TRANSACTION, UNANSWERED } from './pass-reasons.pure.js';
import { Statements } from './statements.js';

test('a statement forgets a temporary reason once it has used the cache again, but keeps any other', () => {
  const reasons = [BEHIND, UNANSWERED, TRANSACTION].map((pass) => {
    const statements = new Statements();
    const { statement } = statements.readOf('SELECT * FROM users') ?? assert.fail();
    statements.countPass(statement, pass);
    assert.equal(statements.list()[0].reason, pass.reason);
    statements.countUse(statement, 'missed');
    return statements.list()[0].reason;
  });
  assert.deepEqual(reasons, [undefined, undefined, TRANSACTION.reason]);
});
