import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Statements } from './statements.js';
import { Verdicts } from './verdicts.js';

test('a statement that passes is analyzed more and more rarely, although each call has a new literal', async () => {
  const analyzed = new Set<string>();
  const unclear = { analysis: { kind: 'unclear', reason: 'It is unclear.' }, parameters: [] };
  const analyses = {
    hasOtherSchemas: () => false,
    find: ({ text }: { text: string }) =>
      analyzed.has(text) ? unclear : Promise.resolve(analyzed.add(text)),
  };
  let nowMs = 0;
  const verdicts = new Verdicts(analyses as never, () => ({ now: () => nowMs }) as never);
  const [statements, anything] = [new Statements(), {} as never];
  for (; nowMs < 640 * 6_000; nowMs += 6_000) {
    const read = statements.readOf(`SELECT search('${nowMs}')`) ?? assert.fail();
    if (verdicts.isNeeded(read, anything)) verdicts.judge(read, anything, anything, anything);
    await Promise.resolve();
    statements.countPass(read.statement, verdicts.of(read, anything)?.pass ?? { label: 'new', reason: '' });
  }
  assert.equal(analyzed.size, 15);
});
