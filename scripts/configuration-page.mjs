// Generates docs/reference/configuration.md and test/golden/help.txt from the options table. Run `npm run build` first.

import { writeFileSync } from 'node:fs';
import { allHelp } from '../dist/cli/program.js';
import { configurationPage } from '../dist/cli/settings/configuration-page.js';

writeFileSync(new URL('../docs/reference/configuration.md', import.meta.url), configurationPage());
writeFileSync(new URL('../test/golden/help.txt', import.meta.url), await allHelp(100));
