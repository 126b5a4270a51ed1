/** Defines the flags and the help of `nuthatch invalidate`. */
import type { Command } from 'commander';
import { addPrefixFlags, addServerFlags, refuseFlagAsName } from '../caches/cache-flags.js';
import { ExitCode } from '../exit-codes.js';
import type { InvalidateFlags } from './invalidate-options.js';

export function addInvalidate(program: Command): void {
  const command = program
    .command('invalidate')
    .summary('remove keys, tags, tables or all values from a cache')
    .description(
      'Invalidates values as the client library does, on Nuthatch, Redis or Valkey, and waits until the servers have acknowledged it. ' +
        'Pass the prefix of the cache, and the keys and tags as your application writes them.',
    );
  addPrefixFlags(command)
    .option('--key <keys...>', 'Delete these keys')
    .option('--tag <tags...>', 'Delete the values that have one of these tags')
    .option('--starting-with <strings...>', 'Delete the keys that start with one of these strings')
    .option(
      '--table <tables...>',
      'Delete the values of nuthatch/postgres that depend on these tables. This also deletes all values with maxAge, and the results of all cached queries',
    )
    .option('--all', 'Delete all keys of the cache. It needs --prefix')
    .option('--expire', 'Mark the values of --key and --tag as stale instead of deleting them')
    .option(
      '--no-followed',
      'Skip the values of nuthatch/postgres. To find them, --key and --starting-with scan all keys of the servers. They also delete all values with maxAge',
    )
    .option('--timeout <duration>', 'How long to wait for an acknowledgement (default: 10s)');
  addServerFlags(command)
    .allowExcessArguments()
    .addHelpText('after', examples)
    .action(async (flags: InvalidateFlags) => {
      const { invalidateOptions } = await import('./invalidate-options.js');
      const { invalidate } = await import('./invalidate.js');
      if (command.args.length > 0)
        command.error('Each name must follow --key, --tag, --starting-with or --table, as in --key user:7.');
      refuseFlagAsName(command, [flags.prefix, flags.key, flags.tag, flags.startingWith, flags.table].flat());
      const options = invalidateOptions(flags, process.env);
      if ('problems' in options) command.error(options.problems.join('\n'));
      else process.exitCode = await invalidate(options);
    });
}

const examples = `
Examples:
  nuthatch invalidate --prefix shop: --key user:7 user:8
  nuthatch invalidate --prefix shop: --tag prices -u redis://10.0.0.1:6379
  nuthatch invalidate --prefix shop: --starting-with user:
  nuthatch invalidate --prefix shop: --table users billing.invoices
  nuthatch invalidate --prefix shop: --all

Exit codes:
  ${ExitCode.OK}        The servers have acknowledged everything.
  ${ExitCode.ERROR_REPLY}        A server denied the request or the password, or a table is unknown.
  ${ExitCode.USAGE}       The command line is invalid.
  ${ExitCode.UNAVAILABLE}       A server could not be reached, or did not acknowledge in time.
`;
