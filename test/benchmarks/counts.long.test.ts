// @runs alone
/** Keeps the path of a delete and of a plain miss short. Unlike times, these counts hardly depend on the machine, but load adds a little. */
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { runProgram } from '../harness/run-program.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';

const benches = fileURLToPath(new URL('../../bench/main.js', import.meta.url));
/** Code that V8 has not optimized yet allocates more, and a full warm-up takes a minute. */
const { flags, maxKb } = sized({ usual: { flags: ['--quick'], maxKb: 38 }, full: { flags: [], maxKb: 30 } });

test(
  `a delete makes at most 13 promises and its reload at most 23, and the pair allocates at most ${maxKb} KB`,
  skipFor(missing('valkey-server')),
  async () => {
    const output = await runProgram(process.execPath, [
      benches,
      'counts',
      '--server',
      'valkey-server',
      ...flags,
    ]);
    const rows = [...output.matchAll(/\| (delete|reload) \| ([\d.]+) \|.* ([\d.]+) \|$/gm)];
    assert.equal(rows.length, 4, output);
    for (const [, call, promises] of rows)
      assert.ok(Number(promises) <= (call === 'delete' ? 13 : 23), output);
    const kb = rows.map((row) => Number(row[3]));
    assert.ok(Math.max(kb[0] + kb[1], kb[2] + kb[3]) <= maxKb, output);
  },
);
