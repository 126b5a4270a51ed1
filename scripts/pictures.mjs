// `npm run tool -- pictures DIRECTORY` takes screenshots of the dashboard in all of its states, in light, dark and narrow.
// `npm run tool -- pictures` takes only the README's two pictures of the dashboard, and writes them to docs/images.
//
// It needs Chromium on the PATH, and Linux, where every address from 127.0.0.1 to 127.0.0.254 can stand for a machine.

import { join, resolve } from 'node:path';
import { install, root, setup } from './setup.mjs';

setup();
install(join(root, 'test', 'browser', 'playwright'), 'the browser tools');
const { takeAllPictures, takeReadmePictures } = await import('../dist/test/browser/pictures.js');
const [directory] = process.argv.slice(2);
if (directory === undefined) await takeReadmePictures(join(root, 'docs', 'images'));
else await takeAllPictures(resolve(process.env.INIT_CWD ?? '', directory));
