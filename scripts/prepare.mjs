// Builds the package when npm runs the `postprepare` or the `prepack` script. It installs nothing.
//
//   postprepare   runs after `npm ci` or `npm install` in a checkout. That includes the temporary clone in which npm
//                 runs `npm install` when somebody installs the package from a git URL.
//   prepack       runs before `npm pack` and `npm publish`.
//
// The usual script for both purposes is `prepare`. We avoid it because npm 11 counts it as an install script, and warns
// about it whenever the packed file is installed, although it does not run it then.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, installStamp, root } from './setup.mjs';

const isInstall = process.env.npm_lifecycle_event === 'postprepare';

if (!existsSync(join(root, 'node_modules', 'typescript'))) {
  process.stderr.write(
    'Nuthatch was not built, because its development dependencies are missing. Run npm run build.\n',
  );
  // This is expected after `npm ci --omit=dev`, but `npm pack` must not create a package without code.
  process.exitCode = isInstall ? 0 : 1;
} else {
  try {
    // The stamp keeps `npm start` from installing the same packages again.
    if (isInstall && process.env.INIT_CWD === root) {
      const { file, text } = installStamp(root);
      writeFileSync(file, text);
    }
    build();
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    process.exitCode = 1;
  }
}
