/** The text of docs/reference/commands.md. `scripts/commands-page.mjs` writes the file. */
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
  hash: 'hashes',
  set: 'sets',
  'sorted-set': 'sorted sets',
  generic: 'keys',
  connection: 'connections',
  pubsub: 'publish and subscribe',
  transactions: 'transactions',
  server: 'server',
  cluster: 'cluster',
  scripting: 'scripts',
};

const introduction = `<!-- This page is generated from src/resp/command-table.ts and src/resp/commands-page.ts. To change it, edit those files, build, and run scripts/commands-page.mjs. -->

# Commands

A node supports the Redis commands listed below. Their arguments, replies and errors are the same as in
[Redis 7.0](https://redis.io/docs/latest/commands/). To see the arguments, complexity and description of a command, use
\`COMMAND DOCS\`, as in \`COMMAND DOCS GET\`. Every command that has subcommands also has a \`HELP\` subcommand.

**†** marks commands that can remove data or shorten its lifetime. In a cluster, the primary replies to these commands
only after all in-sync replicas have received the change.

| for | commands |
|---|---|
`;

const differences = `
## Differences from Redis

- A value is a string, a hash, a set or a sorted set. Commands that are not listed here, such as those for lists, streams,
  field expiry and persistence, fail with \`ERR unknown command\`. The error message gives the reason in parentheses.
- A hash, set or sorted set is limited to 64 MiB, to \`max-value\`, and to a quarter of \`max-memory\`. A write that would
  exceed the limit fails and changes nothing. The result of \`SUNION\` is limited to 64 MiB.
- \`ZRANGE\` has no \`BYLEX\` option. A negative count of \`HRANDFIELD\` or \`SRANDMEMBER\` is limited to -1,000,000.
- \`OBJECT ENCODING\` of a collection always returns \`hashtable\` or \`skiplist\`. Do not rely on the order of a hash or a
  set. A field moves to the end when the length of its value changes, and integers are not sorted.
- A cluster limits [the work of one command on collections](limits.md#collections).
- A node has no functions, so \`FCALL\` and \`FUNCTION LOAD\` fail too. For the sake of tools, \`FUNCTION LIST\`,
  \`FUNCTION STATS\` and \`FUNCTION FLUSH\` reply as they do on a Redis server that has none loaded.
- \`FAILOVER\`, \`CLUSTER FAILOVER\`, \`REPLICAOF\`, \`SLAVEOF\` and \`CONFIG REWRITE\` are rejected, because a cluster assigns
  replicas automatically, and a node never writes its configuration file.
- Users are defined only in the ACL file, so there is no \`ACL SETUSER\`. Their key patterns
  [cover more commands](../server/users.md#what-key-patterns-cover) than in Redis.
- \`CONFIG SET\` refuses [values that a node cannot honor](configuration.md#config-get-and-config-set).
- A standalone node replies to \`CLUSTER\` commands as if it were a one-node cluster that owns all slots, so cluster clients
  can use it. As a result, RedisInsight mistakes the node for a cluster unless you
  [force a standalone connection](../server/compatibility.md#tools).
- \`CLIENT LIST ID\` lists a client once, even if its id is repeated.
- If \`CONFIG SET\` or \`HELLO\` has an unknown argument, \`SLOWLOG\` and \`MONITOR\` redact that argument and all later ones,
  because they may contain a password.
- \`OBJECT ENCODING\` returns the encoding that a string would have after a \`SET\`, even if it was changed by
  \`APPEND\` or \`SETRANGE\`.
- \`SWAPDB\` also invalidates the keys that clients track.
- A cluster has only database 0. It rejects \`MOVE\`, \`SWAPDB\`, \`COPY ... DB\`, and \`SELECT\` with any other database.
  For the other differences in a cluster, see [Errors of a cluster](protocol.md#errors-of-a-cluster).

## Additional commands

For the \`LEASE\` commands, see [Load leases](protocol.md#load-leases). For \`HOTKEYS\`, see
[Hot keys](info.md#hot-keys). \`SET\` supports Valkey's \`IFEQ value\` option, \`HSCAN\` supports
\`NOVALUES\`, and \`ZRANK\` and \`ZREVRANK\` support \`WITHSCORE\`.
The following commands come from newer versions of Redis and Valkey, or exist only in Nuthatch:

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
