/** Builds the error message for an unknown or missing command, and suggests the command that was probably meant. */
import type { Command } from 'commander';
import { shownValue } from '../../admin/text/safe-text.js';
import { nearestName } from '../../base/index.js';
import { commandTable } from '../../resp/index.js';

const COLUMNS = 80;

const ADD_NODE_HINT = 'To add a node, start it with --join. Then run `nuthatch cluster add-shard`.';
const REMOVE_NODE_HINT = 'To remove a node, stop it. Then run `nuthatch cluster forget HOST:PORT`.';
const DASHBOARD_HINT = 'Use `nuthatch dashboard` to watch a node or its cluster in a browser.';
const INVALIDATE_HINT = 'Use `nuthatch invalidate` to remove keys, tags or all values from a cache.';
const POSTGRES_HINT = 'Use `nuthatch postgres setup URL` to prepare a PostgreSQL database.';
const RESIZE_HINT = 'Use `nuthatch cluster add-shard` or `nuthatch cluster remove-shard`.';

/** Commands that do not exist but that users are likely to try, each with advice on what to run instead. */
const hints: Readonly<Record<string, string>> = {
  status:
    'Use `nuthatch cluster status` to see the state of a cluster,\n' +
    '`nuthatch call INFO` to see the state of one node, or\n' +
    '`nuthatch start --status` to start a node that shows its traffic.',
  stop: 'To stop a node, run `nuthatch call SHUTDOWN` or press Ctrl-C in its terminal.',
  restart: 'Stop the node with `nuthatch call SHUTDOWN`, then run `nuthatch start`.',
  version: 'Use `nuthatch --version` to print the version.',
  run: 'Use `nuthatch start` to start a node.',
  serve: 'Use `nuthatch start` to start a node.',
  server: 'Use `nuthatch start` to start a node.',
  clear: INVALIDATE_HINT,
  delete: INVALIDATE_HINT,
  flush: INVALIDATE_HINT,
  purge: INVALIDATE_HINT,
  pg: POSTGRES_HINT,
  postgresql: POSTGRES_HINT,
  setup: POSTGRES_HINT,
  ui: DASHBOARD_HINT,
  web: DASHBOARD_HINT,
  'cluster dashboard': DASHBOARD_HINT,
  'cluster create': 'Use `nuthatch cluster init` to create a cluster.',
  'cluster start':
    'Use `nuthatch up` to start a cluster on this machine, or\n' +
    '`nuthatch cluster init` to create one from nodes that are already running.',
  'cluster info': 'Use `nuthatch cluster status` to see the state of a cluster.',
  'cluster nodes': 'Use `nuthatch cluster status` to see the nodes of a cluster.',
  'cluster add-node': ADD_NODE_HINT,
  'cluster meet': ADD_NODE_HINT,
  'cluster del-node': REMOVE_NODE_HINT,
  'cluster remove-node': REMOVE_NODE_HINT,
  'cluster rebalance': RESIZE_HINT,
  'cluster reshard': RESIZE_HINT,
  'cluster resize': RESIZE_HINT,
  'cluster check': 'Use `nuthatch cluster doctor` to check a cluster for problems.',
};

/**
 * Returns the error message for the command line `words`. Returns undefined if the line begins with a flag that belongs
 * to no subcommand, such as `--version`, which is left to Commander.
 */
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
    return `error: unknown command 'cluster ${shownValue(second)}'\n${hint ?? 'Run `nuthatch help cluster` to list the cluster commands.'}`;
  }
  if (first === 'postgres')
    return `error: unknown command 'postgres ${shownValue(second)}'\n${POSTGRES_HINT}`;
  const hint = Object.hasOwn(hints, first)
    ? hints[first]
    : (sameName(first, cluster) ??
      redisCommand(first, words.length > 1) ??
      nearest(first, program) ??
      nearest(first, cluster, 'cluster '));
  return `error: unknown command '${shownValue(first)}'\n${hint ?? 'Run `nuthatch help` to list the commands.'}`;
}

/** Appends the options to the command. They are abbreviated with "..." if they may contain a secret or are too long. */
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

/** Suggests `nuthatch call` for a Redis command. The arguments are not shown, because they may contain a secret. */
function redisCommand(word: string, hasArguments: boolean): string | undefined {
  if (!commandTable.some(({ name }) => name === word.toLowerCase())) return undefined;
  return `To send a Redis command to a node, run: nuthatch call ${word}${hasArguments ? ' ...' : ''}`;
}

/** Suggests a command whose name begins with `word`, or differs from it by a few typos. */
function nearest(word: string, parent: Command | undefined, prefix = ''): string | undefined {
  const names = parent?.commands.map((command) => command.name()) ?? [];
  const longer = word.length > 1 ? names.find((name) => name.startsWith(word.toLowerCase())) : undefined;
  const name = longer ?? nearestName(word, names);
  return name && `Did you mean \`nuthatch ${prefix}${name}\`?`;
}
