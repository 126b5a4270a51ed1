/** Test processes never get each other's ports. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { BUS_PORT_OFFSET, freeClusterPorts, isPortFree } from '../harness/ports.js';
import { runProgram } from '../harness/run-program.js';

const ROW = 10;
/** If rows were not reserved, two processes with this many rows would overlap in all but one of 500 runs. */
const ROWS = 30;

test('ports stay reserved for their process, although nothing listens on them', async () => {
  const own: number[] = [];
  while (own.length < ROWS) own.push(await freeClusterPorts(ROW));
  const program = `
    const { freeClusterPorts } = await import('${new URL('../harness/ports.js', import.meta.url)}');
    for (let i = 0; i < ${ROWS}; i++) console.log(String(await freeClusterPorts(${ROW})));`;
  const others = (await runProgram(process.execPath, ['--input-type=module', '-e', program]))
    .trim()
    .split('\n');
  const rows = [...own, ...others.map(Number)].sort((a, b) => a - b);
  assert.equal(rows.length, 2 * ROWS);
  for (let i = 1; i < rows.length; i++) assert.ok(rows[i] - rows[i - 1] >= ROW, String(rows));
  assert.ok((await isPortFree(own[0])) && (await isPortFree(own[0] + BUS_PORT_OFFSET)));
});
