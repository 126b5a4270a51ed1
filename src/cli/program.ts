/**
 * Builds the `nuthatch` command with its subcommands, and runs it.
 *
 * Modules are imported only when they are needed, so that `nuthatch call` does not wait for the server code to load.
 */
import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import { addCall } from './call/call-command.js';
import { addCluster } from './cluster/cluster-command.js';
import { addDashboard } from './dashboard/dashboard-command.js';
import { addExplain } from './explain/explain-command.js';
import { addHotKeys } from './hotkeys/hotkeys-command.js';
import { addInvalidate } from './invalidate/invalidate-command.js';
import { addPostgres } from './postgres/postgres-command.js';
import { addPrefixes } from './prefixes/prefixes-command.js';
import { addUp } from './up/up-command.js';
import { readFlagSpellings } from './usage/flag-spellings.js';
import { usageError } from './usage/usage-error.js';

/** The commands that only connect to running servers, and therefore do not need the server code. */
const askingCommands = {
  call: addCall,
  invalidate: addInvalidate,
  explain: addExplain,
  cluster: addCluster,
  hotkeys: addHotKeys,
  prefixes: addPrefixes,
  dashboard: addDashboard,
  postgres: addPostgres,
};
/** The commands that have subcommands. */
const groups = ['cluster', 'postgres'];

/** Runs a command line. If it is invalid, this prints an error message and rejects with a CommanderError. */
export async function runProgram(given: readonly string[]): Promise<void> {
  const args = given.length === 0 ? ['--help'] : withHelpFlag(given);
  const program = Object.hasOwn(askingCommands, args[0]) ? createWith() : await createProgram();
  await refuseWrongCommand(program, args);
  await program.parseAsync(readFlagSpellings(program, args), { from: 'user' });
}

/** `help start` becomes `start --help`, and `cluster help init` becomes `cluster init --help`. */
function withHelpFlag(args: readonly string[]): readonly string[] {
  const isHelp = args[0] === 'help' || (groups.includes(args[0]) && args[1] === 'help');
  return isHelp ? [...args.filter((word) => word !== 'help' && !word.startsWith('-')), '--help'] : args;
}

/** Reports an unknown command itself, because Commander would print the help, or suggest `start` for `status`. */
async function refuseWrongCommand(program: Command, words: readonly string[]): Promise<void> {
  const [first, second = '-'] = words;
  const command = program.commands.find((one) => one.name() === first);
  const isKnown = !groups.includes(first) || command?.commands.some((one) => one.name() === second);
  if (command !== undefined && (isKnown || second.startsWith('-'))) return;
  const { wrongCommand } = await import('./usage/wrong-command.js');
  const message = wrongCommand(words, program);
  if (message !== undefined) program.error(message);
}

/** Creates the program with all of its commands. */
export async function createProgram(): Promise<Command> {
  const { addStart } = await import('./start/start-command.js');
  return createWith(
    (program) => addStart(program, version),
    (program) => addUp(program, version),
  );
}

export const version: string = (
  JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as { version: string }
).version;

/** Returns the help of all commands. A test compares it with test/golden/help.txt. */
export async function allHelp(columns: number): Promise<string> {
  let text = '';
  for (const command of withSubcommands(await createProgram())) {
    command.configureOutput({
      getOutHelpWidth: () => columns,
      writeOut(part) {
        text += part;
      },
    });
    command.outputHelp();
  }
  return text;
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)];
}

/** Creates a program with the given commands, followed by `askingCommands`. */
function createWith(...commands: readonly ((program: Command) => void)[]): Command {
  const program = new Command('nuthatch')
    .description(
      'Nuthatch is a distributed cache. It speaks the Redis protocol, so it works with Redis clients.',
    )
    .version(version, '-v, --version', 'Print the version')
    .helpOption('-h, --help', 'Print this help')
    .helpCommand('help [command]', 'print the help of a command')
    // By default, Commander stops wrapping descriptions when the longest flag leaves them fewer than 40 columns.
    .configureHelp({ minWidthToWrap: 30 })
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({ outputError: (text, write) => write(usageError(text)) })
    .addHelpText('after', programExamples);
  for (const add of [...commands, ...Object.values(askingCommands)]) add(program);
  return program;
}

const programExamples = `
Examples:
  nuthatch start                    Start a node on 127.0.0.1:6379
  nuthatch start --help             List all options of a node
  nuthatch call SET greeting hello  Send a command to that node
  nuthatch invalidate --help        Learn to remove keys or tags from a cache
  nuthatch explain --help           Learn to find out why a value is old
  nuthatch up                       Start a cluster on this machine
  nuthatch cluster --help           Learn to set up a cluster on several hosts
  nuthatch hotkeys                  Show the keys that get the most traffic
  nuthatch prefixes                 Show which key prefixes fill the cache
  nuthatch dashboard                Watch a node or its cluster in a browser
  nuthatch postgres setup URL       Print the SQL that prepares a database
`;
