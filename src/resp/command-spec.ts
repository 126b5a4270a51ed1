/**
 * The static description of a command. Arity checks, key extraction, COMMAND replies, access categories and
 * docs/reference/commands.md are derived from it. Arity, flags, keys and tips are those of Redis 7.0.
 */
export interface CommandSpec {
  /** Lower case; of a subcommand `client|kill`. */
  readonly name: string;
  /** Number of words including the name; negative: at least this many. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** For commands that write. Default 'replaces'. */
  readonly change?: ChangeKind;
  /** Options with which the change is 'takes away'. */
  readonly takesAwayWith?: readonly string[];
  readonly keys?: readonly KeyRange[];
  /** Categories that do not follow from the flags. */
  readonly categories?: readonly CommandCategory[];
  /** Hints for clients and proxies, such as `request_policy:all_shards`. */
  readonly tips?: readonly string[];
  readonly group: CommandGroup;
  /** First version of Redis or Valkey with the command, or of Nuthatch for its own commands. */
  readonly since: string;
  readonly deprecated?: { readonly since: string; readonly use: string };
  readonly complexity: string;
  readonly summary: string;
  /** The arguments, such as `key value [NX | XX] [EX seconds]`: the grammar of `parseSyntax`. */
  readonly syntax: string;
  readonly subcommands?: readonly CommandSpec[];
}

/** A command in a table, without what `commandTable` adds. */
export interface CommandEntry extends Omit<CommandSpec, 'group' | 'complexity' | 'syntax' | 'subcommands'> {
  /** Default 'O(1)'. */
  readonly complexity?: string;
  /** Default: no arguments. */
  readonly syntax?: string;
  readonly subcommands?: readonly CommandEntry[];
}

/** The keys at argument `index` and every `step` arguments after it, up to `last`. */
export interface KeyRange {
  /** Argument 0 is the name of the command. */
  readonly index: number;
  /** From 0 on: relative to `index`. Negative: counted from the end, -1 is the last argument. */
  readonly last: number;
  readonly step: number;
  readonly flags: readonly KeyFlag[];
  /** The argument at `index` is the number of keys, which follow it. */
  readonly isCounted?: boolean;
}

/**
 * The first flag: the entry is read (RO), read and written (RW), overwritten (OW) or removed (RM). The others describe
 * the access to the value. `not_key` marks a shard channel, which is routed like a key.
 */
export type KeyFlag =
  | 'RO'
  | 'RW'
  | 'OW'
  | 'RM'
  | 'access'
  | 'update'
  | 'insert'
  | 'delete'
  | 'not_key'
  | 'variable_flags';

/**
 * The effect of a write on the data. In a cluster it decides whether the command needs the write lease, and whether its
 * reply waits for the replicas.
 *
 *   'takes away'  removes something or shortens its lifetime, even if nothing was found
 *   'replaces'    changes values
 *   'adds'        stores a value unless its key was changed since the load began
 *   'none'        changes only bookkeeping
 */
export type ChangeKind = 'takes away' | 'replaces' | 'adds' | 'none';

export type CommandFlag =
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'admin'
  | 'pubsub'
  | 'noscript'
  | 'loading'
  | 'stale'
  | 'skip_monitor'
  | 'skip_slowlog'
  | 'asking'
  | 'fast'
  | 'no_auth'
  | 'no_async_loading'
  | 'no_multi'
  | 'allow_busy'
  | 'no_mandatory_keys'
  | 'movablekeys';

export type CommandGroup =
  | 'string'
  | 'bitmap'
  | 'hash'
  | 'set'
  | 'sorted-set'
  | 'generic'
  | 'lease'
  | 'connection'
  | 'pubsub'
  | 'transactions'
  | 'server'
  | 'cluster'
  | 'scripting';

export type CommandCategory =
  | 'keyspace'
  | 'read'
  | 'write'
  | 'set'
  | 'sortedset'
  | 'hash'
  | 'string'
  | 'bitmap'
  | 'pubsub'
  | 'admin'
  | 'fast'
  | 'slow'
  | 'dangerous'
  | 'connection'
  | 'transaction'
  | 'scripting';
