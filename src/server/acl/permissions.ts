/**
 * Decides whether a user may send a request. The checks are those of Redis 7.0, in its order: the command, then the
 * keys, then the channels. Unlike in Redis, key patterns also apply to commands that affect keys without naming them,
 * such as FLUSHALL.
 *
 * The commands that list keys filter their replies themselves, with `User.maySee`. The tags of LEASE.FILL and
 * LEASE.INCR are checked where they are parsed, in commands/data/tags.ts.
 */
import {
  allCommandSpecs,
  CommandKeys,
  type CommandSpec,
  type KeyFlag,
  keyFlagsIn,
  type Request,
} from '../../resp/index.js';
import { onlyKeyOf } from '../command-facts/command-traits.js';
import type { Command } from '../dispatch/command.js';
import { asciiLowerCase } from './command-rules.js';
import { Access, type User } from './user.js';

export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  /** The name of the command, key or channel. */
  readonly object: string;
  /** The error reply, without its code. */
  readonly message: string;
}

type Check = (user: User, request: Request, name: string) => Denial | undefined;

const keys = new CommandKeys();
const monitor = { id: allCommandSpecs.findIndex(({ name }) => name === 'monitor') };

/** Returns undefined if the user may send the request. */
export function denialOf(user: User, command: Command, request: Request): Denial | undefined {
  if (!user.mayRun(command) && !hasAllowedFirstArgument(user, command, request))
    return isAlwaysAllowed(command, request) ? undefined : commandDenial(command.name);
  const { keyAt, keyAccess } = command;
  // Most requests have a single key, on which the user may do all that the command can do.
  const { block, starts, lengths } = request;
  if (keyAccess !== undefined && user.mayAccess(block, starts[keyAt], lengths[keyAt], keyAccess))
    return undefined;
  return keysDenial(user, command.spec, request) ?? checks.get(command.name)?.(user, request, command.name);
}

function hasAllowedFirstArgument({ rules }: User, { id }: Command, request: Request): boolean {
  return request.count > 1 && rules.firstArguments?.get(id)?.has(asciiLowerCase(request.text(1))) === true;
}

export function mayMonitor(user: User): boolean {
  return user.mayRun(monitor) && user.mayAccessAll(Access.READ);
}

/** Returns undefined if the user has this access to the key in argument `i`. */
export function keyDenial(user: User, request: Request, i: number, access: number): Denial | undefined {
  if (user.mayAccess(request.block, request.starts[i], request.lengths[i], access)) return undefined;
  return argumentDenial('key', request.text(i));
}

/** Returns the most access that a request can need, if the command has exactly one key. */
export function onlyKeyAccess(spec: CommandSpec): number | undefined {
  const flags = spec.keys?.[0]?.flags ?? [];
  return onlyKeyOf(spec) === 0 || flags.includes('not_key') ? undefined : accessOf(flags);
}

function accessOf(flags: readonly KeyFlag[]): number {
  const writes = flags.includes('insert') || flags.includes('update') || flags.includes('delete');
  return (flags.includes('access') ? Access.READ : 0) | (writes ? Access.WRITE : 0);
}

/**
 * The client library cannot do without four requests. It takes a server that refuses INFO SERVER for Redis. It expects no
 * reply to CLIENT REPLY SKIP, so it would take an error for the reply to another request, and return wrong values.
 * Without CLUSTER MYID, it cannot tell whether an address has led it to the right node. Without LEASE.MARKS, its writes
 * would silently miss the values that other users have built from their keys.
 */
function isAlwaysAllowed({ name, spec }: Command, request: Request): boolean {
  if (name === 'info') return request.count === 2 && request.is(1, 'SERVER');
  if (name === 'client|reply') return request.is(2, 'SKIP');
  return name === 'cluster|myid' || name === 'lease.marks' || spec.flags.includes('no_auth');
}

function keysDenial(user: User, spec: CommandSpec, request: Request): Denial | undefined {
  const count = keys.locate(spec, request);
  if (count === 0) return undefined;
  const accesses = (spec.keys ?? []).map(({ flags }) => accessOf(keyFlagsIn(request, flags)));
  for (let k = 0; k < count; k++) {
    const denial = keyDenial(user, request, keys.arguments[k], accesses[keys.ranges[k]]);
    if (denial !== undefined) return denial;
  }
  return undefined;
}

/** Applies `check` to each argument after the name of the command. */
function eachArgument(check: (user: User, request: Request, i: number) => Denial | undefined): Check {
  return (user, request) => {
    let denial: Denial | undefined;
    for (let i = 1; i < request.count && denial === undefined; i++) denial = check(user, request, i);
    return denial;
  };
}

function channelDenial(user: User, request: Request, i: number): Denial | undefined {
  if (user.mayUseChannel(request.block, request.starts[i], request.lengths[i])) return undefined;
  return argumentDenial('channel', request.text(i));
}

function allKeys(access: number): Check {
  return (user, _request, name) => {
    if (user.mayAccessAll(access)) return undefined;
    const message = `this user has no permissions to access all keys, which the '${name}' command requires`;
    return { reason: 'key', object: '*', message };
  };
}

const publishes: Check = (user, request) => channelDenial(user, request, 1);
const subscribes = eachArgument(channelDenial);
/** A tag has a name in the same namespace as the keys. */
const changesTags = eachArgument((user, request, i) => keyDenial(user, request, i, Access.WRITE));
const writesPrefix: Check = (user, request) =>
  user.mayAccessPrefix(request.block, request.starts[1], request.lengths[1], Access.WRITE)
    ? undefined
    : argumentDenial('key', `${request.text(1)}*`);
const removesAnyKey = allKeys(Access.WRITE);

/** The checks for what commands access besides their key arguments. */
const checks: ReadonlyMap<string, Check> = new Map(
  Object.entries({
    publish: publishes,
    spublish: publishes,
    subscribe: subscribes,
    ssubscribe: subscribes,
    psubscribe: eachArgument((user, request, i) =>
      user.mayUseChannelPattern(request.text(i)) ? undefined : argumentDenial('channel', request.text(i)),
    ),
    'lease.deltag': changesTags,
    'lease.expiretag': changesTags,
    'lease.void': writesPrefix,
    'lease.barrier': writesPrefix,
    monitor: allKeys(Access.READ),
    // It can evict all keys, and it can set the password of the user `default`.
    'config|set': allKeys(Access.READ_WRITE),
    swapdb: allKeys(Access.READ_WRITE),
    flushall: removesAnyKey,
    flushdb: removesAnyKey,
    shutdown: removesAnyKey,
    'cluster|addshards': removesAnyKey,
    'cluster|recover': removesAnyKey,
    'cluster|removeshards': removesAnyKey,
    'cluster|removenode': removesAnyKey,
  } satisfies Record<string, Check>),
);

function commandDenial(name: string): Denial {
  return {
    reason: 'command',
    object: name,
    message: `this user has no permissions to run the '${name}' command`,
  };
}

function argumentDenial(reason: 'key' | 'channel', object: string): Denial {
  const message = `this user has no permissions to access one of the ${reason}s used as arguments`;
  return { reason, object, message };
}
