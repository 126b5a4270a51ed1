/** The flags with which `nuthatch invalidate`, `nuthatch explain` and `nuthatch postgres status` find the application's cache. */
import { type Command, InvalidArgumentError } from 'commander';
import { addAccessFlags, addAddressFlags } from '../call/call-command.js';

export function addPrefixFlags(command: Command): Command {
  return command
    .option(
      '--prefix <prefix>',
      'The prefix option of the cache. You must pass this or --no-prefix',
      onlyPrefix,
    )
    .option('--no-prefix', 'The cache has no prefix');
}

export function addServerFlags(command: Command): Command {
  addAddressFlags(command)
    .option(
      '-u, --url <url>',
      'URL of the cache as your application has it, which may be a Sentinel URL. Repeat the flag for each of several independent servers. A user or password in a URL overrides the flags (default: NUTHATCH_URL, unless you pass --host or --port)',
      (url, earlier: readonly string[] = []) => [...earlier, url],
    )
    .option('-n, --db <number>', 'Database number (default: 0)')
    .option(
      '--nat-map <pairs...>',
      'Translate the addresses that a cluster or a Sentinel announces. Write each pair as HOST:PORT=HOST:PORT',
    );
  return addAccessFlags(command);
}

/** If the variable in `--tag $TAG -u URL` is unset, Commander takes the next flag for the tag, and the command would succeed. */
export function refuseFlagAsName(command: Command, names: readonly (string | boolean | undefined)[]): void {
  const flag = names.find(
    (name) =>
      name !== undefined && command.options.some(({ short, long }) => name === short || name === long),
  );
  if (flag !== undefined)
    command.error(`The flag before ${flag} has no value. Check the variable that it comes from.`);
}

/** Commander would keep only the last prefix, and the other cache would keep its values. */
function onlyPrefix(prefix: string, earlier: string | false | undefined): string {
  if (earlier === undefined) return prefix;
  throw new InvalidArgumentError(
    'Pass --prefix or --no-prefix only once, and run the command for each cache.',
  );
}
