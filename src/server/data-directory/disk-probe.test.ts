import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test, vi } from 'vitest';
import { skipFor } from '#test/harness/skip.js';
import { DiskProbe, HUNG_MS } from './disk-probe.js';

const skip = !existsSync('/dev/full') && 'this system has no /dev/full';

function newDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-probe-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

test(
  'the probe reports a full disk until it has room again, and leaves no file behind',
  skipFor(skip),
  async (t) => {
    const directory = newDirectory(t);
    const probe = new DiskProbe(directory);
    symlinkSync('/dev/full', join(directory, 'probe.new'));
    for (const problem of await Promise.all([probe.problem(), probe.problem()]))
      assert.match(String(problem), /ENOSPC/);
    assert.equal(await probe.problem(), undefined);
    assert.deepEqual(readdirSync(directory), []);
  },
);

test(
  'the probe answers although the disk hangs, and reports that after a while',
  skipFor(skip),
  async (t) => {
    const path = join(newDirectory(t), 'probe.new');
    // Opening a named pipe blocks until it has a reader.
    execFileSync('mkfifo', [path]);
    const probe = new DiskProbe(join(path, '..'));
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const problemAfter = (ms: number): Promise<string | undefined> => {
      const problem = probe.problem();
      vi.advanceTimersByTime(ms);
      return problem;
    };
    const problems = [await problemAfter(HUNG_MS / 2), await problemAfter(HUNG_MS / 2)];
    const [, recovered] = await Promise.all([readFile(path), probe.problem()]);
    assert.deepEqual(
      [...problems, recovered],
      [undefined, 'a write has not completed within 30 s', undefined],
    );
  },
);
