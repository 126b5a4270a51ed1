// @runs alone
/** Runs `npm run tool -- soak` briefly, with little traffic. */
import assert from 'node:assert/strict';
import { existsSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type TestContext, test } from 'vitest';
import { missingPostgres } from '../harness/postgres.js';
import { Command } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';

const program = fileURLToPath(new URL('./main.js', import.meta.url));

test('a short run with a failover passes, and removes its logs', skipFor(missingPostgres), async (t) => {
  const { command, directory } = await start(t, '--calm', '5', '--faults', 'kill-primary');
  const { code, stdout, stderr } = await command.ended;
  console.log(stdout);
  assert.equal(code, 0, stdout + stderr);
  assert.ok(!existsSync(directory));
});

test(
  'a run notices skipped deletes and needless loads, and reports them after SIGTERM',
  skipFor(missingPostgres),
  async (t) => {
    const { command, directory } = await start(t, '--calm', '600', '--sabotage');
    await command.printed(/FAILED: stale read after delete /);
    await command.printed(/FAILED: extra load in a calm period .* shop:0:item:1:/);
    command.signal('SIGTERM');
    const { code, stdout } = await command.ended;
    assert.equal(code, 1);
    assert.match(stdout, /^Loads, extra: no reason +[1-9]/m);
    assert.ok(existsSync(directory));
  },
);

async function start(t: TestContext, ...args: string[]): Promise<{ command: Command; directory: string }> {
  const command = new Command(['--minutes', '0', '--seed', '1', '--pace', '0.5', ...args], { program });
  const [, directory] = await command.printed(/the timeline is in (.+)\.\n/);
  t.onTestFinished(async () => {
    command.signal('SIGTERM');
    await command.ended;
    rmSync(directory, { recursive: true, force: true });
  });
  return { command, directory };
}
