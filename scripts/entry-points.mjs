// Lists the entry points of the library, as `exports` and `imports` in package.json declare them.

import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

const { name, exports, imports } = JSON.parse(
  readFileSync(new URL('../package.json', import.meta.url), 'utf8'),
);

/** The package's copies of the ES modules are in this directory, at the same paths as in dist. */
export const SHIPPED_MODULES = 'dist/entries/esm';

const pathOf = (file) => posix.relative(SHIPPED_MODULES, file).replace(/\.js$/, '');

/** For example `{ name: 'nuthatch/lru', bundle: 'lru', path: 'lru/index' }`. The path is relative to src and dist. */
export const entryPoints = Object.entries(exports)
  .filter(([, conditions]) => conditions.module !== undefined)
  .map(([subpath, conditions]) => {
    const bundle = posix.basename(conditions.default, '.js');
    const path = pathOf(imports[`#entries/${bundle}`].module);
    return { name: posix.join(name, subpath), bundle, path };
  });

/** The paths of the modules that replace an entry point in the Edge runtime. */
export const edgeModules = Object.values(exports)
  .flatMap((conditions) => conditions['edge-light'] ?? [])
  .map(pathOf);
