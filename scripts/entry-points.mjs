// Lists the entry points of the library, as `exports` and `imports` in package.json declare them.

import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

const { name, exports, imports } = JSON.parse(
  readFileSync(new URL('../package.json', import.meta.url), 'utf8'),
);

/** For example `{ name: 'nuthatch/lru', bundle: 'lru', path: 'lru/index' }`. The path is relative to src and dist. */
export const entryPoints = Object.entries(exports)
  .filter(([, conditions]) => conditions.module !== undefined)
  .map(([subpath, conditions]) => {
    const bundle = posix.basename(conditions.default, '.js');
    const path = posix.relative('dist', imports[`#entries/${bundle}`].module).replace(/\.js$/, '');
    return { name: posix.join(name, subpath), bundle, path };
  });
