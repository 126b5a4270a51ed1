// Builds dist/dashboard-page, the files that `nuthatch dashboard` serves, from src/dashboard. The libraries of the page
// are bundled, so users do not install them, and the page loads nothing from the internet.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { bundledLicenses, licenseBanner } from './licenses.mjs';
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
  banner: licenseBanner,
  metafile: true,
  logLevel: 'warning',
});

// This file is written last, because setup.mjs uses its modification time to decide whether the page is current.
writeFileSync(join(target, 'licenses.txt'), bundledLicenses(metafile));
