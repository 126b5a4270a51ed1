// Collects the license notices of the npm packages whose code is shipped inside this package.

import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { root } from './setup.mjs';

/** The first line of every bundle that contains such code. The notices belong in the same directory. */
export const licenseBanner = { js: '/*! The licenses of the bundled libraries are in licenses.txt. */' };

/** Returns the name, version and license of each package that esbuild has read. It must have run in the root directory. */
export function bundledLicenses(metafile) {
  const directories = Object.keys(metafile.inputs).flatMap(
    (path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  );
  const notices = [...new Set(directories)].map((path) => {
    const directory = resolve(root, path);
    const { name, version } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));
    return `${name}\nVersion ${version}\n\n${licenseOf(directory)}\n`;
  });
  return notices.sort().join('\n\n');
}

/** Returns the license of the package in a directory. */
export function licenseOf(directory) {
  const name = readdirSync(directory).find((one) => /^licen[cs]e(\.md|\.txt)?$/i.test(one));
  if (name === undefined) throw new Error(`${directory} has no license file, so it cannot be bundled.`);
  return readFileSync(join(directory, name), 'utf8').trim();
}
