import assert from 'node:assert/strict';
import { test } from 'vitest';
import { parseSummary } from '../../postgres/summary/summary.pure.js';
import { statusOf } from '../../postgres/summary/totals.pure.js';
import { reportOf, statusText } from './status-text.js';

test('a process that has missed the renewal of its summary is shown as silent', () => {
  const record = { id: 'a', program: 'app.js', role: 'spare', channel: 'open', current: true, atMs: 0 };
  const summary = parseSummary(record, 'a') ?? assert.fail();
  const report = reportOf({ followers: [statusOf('shop:nuthatch', true, [summary])], notes: [] });
  assert.match(statusText(report, 200, 17_000), /^app\.js .* spare .* open /m);
  assert.match(statusText(report, 200, 22_000), /^app\.js .* silent +0 /m);
});
