/**
 * The short form of `npm run tool -- fuzz`: 45 seconds of 200 bad clients, from a seed that is always the same. Its two cycles say
 * little about delays on a shared machine: only a gross change of them fails here.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { runFuzz } from './run.js';

test('200 bad clients harm neither the node nor the good client', async () => {
  const print = (line: string) => console.log(line);
  const options = { minutes: 0.75, badClients: 200, seed: 1, actsPerSecond: 200, mostSlower: 6 };
  const verdict = await runFuzz({ ...options, print });
  for (const line of verdict.lines) print(line);
  assert.deepEqual(verdict.problems, []);
});
