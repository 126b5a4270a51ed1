import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, vi } from 'vitest';
import { eventually } from '#test/harness/eventually.js';
import { HEARTBEAT_MS, HUNG_TICKS, STUCK_TICKS } from './hang-watch.js';
import { Supervisor } from './supervisor.js';

/** Sends one heartbeat, and no more. */
const SILENT_NODE = `process.on('message', ({ kind }) => {
  if (kind === 'start') for (const kind of ['heartbeat', 'ready']) process.send({ kind });
});`;

test('a node that outlives SIGKILL is logged, and counts as stuck until it exits', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-'));
  const program = join(directory, 'node.cjs');
  writeFileSync(program, SILENT_NODE);
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const lines: string[] = [];
  const take = (_: unknown, line: string): void => void lines.push(line);
  const supervisor = new Supervisor({ graceMs: 60_000, logged: take, complained: take, reported: take });
  t.onTestFinished(() => {
    supervisor.kill();
    rmSync(directory, { recursive: true });
  });
  await supervisor.start([{ name: 'node 1', port: 1, program, args: [], variables: {} }]);

  // The event loop does not run between these ticks, so the supervisor cannot notice that the process has exited.
  for (let i = 1; i < HUNG_TICKS + STUCK_TICKS; i++) vi.advanceTimersByTime(HEARTBEAT_MS);
  assert.equal(supervisor.stuckNodes.length, 0);
  vi.advanceTimersByTime(HEARTBEAT_MS);
  assert.deepEqual(supervisor.stuckNodes, ['node 1']);
  assert.match(lines.join('\n'), /^cannot be replaced, because it is still there 30 s after SIGKILL/m);
  await eventually(() => supervisor.stuckNodes.length === 0);
});
