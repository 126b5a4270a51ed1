// Generates docs/reference/commands.md from the command table. Run `npm run build` first.

import { writeFileSync } from 'node:fs';
import { commandsPage } from '../dist/resp/commands-page.js';

writeFileSync(new URL('../docs/reference/commands.md', import.meta.url), commandsPage());
