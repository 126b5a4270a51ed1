// Lists the entry points of the library, as `exports` in package.json declares them.

import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

const { name, exports } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));

/** For example `{ name: 'nuthatch/lru', bundle: 'lru', path: 'lru/index' }`. The path is relative to src and dist. */
export const entryPoints = Object.entries(exports)
  .filter(([, conditions]) => conditions.module !== undefined)
  .map(([subpath, conditions]) => ({
    name: posix.join(name, subpath),
    bundle: posix.basename(conditions.default, '.js'),
    path: posix.relative('dist', conditions.module).replace(/\.js$/, ''),
  }));
