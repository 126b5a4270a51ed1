// Builds dist/dashboard-page, the files that `nuthatch dashboard` serves, from src/dashboard. The libraries of the page
// are bundled, so users do not install them, and the page loads nothing from the internet.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { root } from './setup.mjs';

const target = join(root, 'dist', 'dashboard-page');

const { metafile } = await build({
  absWorkingDir: root,
  entryPoints: ['page.tsx', 'page.css', 'page.html', 'icon.svg'].map((name) => `src/dashboard/${name}`),
  loader: { '.html': 'copy', '.svg': 'copy' },
  outdir: target,
  bundle: true,
  minify: true,
  format: 'esm',
  target: ['chrome123', 'firefox120', 'safari17.5'],
  banner: { js: '/*! The licenses of the bundled libraries are in licenses.txt. */' },
  metafile: true,
  logLevel: 'warning',
});

const packages = Object.keys(metafile.inputs).flatMap(
  (path) => /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [],
);
const licenses = [...new Set(packages)]
  .sort()
  .map((name) => `${name}\n\n${readFileSync(join(root, 'node_modules', name, 'LICENSE'), 'utf8')}`);
// This file is written last, because setup.mjs uses its modification time to decide whether the page is current.
writeFileSync(join(target, 'licenses.txt'), licenses.join('\n\n'));
