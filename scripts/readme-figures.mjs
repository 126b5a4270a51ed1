// Copies the figures of the README from the tables that the benchmarks have saved. Run `npm run build` first.

import { readFileSync, writeFileSync } from 'node:fs';
import { withFigures } from '../dist/bench/readme.js';

const readme = new URL('../README.md', import.meta.url);
writeFileSync(readme, withFigures(readFileSync(readme, 'utf8')));
