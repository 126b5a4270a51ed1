// Lists the files of a directory tree, leaving out installed packages and build output, and finds lines in them.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

const ignored = new Set(['.git', 'node_modules', 'dist', 'coverage']);

/** Returns the sorted paths below `folder` that end in one of `suffixes`. They are relative and separated by `/`. */
export function globFiles(folder, ...suffixes) {
  if (!existsSync(folder)) return [];
  const found = [];
  const walk = (path) => {
    for (const entry of readdirSync(join(folder, path), { withFileTypes: true })) {
      if (ignored.has(entry.name)) continue;
      const inner = path === '' ? entry.name : `${path}/${entry.name}`;
      if (entry.isDirectory()) walk(inner);
      else if (suffixes.some((suffix) => entry.name.endsWith(suffix))) found.push(inner);
    }
  };
  walk('');
  return found.sort();
}

/** Returns the number of the line, counted from 1, in which an offset lies. */
export function lineAt(text, offset) {
  return text.slice(0, offset).split('\n').length;
}
