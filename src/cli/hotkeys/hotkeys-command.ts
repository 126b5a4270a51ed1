/** The flags and the help of `nuthatch hotkeys`. */
import type { Command } from 'commander';
import { addNodeFlags } from '../call/call-command.js';
import type { TextFlags } from '../settings/flag-reader.js';

export function addHotKeys(program: Command): void {
  const command = program
    .command('hotkeys')
    .summary('show the keys that get the most traffic')
    .description(
      'Shows the keys with the most operations per second. If the node is part of a cluster, the list covers the whole cluster. ' +
        'On a terminal, the list is refreshed every second until you press Ctrl-C.',
    );
  addNodeFlags(command)
    .option('--bytes', 'Sort by bytes per second instead of operations per second')
    .option('--count <number>', 'Number of keys to show (default: 20)')
    .option('--once', 'Print the list once and exit (the default if the output is not a terminal)')
    .option('--json', 'Print the list as one JSON object and exit')
    .addHelpText('after', examples)
    .action(async (flags: TextFlags) => {
      const { runHotKeys } = await import('./run-hot-keys.js');
      process.exitCode = await runHotKeys(flags);
    });
}

const examples = `
Examples:
  nuthatch hotkeys
  nuthatch hotkeys --bytes --count 5 --port 7000
`;
