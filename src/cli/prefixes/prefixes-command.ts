/** The flags and the help of `nuthatch prefixes`. */
import type { Command } from 'commander';
import { addNodeFlags } from '../call/call-command.js';
import type { TextFlags } from '../settings/flag-reader.js';

export function addPrefixes(program: Command): void {
  const command = program
    .command('prefixes')
    .summary('show memory and traffic by key prefix')
    .description(
      'Shows the estimated memory, hits, misses and evictions of the largest key prefixes. If the node is part of a cluster, ' +
        'the list covers the whole cluster. The rates are averages over about a minute.',
    );
  addNodeFlags(command)
    .option('--count <number>', 'Number of prefixes to show (default: 20)')
    .option('--json', 'Print the list as one JSON object')
    .addHelpText('after', examples)
    .action(async (flags: TextFlags) => {
      const { runPrefixes } = await import('./run-prefixes.js');
      process.exitCode = await runPrefixes(flags);
    });
}

const examples = `
Examples:
  nuthatch prefixes
  nuthatch prefixes --count 5 --port 7000
`;
