import type { CommandEntry, CommandGroup, CommandSpec } from './command-spec.js';
import { bitmapCommands } from './commands/bitmaps.js';
import { clusterCommands } from './commands/cluster.js';
import { connectionCommands } from './commands/connection.js';
import { diagnosticCommands } from './commands/diagnostics.js';
import { hashCommands } from './commands/hashes.js';
import { keyCommands } from './commands/keys.js';
import { leaseCommands } from './commands/leases.js';
import { pubsubCommands } from './commands/pubsub.js';
import { scriptingCommands } from './commands/scripting.js';
import { serverCommands } from './commands/server.js';
import { sortedSetCommands } from './commands/sorted-sets.js';
import { stringCommands } from './commands/strings.js';
import { transactionCommands } from './commands/transactions.js';
import { setCommands } from './commands/unsorted-sets.js';

const tables = {
  string: stringCommands,
  bitmap: bitmapCommands,
  hash: hashCommands,
  set: setCommands,
  'sorted-set': sortedSetCommands,
  generic: keyCommands,
  lease: leaseCommands,
  connection: connectionCommands,
  pubsub: pubsubCommands,
  transactions: transactionCommands,
  server: [...serverCommands, ...diagnosticCommands],
  cluster: clusterCommands,
  scripting: scriptingCommands,
} as const satisfies Readonly<Record<CommandGroup, readonly CommandEntry[]>>;

type Entry = (typeof tables)[CommandGroup][number];

/** `'get' | 'client' | ...` */
export type CommandName = Entry['name'];

/** All commands. A record of handlers keyed by `CommandName` cannot miss one. */
export const commandTable = Object.entries<readonly CommandEntry[]>(tables).flatMap(([group, entries]) =>
  entries.map((entry) => specOf(entry, group as CommandGroup)),
) as readonly (CommandSpec & { readonly name: CommandName })[];

/** All commands, each followed by its subcommands. */
export const allCommandSpecs: readonly CommandSpec[] = commandTable.flatMap((spec) => [
  spec,
  ...(spec.subcommands ?? []),
]);

function specOf({ subcommands, ...entry }: CommandEntry, group: CommandGroup): CommandSpec {
  const spec = { complexity: 'O(1)', syntax: '', ...entry, group };
  return subcommands ? { ...spec, subcommands: subcommands.map((one) => specOf(one, group)) } : spec;
}

type Container = Extract<Entry, { subcommands: readonly CommandEntry[] }>;

/** Commands with subcommands: `'client' | 'config' | ...` */
export type ContainerName = Container['name'];

/** `SubcommandName<'config'>` is `'config|get' | 'config|set' | ...` */
export type SubcommandName<Parent extends ContainerName> = Extract<
  Container,
  { name: Parent }
>['subcommands'][number]['name'];
