/** Supervises small scripts that speak the protocol of messages.ts. test/supervisor/processes.long.test.ts uses real nodes. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it, vi } from 'vitest';
import { eventually } from '#test/harness/eventually.js';
import { HEARTBEAT_MS, HUNG_TICKS } from './hang-watch.js';
import { type NodePlan, Supervisor } from './supervisor.js';

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** A script that exits with code 0 when it may leave. It logs whether its sibling had drained by then. */
const program = join(folder, 'node.cjs');
writeFileSync(
  program,
  `const fs = require('node:fs');
  const [behavior, mark] = process.argv.slice(2);
  const drained = () => { fs.writeFileSync(mark + behavior, ''); process.send({ kind: 'drained' }); };
  process.on('message', ({ kind }) => {
    if (kind === 'start' && behavior === 'broken') { console.error('bad option'); process.exit(64); }
    if (kind === 'start' && behavior === 'silent') process.send({ kind: 'heartbeat' });
    if (kind === 'start') process.send({ kind: 'ready' });
    if (kind === 'stop' && behavior !== 'hung') setTimeout(drained, behavior === 'slow' ? 100 : 0);
    if (kind === 'leave') { console.log(fs.existsSync(mark + 'slow')); process.exit(0); }
  });`,
);

function supervise(behaviors: readonly string[], graceMs = 60_000) {
  const lines: string[] = [];
  const take = ({ name }: NodePlan, line: string): void => void lines.push(`${name}: ${line}`);
  const supervisor = new Supervisor({ graceMs, logged: take, complained: take, reported: take });
  const mark = join(mkdtempSync(join(folder, 'run-')), 'drained-');
  const plans = behaviors.map((name, port) => ({ name, port, program, args: [name, mark], variables: {} }));
  return { supervisor, lines, started: supervisor.start(plans) };
}

describe('Supervisor', { concurrent: true }, () => {
  it('lets no node leave before all of them have drained', async () => {
    const { supervisor, lines, started } = supervise(['quick', 'slow']);
    await started;
    await supervisor.close();
    assert.deepEqual([lines.sort(), supervisor.pids.size], [['quick: true', 'slow: true'], 0]);
  });

  it('kills a node that does not stop, and reports that', async () => {
    const { supervisor, lines, started } = supervise(['hung'], 10);
    await started;
    const pid = supervisor.pids.get(0) ?? assert.fail();
    await supervisor.close();
    assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' });
    assert.match(lines.join(), /^hung: has not shut down within .*, so it is being killed$/);
  });

  it('reports a failed start once, with the exit code and the message of the node', async () => {
    const { supervisor, lines, started } = supervise(['broken']);
    await assert.rejects(started, { code: 64, message: 'broken exited (code 64).\nbad option' });
    await supervisor.close();
    assert.deepEqual(lines, []);
  });
});

describe('a node that hangs', () => {
  it('is logged and replaced', async (t) => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const { supervisor, lines, started } = supervise(['silent']);
    t.onTestFinished(() => supervisor.kill());
    await started;
    const before = supervisor.pids;
    for (let i = 1; i < HUNG_TICKS; i++) vi.advanceTimersByTime(HEARTBEAT_MS);
    assert.deepEqual(lines, ['silent: has not responded for 5 s, and will be replaced after 30 s']);
    vi.advanceTimersByTime(HEARTBEAT_MS);
    await eventually(() => ![undefined, before.get(0)].includes(supervisor.pids.get(0)));
    assert.match(lines.join('\n'), /silent: .* 30 s, so it is being killed\nsilent: has exited \(SIGKILL\)/);
  });
});
