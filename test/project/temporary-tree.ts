/** Creates small source trees on which the tests of the project's tools run those tools. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const checkout = fileURLToPath(new URL('../../../', import.meta.url));

/** Writes `files`, which maps paths to contents, into a temporary directory that exists while `work` runs. */
export function inTree<T>(files: Record<string, string>, work: (directory: string) => T): T {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'nuthatch-tree-')));
  try {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), text);
    }
    return work(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
