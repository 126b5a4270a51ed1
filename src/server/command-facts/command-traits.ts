/** Condenses the command table's facts about a command into bits, which are cheap to test for each request. */
import type { CommandSpec } from '../../resp/index.js';

/** Bits of `Command.flags`. */
export const Trait = {
  WRITE: 1,
  READONLY: 2,
  NO_AUTH: 4,
  NO_MULTI: 8,
  /** Executed at once, even between MULTI and EXEC. */
  NEVER_QUEUED: 16,
  WHILE_SUBSCRIBED: 32,
  /** May carry a password: see secrets.ts. */
  SECRET: 64,
  SKIP_SLOWLOG: 128,
  /** Each call is measured, since its work can grow. */
  MEASURED: 256,
  /** CLIENT PAUSE WRITE delays it, as it does writes. */
  PUBLISHES: 512,
  /** A node refuses it while it is full and has nothing to evict. */
  NEEDS_MEMORY: 1024,
  /** Does not end the effect of CLIENT CACHING. */
  KEEPS_CACHING: 2048,
  SKIP_MONITOR: 4096,
  /** CLIENT TRACKING remembers its keys. */
  READS_KEYS: 8192,
  /** In a cluster it needs the write lease. */
  CHANGES: 16384,
  /** In a cluster its reply waits for all replicas in sync. */
  TAKES_AWAY: 32768,
  /** Like TAKES_AWAY, but only if the request has one of the words in `spec.takesAwayWith`. */
  MAY_TAKE_AWAY: 65536,
  /** In a cluster its reply waits for no replica. */
  ADDS: 131072,
  SHARD_CHANNEL: 262144,
  /** Executes the queue of MULTI. */
  EXECUTES: 524288,
  /** It counts as traffic on its keys, for the detection of hot keys. */
  COUNTED: 1048576,
  /** Its first argument is a key, and it takes little time: see batch.ts. */
  BATCHED: 2097152,
  /** Runs a Lua script, whose commands are executed like those of a transaction. */
  RUNS_SCRIPT: 4194304,
  /** A script may not call it. */
  NO_SCRIPT: 8388608,
  /** The library writes a key with it: see mark-reports.ts. */
  REPORTS_MARK: 16777216,
} as const;

const neverQueued = new Set(['exec', 'discard', 'multi', 'watch', 'quit', 'reset']);
const whileSubscribed = new Set(
  'ping subscribe ssubscribe sunsubscribe unsubscribe psubscribe punsubscribe quit reset'.split(' '),
);
const reportsMark = new Set(['unlink', 'lease.expire', 'lease.fill', 'lease.incr', 'lease.force']);
const secret = new Set(['auth', 'hello', 'config|set']);
/** The caller knows the value afterwards, so the next change must be reported to it. */
const writesThatRead = new Set(['lease.get', 'lease.fill']);
/** These commands access keys, but do not count as traffic on them. */
const uncounted = new Set(
  'object|encoding object|freq object|idletime object|refcount memory|usage watch lease.fail lease.renew lease.barrierage lease.mark'.split(
    ' ',
  ),
);
/** Redis does not call DEL fast, because it may free a long list. Here it is UNLINK, which is. */
const isFast = ({ name, flags }: CommandSpec): boolean => flags.includes('fast') || name === 'del';
const publishes = new Set(['publish', 'spublish']);
/** Scripts that are not read-only may publish too. */
const mayPublish = new Set([...publishes, 'eval', 'evalsha']);
const runsScript = ({ name }: CommandSpec): boolean => name.startsWith('eval');

/** The traits of the commands whose replies may depend on a write. */
export const SPEAKS_OF_WRITES = Trait.CHANGES | Trait.MAY_TAKE_AWAY | Trait.EXECUTES;

export interface CommandTraits {
  readonly name: string;
  readonly spec: CommandSpec;
  readonly flags: number;
  /** The index of the key argument if the command has exactly one, and otherwise 0. */
  readonly keyAt: number;
}

export function traitsOf(spec: CommandSpec): number {
  const has = (flag: CommandSpec['flags'][number], trait: number): number =>
    spec.flags.includes(flag) ? trait : 0;
  const when = (condition: boolean, trait: number): number => (condition ? trait : 0);
  return (
    has('write', Trait.WRITE) |
    has('readonly', Trait.READONLY) |
    has('denyoom', Trait.NEEDS_MEMORY) |
    has('no_auth', Trait.NO_AUTH) |
    has('no_multi', Trait.NO_MULTI) |
    has('skip_slowlog', Trait.SKIP_SLOWLOG) |
    has('skip_monitor', Trait.SKIP_MONITOR) |
    when(neverQueued.has(spec.name), Trait.NEVER_QUEUED) |
    when(whileSubscribed.has(spec.name), Trait.WHILE_SUBSCRIBED) |
    when(reportsMark.has(spec.name), Trait.REPORTS_MARK) |
    when(secret.has(spec.name), Trait.SECRET) |
    when(mayPublish.has(spec.name), Trait.PUBLISHES) |
    when(readsKeys(spec), Trait.READS_KEYS) |
    when(runsScript(spec), Trait.RUNS_SCRIPT) |
    when(spec.flags.includes('noscript') || spec.flags.includes('no_multi'), Trait.NO_SCRIPT) |
    when((spec.flags.includes('write') || runsScript(spec)) && spec.change !== 'none', Trait.CHANGES) |
    when(spec.change === 'takes away', Trait.TAKES_AWAY) |
    when(spec.takesAwayWith !== undefined, Trait.MAY_TAKE_AWAY) |
    when(spec.change === 'adds', Trait.ADDS) |
    when(spec.keys?.some((range) => range.flags.includes('not_key')) === true, Trait.SHARD_CHANNEL) |
    when(spec.name === 'exec', Trait.EXECUTES) |
    when(accessesKeys(spec) && !uncounted.has(spec.name), Trait.COUNTED) |
    when(isMeasured(spec), Trait.MEASURED) |
    when(accessesKeys(spec) && spec.keys?.[0]?.index === 1 && !isMeasured(spec), Trait.BATCHED) |
    when(spec.name.startsWith('client'), Trait.KEEPS_CACHING)
  );
}

export function onlyKeyOf({ keys = [] }: CommandSpec): number {
  return keys.length === 1 && keys[0].last === 0 && keys[0].isCounted !== true ? keys[0].index : 0;
}

function isMeasured(spec: CommandSpec): boolean {
  return publishes.has(spec.name) || (!isFast(spec) && !spec.complexity.startsWith('O(1)'));
}

function readsKeys(spec: CommandSpec): boolean {
  if (writesThatRead.has(spec.name)) return true;
  return spec.flags.includes('readonly') && !spec.flags.includes('pubsub') && !runsScript(spec);
}

/** A script accesses keys only through its commands. */
function accessesKeys(spec: CommandSpec): boolean {
  return !runsScript(spec) && (spec.keys ?? []).some(({ flags }) => !flags.includes('not_key'));
}
