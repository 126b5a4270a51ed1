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
    .summary('show what a cached value or an SQL statement depends on')
    .description(
      'Shows where a key is stored, how old its value is, and what invalidates it, on Nuthatch, Redis or Valkey. It changes nothing. ' +
        'Pass the prefix of the cache, and the key as your application writes it, with the prefixes of its parts.\n\n' +
        'For a cached query, pass the statement or a piece of it instead, with or without its values. The command shows which processes ' +
        'serve it and what its results depend on, or why it is not cached. It needs no prefix.',
    )
    .argument('[key]', 'The key or the statement to explain');
  addPrefixFlags(command)
    .option('--key <key>', 'Another way to pass the key')
    .option('--value', 'Also print the value, as it is stored')
    .option('--json', 'Print the result as one JSON object')
    .option(
      '--no-followed',
      'Do not scan the keys of the servers. The scan finds the values and the statements of nuthatch/postgres, and a missing key under other prefixes',
    )
    .option('--timeout <duration>', 'How long to wait for a reply (default: 10s)');
  addServerFlags(command)
    .addHelpText('after', examples)
    .action(async (argument: string | undefined, flags: ExplainFlags) => {
      const { cacheTarget } = await import('../caches/cache-target.js');
      const { explain } = await import('./explain.js');
      const { looksLikeStatement } = await import('./explain-statement.js');
      refuseFlagAsName(command, [flags.prefix, flags.key]);
      const key = argument ?? flags.key ?? '';
      const problems: string[] = [];
      // A word with a colon is most likely a key whose prefix was forgotten.
      const isOnlyStatement =
        flags.prefix === undefined &&
        flags.followed !== false &&
        (looksLikeStatement(key) || /^[^:]+$/.test(key));
      const target = cacheTarget(
        isOnlyStatement ? { ...flags, prefix: false } : flags,
        process.env,
        problems,
      );
      if (key === '' || (argument !== undefined && flags.key !== undefined))
        problems.push(
          'Pass one key, as in `nuthatch explain --prefix shop: user:7`, or a statement in quotes.',
        );
      if (problems.length > 0) command.error(problems.join('\n'));
      process.exitCode = await explain({
        ...target,
        key,
        isOnlyStatement,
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
  nuthatch explain 'SELECT * FROM users WHERE id = 7'
  nuthatch explain 'from orders'

Exit codes:
  ${ExitCode.OK}        The servers have replied, even if the key has no value.
  ${ExitCode.ERROR_REPLY}        A server denied the read, or rejected the password.
  ${ExitCode.USAGE}       The command line is invalid.
  ${ExitCode.UNAVAILABLE}       A server could not be reached, or did not reply in time.
`;
