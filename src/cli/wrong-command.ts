/** The message for an unknown or missing command, with the command that was probably meant. */
import type { Command } from 'commander';
import { nearestName } from '../base/index.js';
import { commandTable } from '../resp/index.js';
import { shownValue } from './terminal/safe-text.js';

const COLUMNS = 80;

/** Words that users try, and what they can do instead. */
const hints: Readonly<Record<string, string>> = {
  status:
    '`nuthatch cluster status` shows the state of a cluster, `nuthatch call INFO`\n' +
    'that of a node, and `nuthatch start --status` its traffic.',
  stop: '`nuthatch call SHUTDOWN` stops a node, as Ctrl-C does in its terminal.',
  restart: 'Stop the node with `nuthatch call SHUTDOWN`, then run `nuthatch start`.',
  version: '`nuthatch --version` prints the version.',
  run: '`nuthatch start` starts a node.',
  serve: '`nuthatch start` starts a node.',
  server: '`nuthatch start` starts a node.',
  'cluster create': '`nuthatch cluster init` creates a cluster.',
  'cluster start':
    '`nuthatch up` starts a cluster on this machine.\n`nuthatch cluster init` creates one from nodes that run.',
  'cluster info': '`nuthatch cluster status` shows the state of a cluster.',
  'cluster nodes': '`nuthatch cluster status` shows the nodes of a cluster.',
  'cluster check': '`nuthatch cluster doctor` looks for problems.',
};

/** `words` is the command line. Undefined if it begins with an option of the program itself. */
export function wrongCommand(words: readonly string[], program: Command): string | undefined {
  const [first = '', second = ''] = words;
  const cluster = program.commands.find((command) => command.name() === 'cluster');
  if (first.startsWith('-')) {
    const [flag] = first.split('=');
    const owner = program.commands.find(({ options }) =>
      options.some(({ short, long }) => flag === short || flag === long),
    );
    if (owner === undefined) return undefined;
    return `error: a command is missing\nDid you mean \`${shortened(`nuthatch ${owner.name()}`, words)}\`?`;
  }
  if (first === 'cluster') {
    const hint = hints[`cluster ${second}`] ?? nearest(second, cluster, 'cluster ');
    return `error: unknown command 'cluster ${shownValue(second)}'\n${hint ?? '`nuthatch help cluster` lists the commands of a cluster.'}`;
  }
  const hint = Object.hasOwn(hints, first)
    ? hints[first]
    : (sameName(first, cluster) ??
      redisCommand(first, words.length > 1) ??
      nearest(first, program) ??
      nearest(first, cluster, 'cluster '));
  return `error: unknown command '${shownValue(first)}'\n${hint ?? '`nuthatch help` lists the commands.'}`;
}

/** The command with its options, or with ... for those that may be secret or do not fit into a line. */
function shortened(command: string, words: readonly string[]): string {
  const text = [command, ...words].join(' ');
  const mayBeSecret =
    words.length > 2 || /pass|secret|url| -[au]|auth/i.test(text) || shownValue(text) !== text;
  return mayBeSecret || text.length > COLUMNS - 'Did you mean ``?'.length
    ? `${command} ${words[0].split('=')[0]} ...`
    : text;
}

function sameName(word: string, cluster: Command | undefined): string | undefined {
  const isCommand = cluster?.commands.some((command) => command.name() === word);
  return isCommand ? `Did you mean \`nuthatch cluster ${word}\`?` : undefined;
}

/** The arguments are not shown, since they may contain a secret. */
function redisCommand(word: string, hasArguments: boolean): string | undefined {
  if (!commandTable.some(({ name }) => name === word.toLowerCase())) return undefined;
  return `Send it to a node: nuthatch call ${word}${hasArguments ? ' ...' : ''}`;
}

/** A command that begins with the word, or differs from it by a few typos. */
function nearest(word: string, parent: Command | undefined, prefix = ''): string | undefined {
  const names = parent?.commands.map((command) => command.name()) ?? [];
  const longer = word.length > 1 ? names.find((name) => name.startsWith(word.toLowerCase())) : undefined;
  const name = longer ?? nearestName(word, names);
  return name && `Did you mean \`nuthatch ${prefix}${name}\`?`;
}
