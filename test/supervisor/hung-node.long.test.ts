/** What a supervisor notices about its real nodes, and what it tells them. supervisor.test.ts covers the replacement. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, it, type TestContext } from 'vitest';
import { SUSPECT_TICKS } from '#src/cli/supervisor/hang-watch.js';
import { eventually } from '../harness/eventually.js';
import { fetchPage } from '../harness/http-pages.js';
import { infoField } from '../harness/node-info.js';
import { freeClusterPorts, freePort } from '../harness/ports.js';
import { Command } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';

const skip = process.platform === 'win32' && 'Windows cannot pause a process';

async function supervised(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'nuthatch-hung-'));
  const [port, livenessPort, config] = [await freeClusterPorts(), await freePort(), join(folder, 'toml')];
  writeFileSync(config, '');
  const supervisor = new Command([
    ...['start', '--processes', '1', '-p', `${port}`, '--max-memory', '16mb', '--config', config],
    ...['--data', join(folder, 'data'), '--liveness-port', `${livenessPort}`],
  ]);
  t.onTestFinished(async () => {
    supervisor.signal('SIGTERM');
    await supervisor.ended;
    rmSync(folder, { recursive: true });
  });
  await supervisor.printed(/supervising/);
  const shows = (field: string, value: number) =>
    eventually(async () => (await infoField(port, field)) === value, `${field}:${value}`, { intervalMs: 50 });
  const liveness = () => fetchPage(`http://127.0.0.1:${livenessPort}/healthz`);
  return { supervisor, port, config, shows, liveness, pid: await infoField(port, 'process_id') };
}

describe('a supervisor', { ...skipFor(skip), concurrent: true, timeout: 120_000 }, () => {
  it('logs a node that hangs, and still passes its liveness probe', async (t) => {
    const { supervisor, pid, liveness } = await supervised(t);
    process.kill(pid, 'SIGSTOP');
    await supervisor.printed(/The node has not responded for 5 s/);
    assert.equal(await liveness(), '200 ok\n');
    process.kill(pid, 'SIGCONT');
    await supervisor.printed(/The node responds again/);
  });

  it('does not hold a pause of the machine against its nodes', async (t) => {
    const { supervisor, pid, liveness } = await supervised(t);
    supervisor.signal('SIGSTOP');
    process.kill(pid, 'SIGSTOP');
    await sleep((SUSPECT_TICKS + 1) * 1000);
    supervisor.signal('SIGCONT');
    await liveness();
    process.kill(pid, 'SIGCONT');
    supervisor.signal('SIGHUP');
    await supervisor.printed(/The settings were reloaded/);
    assert.doesNotMatch(supervisor.stdout, /has not responded/);
  });

  it('does not report a planned restart of a node as a crash, even after an earlier crash', async (t) => {
    const { supervisor, pid, port, shows } = await supervised(t);
    process.kill(pid, 'SIGKILL');
    await shows('supervisor_restarts', 1);
    process.kill(await infoField(port, 'process_id'), 'SIGTERM');
    await supervisor.printed(/has exited \(code 0\).*ready on/s);
    assert.equal(await infoField(port, 'supervisor_restarts'), 0);
  });

  it('lets its nodes report their restarts and a reload that it has refused', async (t) => {
    const { supervisor, pid, config, shows } = await supervised(t);
    writeFileSync(config, 'max-clients = "many"');
    supervisor.signal('SIGHUP');
    await shows('reload_refused', 1);
    process.kill(pid, 'SIGKILL');
    await shows('supervisor_restarts', 1);
    await shows('reload_refused', 1);
    writeFileSync(config, '');
    supervisor.signal('SIGHUP');
    await shows('reload_refused', 0);
  });
});
