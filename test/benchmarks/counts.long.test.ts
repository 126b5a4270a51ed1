/** Keeps the path of a delete and of a plain miss short. Unlike times, these counts do not depend on the machine. */
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { runProgram } from '../harness/run-program.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const benches = fileURLToPath(new URL('../../bench/main.js', import.meta.url));

test(
  'a delete makes at most 13 promises, and its reload at most 23',
  skipFor(missing('valkey-server')),
  async () => {
    const output = await runProgram(process.execPath, [
      benches,
      'counts',
      '--server',
      'valkey-server',
      '--quick',
    ]);
    const rows = [...output.matchAll(/\| (delete|reload) \| ([\d.]+) \|/g)];
    assert.equal(rows.length, 4, output);
    for (const [, call, promises] of rows)
      assert.ok(Number(promises) <= (call === 'delete' ? 13 : 23), output);
  },
);
