import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { skipFor } from '#test/harness/skip.js';
import { missingFileModes } from '#test/harness/windows.js';
import { makeFolder } from './create-directory.js';

test(
  'a folder is created with its missing parents, and an error names the reason',
  skipFor(missingFileModes),
  () => {
    const root = mkdtempSync(join(tmpdir(), 'nuthatch-folder-'));
    try {
      const path = join(root, 'a', 'b', 'c');
      for (let i = 0; i < 2; i++) makeFolder(path, 0o700);
      assert.equal(statSync(path).mode & 0o777, 0o700);
      writeFileSync(join(root, 'file'), '');
      assert.throws(() => makeFolder(join(root, 'file', 'a')), { code: 'ENOTDIR' });
    } finally {
      rmSync(root, { recursive: true });
    }
  },
);

test(
  'if the system does not allow the folder, there is an error and no endless wait',
  skipFor(process.platform !== 'linux' && 'needs /proc'),
  () => {
    assert.throws(() => makeFolder('/proc/nuthatch/a'), { code: 'ENOENT' });
  },
);
