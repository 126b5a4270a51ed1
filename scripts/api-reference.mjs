// `npm run tool -- api-docs` generates the API reference in docs/reference/api from the types and their JSDoc.
//
//   npm run tool -- api-docs           writes the pages
//   npm run tool -- api-docs --check   writes nothing, and exits with 1 if the pages are out of date
//
// The generator in scripts/api is a separate package, which this script installs on first use.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { globFiles } from './files.mjs';
import { install, root } from './setup.mjs';

const directory = join(root, 'docs', 'reference', 'api');

try {
  install(root, 'the dependencies');
  install(join(root, 'scripts', 'api'), 'TypeDoc');
  const { generatePages } = await import('./api/generate.mjs');
  const pages = await generatePages(root);
  if (process.argv.includes('--check')) check(pages);
  else write(pages);
} catch (error) {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}

function check(pages) {
  const existing = new Map(
    globFiles(directory, '.md').map((name) => [name, readFileSync(join(directory, name), 'utf8')]),
  );
  const names = new Set([...pages.keys(), ...existing.keys()]);
  const stale = [...names].filter((name) => pages.get(name) !== existing.get(name));
  if (stale.length > 0)
    throw new Error(`docs/reference/api is out of date (${stale.join(', ')}). Run npm run tool -- api-docs.`);
}

function write(pages) {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  for (const [name, text] of pages) writeFileSync(join(directory, name), text);
}
