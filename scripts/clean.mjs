// `npm run tool -- clean` removes the build output and the coverage report.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './setup.mjs';

for (const folder of ['dist', 'coverage']) rmSync(join(root, folder), { recursive: true, force: true });
