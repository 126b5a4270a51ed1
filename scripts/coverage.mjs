// `npm run tool -- coverage` runs this script under c8. It runs the tests, and then passes the source maps of dist/commonjs to
// c8, so that the code which the `nuthatch` command has run counts too. Node.js cannot find those maps by itself. They are not
// shipped, and so the bundles do not name them.
//
// The format is described at https://nodejs.org/api/cli.html#source-map-cache.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { globFiles } from './files.mjs';
import { root } from './setup.mjs';

await import('./test.mjs');

const bundles = join(root, 'dist', 'commonjs');
const maps = globFiles(bundles, '.js.map').map((name) => {
  const url = pathToFileURL(join(bundles, name.replace(/\.map$/, '')));
  const map = JSON.parse(readFileSync(join(bundles, name), 'utf8'));
  const sources = map.sources.map((path) => new URL(path, url).href);
  const lineLengths = readFileSync(url, 'utf8')
    .split('\n')
    .map((line) => line.length);
  return [url.href, { data: { ...map, sources }, lineLengths }];
});
writeFileSync(
  join(process.env.NODE_V8_COVERAGE, 'bundles.json'),
  JSON.stringify({ result: [], 'source-map-cache': Object.fromEntries(maps) }),
);
