/** Defines `nuthatch postgres` and its subcommands, with their flags and their help. */
import type { Command } from 'commander';
import { ExitCode } from '../exit-codes.js';
import type { SetupFlags } from './run-setup.js';
import { addStatus } from './status-command.js';

const URL_HELP =
  'URL or other connection string of psql, preferably for an administrator (default: $DATABASE_URL, or the PG* variables)';
const NAME_HELP = 'Name of the publication, which is the name option of followPostgres (default: nuthatch)';
const ROLE_HELP = 'Role with which followPostgres connects (default: cache_reader)';

export function addPostgres(program: Command): void {
  const postgres = program
    .command('postgres')
    .helpCommand(false)
    .summary('prepare a PostgreSQL database for caching')
    .description('Prepares a PostgreSQL database for nuthatch/postgres.')
    .addHelpText('after', '\nRun `nuthatch postgres setup --help` for its options and examples.\n');
  postgres
    .command('setup')
    .summary('print the SQL that a database still needs')
    .description(
      'Checks a database, and prints the SQL that followPostgres still needs: the settings, a publication of all tables that ' +
        'can be published, and a role. Comments name the other tables, with the reasons. The command changes nothing by itself. ' +
        'Run it again after each migration. It requires the package pg.\n\n' +
        'Statements that the user in the URL may not run are commented out. If the output is not a terminal, ' +
        'the comments that need your attention also go to standard error.',
    )
    .argument('[url]', URL_HELP)
    .option('--name <name>', NAME_HELP)
    .option('--role <name>', ROLE_HELP)
    .option(
      '--exclude <names...>',
      'Keep these tables or schemas out of the publication. A * stands for any characters. The SQL stores the names for later runs',
    )
    .option('--include <names...>', 'Remove these names from the stored ones of --exclude')
    .option('--check', `Exit with code ${ExitCode.ERROR_REPLY} if anything is missing`)
    .addHelpText('after', examples)
    .action(async (url: string | undefined, flags: SetupFlags) => {
      const { runSetup } = await import('./run-setup.js');
      process.exitCode = await runSetup(url, flags);
    });
  postgres
    .command('remove')
    .summary('print the SQL that undoes the set-up')
    .description(
      'Prints the SQL that drops the publication and the role. The command changes nothing by itself. Run it once no process ' +
        'follows the database any more. Statements that something else may depend on are commented out, with the reasons.',
    )
    .argument('[url]', URL_HELP)
    .option('--name <name>', NAME_HELP)
    .option('--role <name>', ROLE_HELP)
    .addHelpText('after', '\nExample:\n  nuthatch postgres remove | psql "$DATABASE_URL"\n')
    .action(async (url: string | undefined, flags: SetupFlags) => {
      const { runRemove } = await import('./run-setup.js');
      process.exitCode = await runRemove(url, flags);
    });
  addStatus(postgres);
}

const examples = `
Examples:
  nuthatch postgres setup postgres://admin@127.0.0.1:5432/shop
  nuthatch postgres setup 'host=db dbname=shop user=admin sslmode=verify-full'
  nuthatch postgres setup --exclude api_keys pgboss 'audit_*'
  nuthatch postgres setup | psql "$DATABASE_URL"
  nuthatch postgres setup --check

Exit codes:
  ${ExitCode.OK}        The SQL was printed. With --check, nothing is missing.
  ${ExitCode.ERROR_REPLY}        The server is a standby or too old, or --check found something.
  ${ExitCode.USAGE}       The command line is invalid.
  ${ExitCode.UNAVAILABLE}       The database could not be reached or read.
`;
