/** Defines the flags and the help of `nuthatch postgres status`. */
import type { Command } from 'commander';
import { addServerFlags, refuseFlagAsName } from '../caches/cache-flags.js';
import type { CacheFlags } from '../caches/cache-target.js';
import { ExitCode } from '../exit-codes.js';

export function addStatus(postgres: Command): void {
  const command = postgres
    .command('status')
    .summary('show what cached queries save, and what is not cached')
    .description(
      'Shows which process reads the log, how many statements the cache saves, which statements reach PostgreSQL and why, and the ' +
        'problems. It reads the summaries that the processes leave in the cache, on Nuthatch, Redis or Valkey, so it needs the URL of ' +
        'the cache, and not that of the database. It scans the keys once, and changes nothing.',
    )
    .option('--prefix <prefix>', 'Show only the cache with this prefix (default: all)')
    .option('--json', 'Print the result as one JSON object')
    .option('--timeout <duration>', 'How long to wait for a reply (default: 10s)');
  addServerFlags(command)
    .addHelpText('after', examples)
    .action(async (flags: CacheFlags & { readonly json?: boolean }) => {
      const { cacheTarget } = await import('../caches/cache-target.js');
      const { runStatus } = await import('./status-run.js');
      refuseFlagAsName(command, [flags.prefix]);
      const problems: string[] = [];
      if (flags.prefix === '') problems.push('--prefix is empty. Leave it out to see all caches.');
      const target = cacheTarget({ ...flags, prefix: flags.prefix || false }, process.env, problems);
      if (problems.length > 0) command.error(problems.join('\n'));
      process.exitCode = await runStatus(target, flags.json === true);
    });
}

const examples = `
Examples:
  NUTHATCH_URL=redis://127.0.0.1:7000 nuthatch postgres status
  nuthatch postgres status -u redis://10.0.0.1:6379 --prefix shop: --json

Exit codes:
  ${ExitCode.OK}        The cache follows PostgreSQL, and there is no problem.
  ${ExitCode.ERROR_REPLY}        There is a problem, no process was found, or a server denied a read.
  ${ExitCode.USAGE}       The command line is invalid.
  ${ExitCode.UNAVAILABLE}       A server could not be reached, or did not reply in time.
`;
