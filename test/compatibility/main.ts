/** `npm run tool -- compatibility` prints the table of docs/server/compatibility.md. */
import { parseArgs } from 'node:util';
import { optionsOf } from '../harness/command-line.js';
import { buildRelease, missingRelease } from '../harness/releases.js';
import { failures, markdownTable, missingSoftware, runPackages } from './table.js';

const HELP = `Usage: npm run tool -- compatibility [--release COMMIT]

Runs packages that were written for Redis against redis-server, a standalone node and a cluster. It prints a Markdown
table to standard output, and the reason for each failure to standard error.

  --release COMMIT   Builds that commit of Nuthatch, and runs it instead of this checkout.
`;

const { release: commit } = optionsOf(HELP, () => {
  const { values } = parseArgs({ options: { release: { type: 'string' }, help: { type: 'boolean' } } });
  return values.help ? 'help' : values;
});

const missing = missingSoftware() || (commit !== undefined && missingRelease(commit));
if (missing) {
  console.error(missing);
  process.exit(1);
}

const release = commit === undefined ? undefined : await buildRelease(commit);
const rows = await runPackages(release?.program);
console.log(markdownTable(rows));
console.error(['', ...failures(rows)].join('\n'));
