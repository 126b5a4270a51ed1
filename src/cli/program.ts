/**
 * The command line and its commands.
 *
 * Code is loaded only where it is needed: `nuthatch call` must not wait for that of a node.
 */
import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import { addCall } from './call/call-command.js';
import { addCluster } from './cluster/cluster-command.js';
import { readFlagSpellings } from './flag-spellings.js';
import { addHotKeys } from './hotkeys/hotkeys-command.js';
import { addUp } from './up/up-command.js';
import { usageError } from './usage-error.js';

/** Commands that need no code of a node. */
const askingCommands = ['call', 'cluster', 'hotkeys'];

/** Rejects with a CommanderError if the command line is wrong, after the message was printed. */
export async function runProgram(given: readonly string[]): Promise<void> {
  const args = given.length === 0 ? ['--help'] : withHelpFlag(given);
  const program = askingCommands.includes(args[0])
    ? createWith(addCall, addCluster, addHotKeys)
    : await createProgram();
  await refuseWrongCommand(program, args);
  await program.parseAsync(readFlagSpellings(program, args), { from: 'user' });
}

/** `help start` becomes `start --help`, and `cluster help init` becomes `cluster init --help`. */
function withHelpFlag(args: readonly string[]): readonly string[] {
  const isHelp = args[0] === 'help' || (args[0] === 'cluster' && args[1] === 'help');
  return isHelp ? [...args.filter((word) => word !== 'help' && !word.startsWith('-')), '--help'] : args;
}

/** Commander would print the help, or suggest `start` for `status`. */
async function refuseWrongCommand(program: Command, words: readonly string[]): Promise<void> {
  const [first, second = '-'] = words;
  const command = program.commands.find((one) => one.name() === first);
  const isKnown = first !== 'cluster' || command?.commands.some((one) => one.name() === second);
  if (command !== undefined && (isKnown || second.startsWith('-'))) return;
  const { wrongCommand } = await import('./wrong-command.js');
  const message = wrongCommand(words, program);
  if (message !== undefined) program.error(message);
}

/** The program with all its commands. */
export async function createProgram(): Promise<Command> {
  const { addStart } = await import('./start/start-command.js');
  return createWith(
    (program) => addStart(program, version),
    (program) => addUp(program, version),
    addCall,
    addCluster,
    addHotKeys,
  );
}

export const version: string = (
  JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as { version: string }
).version;

/** The help of all commands, for the test that compares it with the last version. */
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

function createWith(...commands: readonly ((program: Command) => void)[]): Command {
  const program = new Command('nuthatch')
    .description('A distributed cache that speaks the Redis protocol, so all Redis clients work with it.')
    .version(version, '-v, --version', 'Print the version')
    .helpOption('-h, --help', 'Print this help')
    .helpCommand('help [command]', 'print the help of a command')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({ outputError: (text, write) => write(usageError(text)) })
    .addHelpText('after', programExamples);
  for (const add of commands) add(program);
  return program;
}

const programExamples = `
Examples:
  nuthatch start                    a node on 127.0.0.1:6379, half of the memory
  nuthatch start --help             all options of a node
  nuthatch call SET greeting hello  a command to that node
  nuthatch up                       a cluster on all cores of this machine
  nuthatch cluster --help           a cluster on several machines
  nuthatch hotkeys                  the keys that cause most of the load
`;
