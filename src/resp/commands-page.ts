/** The text of docs/commands.md. `scripts/commands-page.mjs` writes the file. */
import type { CommandGroup, CommandSpec } from './command-spec.js';
import { commandTable } from './command-table.js';

export function commandsPage(): string {
  const all = (commandTable as readonly CommandSpec[]).flatMap(withSubcommands);
  const rows = Object.entries(groupTitles).map(([group, title]) => {
    const names = all.filter((spec) => spec.group === group && isInRedis7(spec)).map(nameOf);
    return `| ${title} | ${names.join(', ')} |`;
  });
  const others = all.filter((spec) => !isInRedis7(spec) && !hasOtherPage(spec)).map(lineOf);
  return `${introduction}${rows.join('\n')}\n${differences}${others.join('\n')}\n`;
}

const groupTitles: Readonly<Record<Exclude<CommandGroup, 'lease'>, string>> = {
  string: 'strings and numbers',
  bitmap: 'bits',
  generic: 'keys',
  connection: 'connections',
  pubsub: 'publish and subscribe',
  transactions: 'transactions',
  server: 'server',
  cluster: 'cluster',
  scripting: 'functions (there are none)',
};

const introduction = `<!-- Written by scripts/commands-page.mjs from src/resp/command-table.ts. Change that, then run the script. -->

# Commands

A node executes these commands of Redis, with the arguments, replies and errors of
[Redis 7.0](https://redis.io/docs/latest/commands/). \`COMMAND DOCS GET\` returns the arguments, the complexity and a
description of \`GET\`. Commands with subcommands also have \`HELP\`.

**†** marks commands that remove or shorten something: in a cluster, they are answered when all in-sync replicas have
the change.

| for | commands |
|---|---|
`;

const differences = `
## Differences from Redis

- Values are strings. Commands for other types, scripts, access lists and persistence fail with \`ERR unknown command\`
  and the reason in parentheses.
- \`FAILOVER\`, \`CLUSTER FAILOVER\`, \`REPLICAOF\`, \`SLAVEOF\` and \`CONFIG REWRITE\` are refused: a cluster assigns
  replicas by itself, and a node never writes its configuration file.
- \`CONFIG SET\` refuses [values that a node cannot honor](configuration.md#config-get-and-config-set).
- A single node answers the \`CLUSTER\` commands as a cluster of one node with all slots, so that cluster clients can
  use it. RedisInsight [needs a setting](migrating.md#redisinsight) for this reason.
- \`CONFIG SET maxclients\` lowers a number that does not fit into the limit on open files, and logs a warning.
- \`CLIENT LIST ID\` lists a client once, even if its id is repeated.
- \`SLOWLOG\` and \`MONITOR\` hide all arguments of \`CONFIG SET\` and \`HELLO\` from the first unknown one on, since they may
  contain a password.
- \`OBJECT ENCODING\` returns the encoding that the value would have after a \`SET\`, even if it was changed by
  \`APPEND\` or \`SETRANGE\`.
- \`SWAPDB\` also invalidates the keys that clients track.
- A cluster has only database 0: \`SELECT\` of another one, \`MOVE\`, \`SWAPDB\` and \`COPY ... DB\` are refused.
  [Errors of a cluster](protocol.md#errors-of-a-cluster) lists its other differences.

## Additional commands

Other pages describe the commands \`LEASE\` ([load leases](protocol.md#load-leases)) and \`HOTKEYS\`
([hot keys](hot-keys.md#tools-for-redis-and-valkey)). \`SET\` has the condition \`IFEQ value\` of Valkey. These are from
newer versions of Redis and Valkey, or exist only in Nuthatch:

`;

function withSubcommands(spec: CommandSpec): CommandSpec[] {
  if (spec.subcommands === undefined) return [spec];
  const isCommand = spec.arity === -1;
  const others = spec.subcommands.filter(({ name }) => !name.endsWith('|help'));
  return [...(isCommand ? [spec] : []), ...others];
}

function hasOtherPage({ name }: CommandSpec): boolean {
  return /^(lease\.|hotkeys\b)/.test(name);
}

/** Commands of Nuthatch have its version in `since`, which begins with 0. */
function isInRedis7({ since }: CommandSpec): boolean {
  const [major = 0, minor = 0] = since.split('.').map(Number);
  return major > 0 && (major < 7 || (major === 7 && minor === 0));
}

function nameOf(spec: CommandSpec): string {
  return `\`${spec.name.toUpperCase().replace('|', ' ')}\`${marker(spec)}`;
}

function lineOf(spec: CommandSpec): string {
  const name = spec.name.toUpperCase().replace('|', ' ');
  const usage = spec.syntax === '' ? name : `${name} ${spec.syntax}`;
  const summary = spec.summary[0].toLowerCase() + spec.summary.slice(1);
  return `- \`${usage}\`${marker(spec)}: ${summary}`;
}

function marker({ change }: CommandSpec): string {
  return change === 'takes away' ? '†' : '';
}
