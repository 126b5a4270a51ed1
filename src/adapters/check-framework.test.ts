import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, test } from 'vitest';
import { checkFramework } from './check-framework.js';

const root = mkdtempSync(join(tmpdir(), 'nuthatch-framework-'));
afterAll(() => rmSync(root, { recursive: true }));

/** Creates a project with the given packages, and returns the path of its main script. */
function project(versions: Record<string, string>): string {
  const directory = mkdtempSync(join(root, 'project-'));
  for (const [name, version] of Object.entries(versions)) {
    mkdirSync(join(directory, 'node_modules', name), { recursive: true });
    writeFileSync(join(directory, 'node_modules', name, 'package.json'), JSON.stringify({ version }));
  }
  return join(directory, 'dist', 'main.js');
}

const check = (...places: string[]) => checkFramework('nuthatch/web', '@web/core', 16, places);

test('accepts the oldest supported version, its prereleases and newer versions', () => {
  for (const version of ['16.0.0', '16.0.0-canary.3', '100.1.0']) check(project({ '@web/core': version }));
});

test('rejects an older version, and names it', () => {
  assert.throws(() => check(project({ '@web/core': '9.5.1' })), {
    code: 'OPTIONS',
    message:
      'nuthatch/web requires @web/core 16 or newer, but version 9.5.1 is installed. Run npm install @web/core@latest.',
  });
});

test('rejects a project that has installed Nuthatch without the framework', () => {
  assert.throws(() => check(project({ nuthatch: '0.1.0' })), /but it is not installed/);
});

test('accepts a bundled application, even if it is started from the directory of another project', () => {
  check(project({}));
  check(project({}), project({ nuthatch: '0.1.0' }));
});

test('accepts an application that is started from a directory with an older version', () => {
  check(project({ '@web/core': '16.1.0' }), project({ '@web/core': '15.0.0' }));
});
