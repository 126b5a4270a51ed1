/** Defines the flags and the help of `nuthatch explain`. */
import type { Command } from 'commander';
import { addPrefixFlags, addServerFlags, refuseFlagAsName } from '../caches/cache-flags.js';
import type { CacheFlags } from '../caches/cache-target.js';
import { ExitCode } from '../exit-codes.js';

interface ExplainFlags extends CacheFlags {
  readonly key?: string;
  readonly value?: boolean;
  readonly json?: boolean;
}

export function addExplain(program: Command): void {
  const command = program
    .command('explain')
    .summary('show the age, tags and dependencies of a cached value')
    .description(
      'Shows where a key is stored, how old its value is, and what invalidates it, on Nuthatch, Redis or Valkey. It changes nothing. ' +
        'Pass the prefix of the cache, and the key as your application writes it, with the prefixes of its parts.',
    )
    .argument('[key]', 'The key to explain');
  addPrefixFlags(command)
    .option('--key <key>', 'Another way to pass the key')
    .option('--value', 'Also print the value, as it is stored')
    .option('--json', 'Print the result as one JSON object')
    .option(
      '--no-followed',
      'Do not scan the keys of the servers. The scan finds the values of nuthatch/postgres, and a missing key under other prefixes',
    )
    .option('--timeout <duration>', 'How long to wait for a reply (default: 10s)');
  addServerFlags(command)
    .addHelpText('after', examples)
    .action(async (argument: string | undefined, flags: ExplainFlags) => {
      const { cacheTarget } = await import('../caches/cache-target.js');
      const { explain } = await import('./explain.js');
      refuseFlagAsName(command, [flags.prefix, flags.key]);
      const key = argument ?? flags.key ?? '';
      const problems: string[] = [];
      const target = cacheTarget(flags, process.env, problems);
      if (key === '' || (argument !== undefined && flags.key !== undefined))
        problems.push('Pass one key, as in `nuthatch explain --prefix shop: user:7`.');
      if (problems.length > 0) command.error(problems.join('\n'));
      process.exitCode = await explain({
        ...target,
        key,
        scans: flags.followed !== false,
        showsValue: flags.value === true,
        isJson: flags.json === true,
      });
    });
}

const examples = `
Examples:
  nuthatch explain --prefix shop: user:7
  nuthatch explain --prefix shop: user:7 --value -u redis://10.0.0.1:6379

Exit codes:
  ${ExitCode.OK}        The servers have replied, even if the key has no value.
  ${ExitCode.ERROR_REPLY}        A server denied the read, or rejected the password.
  ${ExitCode.USAGE}       The command line is invalid.
  ${ExitCode.UNAVAILABLE}       A server could not be reached, or did not reply in time.
`;
