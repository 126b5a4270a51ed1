/**
 * Takes a request to the handler of its command.
 *
 *   dispatch --no special mode--> resolve --> execute --> handler
 *      |
 *      +--special mode of session or node--> (mute) --> resolve --> admit --> queue | execute
 *                                                                     |
 *                                  login, ACL, MULTI, subscriptions, MONITOR, CLIENT PAUSE
 *
 * In a cluster, the gate (server/cluster/serving/gate.ts) is asked first. Replies to writes may have to wait; see
 * server/acknowledgements/acknowledgements.ts.
 *
 * An ordinary request costs one test of `modes`, the lookup of its name, a test of its arity and the call.
 *
 * Two clock reads take a third of the time of a GET, so only large requests and commands whose work can grow are always
 * timed. The others are sampled, unless the threshold of the slow log or of LATENCY is below 1 ms. A large reply is
 * noticed only afterwards, so its command is charged the time since the last measurement in this event. A write to a
 * large collection is timed from the moment at which it opens the collection.
 *
 * The order of checks and all error texts are those of Redis 7.0, `processCommand`.
 */
import type { Request } from '../../resp/index.js';
import { denialOf } from '../acl/permissions.js';
import { type CommandTraits, SPEAKS_OF_WRITES, Trait } from '../command-facts/command-traits.js';
import { absenceOf } from '../command-facts/unsupported-commands.js';
import { Mode, muteReplies, NodeMode, ReplyMode } from '../connection/session.js';
import type { Command } from './command.js';
import type { CommandSession } from './command-node.js';
import { tokenArgument } from './lease-tokens.js';
import { reportMark } from './mark-reports.js';
import { lacksMemory, OUT_OF_MEMORY_ERROR } from './out-of-memory.js';

/** Larger requests and replies take noticeable time. */
const LARGE_BYTES = 256 * 1024;
/** So do requests with more arguments than this. */
const MANY_ARGUMENTS = 100;
/** A sample that takes longer was delayed by garbage collection or by the machine. */
const PAUSE_MS = 1;
/** An error quotes at most this many bytes of names and arguments. */
const ECHOED_BYTES = 128;
const MINUS = 0x2d;

/** Executes a request, refuses it, or keeps it in `session.postponed`. */
export function dispatch(session: CommandSession, request: Request): void {
  if (needsCare(session)) {
    dispatchWithCare(session, request);
    return;
  }
  const command = resolve(session, request);
  if (command !== undefined) dispatchKnown(session, command, request);
}

/** Like `dispatch`, for a request whose command has already been found and whose arity has been checked. */
export function dispatchKnown(session: CommandSession, command: Command, request: Request): void {
  if ((session.modes | session.node.modes | (command.flags & Trait.REPORTS_MARK)) === 0)
    execute(session, command, request);
  else if (needsCare(session)) dispatchWithCare(session, request);
  else if (isPermitted(session, command, request) && passesGate(session, command, request))
    executeHolding(session, command, request);
}

function needsCare({ modes, node }: CommandSession): boolean {
  return ((modes | node.modes) & ~(NodeMode.HOLDS_REPLIES | Mode.RESTRICTED)) !== 0;
}

/** Returns false if the request was refused, because the session's user may not send it. */
function isPermitted(session: CommandSession, command: Command, request: Request): boolean {
  if ((session.modes & Mode.RESTRICTED) === 0) return true;
  const denial = denialOf(session.user, command, request);
  if (denial === undefined) return true;
  session.lastCommand = command;
  reject(session, command, session.node.aclLog.denied(session, denial));
  return false;
}

/** Returns false if the request was refused or postponed. */
function passesGate(session: CommandSession, command: Command, request: Request): boolean {
  const { gate } = session.node;
  if (gate === undefined) return true;
  const traits = admittedAs(session, command, request);
  const elsewhere = gate.routingError(session, traits, request);
  const refusal = elsewhere ?? gate.readOnlyError(session, traits, request);
  if (refusal === undefined && !gate.mustWaitForReplicas(session, traits, request)) return true;
  if (refusal === undefined || (elsewhere !== undefined && gate.shouldWait(session, elsewhere))) {
    session.node.pauses.postpone(session, request);
    return false;
  }
  failLoad(session, command, request);
  if (elsewhere !== undefined && gate.abortsTransaction(session, elsewhere)) {
    // The request is admitted, but EXEC will execute nothing.
    session.node.watches.break(session);
    return true;
  }
  reject(session, command, refusal.text, { isRoutingError: elsewhere !== undefined });
  return false;
}

/** A fill that is refused ends its load lease, so that the clients that wait for it can load the value themselves. */
function failLoad({ node, db }: CommandSession, command: Command, request: Request): void {
  const { block, starts, lengths, count } = request;
  if ((command.flags & Trait.ADDS) === 0 || count < 3) return;
  const token = tokenArgument(request, 2);
  node.leases.table.fail(db, block, starts[1], lengths[1], token, '', 0, node.clock.monotonicMs());
}

/** EVAL and EVALSHA are admitted like EVAL_RO if their script has the flag `no-writes`. */
function admittedAs({ node }: CommandSession, command: Command, request: Request): CommandTraits {
  const mayWrite = (command.flags & Trait.RUNS_SCRIPT) !== 0 && (command.flags & Trait.CHANGES) !== 0;
  return mayWrite && node.scripts.declaresNoWrites(command.name, request)
    ? node.commands.evalReadOnly
    : command;
}

/** Executes the command, and marks replies that must wait for the lease, replicas or near caches. */
function executeHolding(session: CommandSession, command: Command, request: Request): void {
  const { acks, outbox, shardStore, modes } = session.node;
  if ((command.flags & Trait.REPORTS_MARK) !== 0) reportMark(session, request);
  if ((modes & NodeMode.HOLDS_REPLIES) === 0 || (command.flags & SPEAKS_OF_WRITES) === 0) {
    execute(session, command, request);
    return;
  }
  // A push within the reply would be lost if an error replaces the reply.
  const mayPush =
    session.leases !== undefined || (command.flags & (Trait.EXECUTES | Trait.RUNS_SCRIPT)) !== 0;
  const defers = mayPush && session.deferred === undefined;
  const from = session.out.length;
  if (defers) outbox.defer(session);
  // The commands of a transaction or script go to replicas together.
  const isWhole = !session.inExec;
  if (isWhole) shardStore?.beginAtomic();
  execute(session, command, request);
  if (isWhole) shardStore?.endAtomic();
  acks.executed(session, command, request, from);
  if (defers) outbox.undefer(session);
}

export function execute(session: CommandSession, command: Command, request: Request): void {
  const { hotKeys, collections } = session.node;
  session.lastCommand = command;
  // A transaction or a script is refused only before its first write.
  if ((command.flags & Trait.NEEDS_MEMORY) !== 0 && !session.inExec && lacksMemory(session.node)) {
    failLoad(session, command, request);
    reject(session, command, OUT_OF_MEMORY_ERROR);
    return;
  }
  const before = session.out.length;
  if (
    (command.flags & Trait.MEASURED) !== 0 ||
    isLarge(request) ||
    (session.node.modes & NodeMode.MEASURE_ALL) !== 0
  ) {
    const elapsedMs = timed(session, command, request);
    collections.largeEditStartMs = undefined;
    took(session, command, request, elapsedMs);
    hotKeys.measured(command, request, elapsedMs, session.out.length - before);
  } else if (command.calls >= command.nextSample) {
    sample(session, command, request);
  } else {
    command.handler(session, request);
    command.calls++;
    if (collections.largeEditStartMs !== undefined) measureLargeEdit(session, command, request);
    else if (session.out.length - before > LARGE_BYTES) measureSinceMark(session, command, request);
  }
  const out = session.out;
  if ((command.flags & Trait.COUNTED) !== 0 && --hotKeys.untilSample < 0)
    hotKeys.sample(session.db, command, request, out.length - before);
  if (out.length > before && out.block.bytes[before] === MINUS) {
    command.failed++;
    session.node.stats.countErrorReply(out.block, before);
  }
}

function isLarge({ starts, lengths, count }: Request): boolean {
  return count > MANY_ARGUMENTS || starts[count - 1] + lengths[count - 1] - starts[0] > LARGE_BYTES;
}

/** Times the call as a sample, unless it was large or delayed. */
function sample(session: CommandSession, command: Command, request: Request): void {
  const before = session.out.length;
  const elapsedMs = timed(session, command, request);
  command.drawNextSample();
  if (measureLargeEdit(session, command, request)) return;
  if (session.out.length - before > LARGE_BYTES) measureSinceMark(session, command, request);
  else if (elapsedMs < PAUSE_MS) command.sampled(1000 * elapsedMs);
  else command.took(1000 * elapsedMs);
}

function timed(session: CommandSession, command: Command, request: Request): number {
  const { clock } = session.node;
  const startMs = clock.monotonicMs();
  command.handler(session, request);
  const elapsedMs = clock.monotonicMs() - startMs;
  command.calls++;
  return Math.max(0, elapsedMs);
}

/** Records the call and returns true if it was a slow write to a large collection. The samples account for fast ones. */
function measureLargeEdit(session: CommandSession, command: Command, request: Request): boolean {
  const { collections, clock } = session.node;
  if (collections.largeEditStartMs === undefined) return false;
  const elapsedMs = clock.monotonicMs() - collections.largeEditStartMs;
  collections.largeEditStartMs = undefined;
  if (elapsedMs < PAUSE_MS) return false;
  took(session, command, request, elapsedMs);
  return true;
}

function measureSinceMark(session: CommandSession, command: Command, request: Request): void {
  const { node } = session;
  const nowMs = node.clock.wallMs();
  const elapsedMs = nowMs - node.markMs;
  node.markMs = nowMs;
  took(session, command, request, Math.max(0, elapsedMs));
}

function took(session: CommandSession, command: Command, request: Request, elapsedMs: number): void {
  const { node } = session;
  node.gate?.recheckLease();
  node.measuredMs += elapsedMs;
  const elapsedUs = Math.round(elapsedMs * 1000);
  command.took(1000 * elapsedMs);
  if ((command.flags & Trait.SKIP_SLOWLOG) === 0) node.slowlog.add(session, command, request, elapsedUs);
  node.latency.add('command', elapsedUs / 1000);
}

/** Returns undefined after an error reply. */
function resolve(session: CommandSession, request: Request): Command | undefined {
  const { block, starts, lengths, count } = request;
  let command = session.node.commands.index.find(block, starts[0], lengths[0]);
  if (command === undefined) {
    const isBrowser = request.is(0, 'POST') || request.is(0, 'HOST:');
    return isBrowser ? turnAway(session) : rejectUnknown(session, request, unknownCommand(request));
  }
  if (command.subcommands !== undefined && count > 1) {
    const parent = command;
    command = parent.subcommands?.find(block, starts[1], lengths[1]);
    if (command === undefined) return rejectUnknown(session, request, unknownSubcommand(parent, request));
  }
  if (!command.takes(count))
    return reject(session, command, `ERR wrong number of arguments for '${command.name}' command`);
  return command;
}

function dispatchWithCare(session: CommandSession, request: Request): void {
  if ((session.modes & Mode.MUTED) === 0) {
    dispatchHeard(session, request);
    return;
  }
  const { outbox } = session.node;
  const skips = session.replyMode === ReplyMode.SKIP;
  if (skips) {
    // Cleared first, since the request may be CLIENT REPLY SKIP itself.
    session.replyMode = ReplyMode.ON;
    session.modes &= ~Mode.MUTED;
  }
  outbox.mute(session);
  dispatchHeard(session, request);
  outbox.unmute(session);
  // The postponed request will have no reply either.
  if (skips && session.postponed !== undefined) muteReplies(session, ReplyMode.SKIP);
}

function dispatchHeard(session: CommandSession, request: Request): void {
  const command = resolve(session, request);
  if (command !== undefined) admit(session, command, request);
  // CLIENT CACHING ends with the next request, or with the transaction.
  const { tracking } = session;
  if (tracking === undefined || session.transaction !== undefined || session.postponed !== undefined) return;
  if (command === undefined || (command.flags & Trait.KEEPS_CACHING) === 0) tracking.caching = undefined;
}

function admit(session: CommandSession, command: Command, request: Request): void {
  const { node, transaction } = session;
  const refusal = refusalOf(session, command);
  if (
    refusal === undefined &&
    !(isPermitted(session, command, request) && passesGate(session, command, request))
  )
    return;
  const error = refusal ?? refusalInMode(session, command);
  if (error !== undefined) {
    reject(session, command, error);
  } else if (
    (node.modes & NodeMode.PAUSED) !== 0 &&
    node.pauses.catches(session, admittedAs(session, command, request))
  ) {
    node.pauses.postpone(session, request);
  } else if (transaction !== undefined && (command.flags & Trait.NEVER_QUEUED) === 0) {
    session.lastCommand = command;
    transaction.queue(command, request);
    node.limits.inputKept(session);
    session.out.queued();
  } else {
    executeWithCare(session, command, request);
    node.tracking.afterCommand();
  }
}

/** Ends MULTI without execution, and WATCH with it. */
export function discard(session: CommandSession): void {
  session.transaction = undefined;
  session.modes &= ~Mode.TRANSACTION;
  session.node.watches.forget(session);
  session.node.limits.account(session);
}

/** Executes the command, and serves clients that track keys or use MONITOR. */
export function executeWithCare(session: CommandSession, command: Command, request: Request): void {
  const { node } = session;
  executeHolding(session, command, request);
  if ((session.modes & Mode.TRACKING) !== 0 && (command.flags & Trait.READS_KEYS) !== 0) {
    node.tracking.remember(session, command, request);
  }
  if ((node.modes & NodeMode.MONITORED) !== 0) node.monitors.show(session, command, request);
}

/** Returns the error reply if the session may not use the command. */
function refusalOf({ modes, transaction }: CommandSession, { flags }: Command): string | undefined {
  if ((modes & Mode.UNAUTHENTICATED) !== 0 && (flags & Trait.NO_AUTH) === 0)
    return 'NOAUTH Authentication required.';
  const isAllowed = transaction === undefined || (flags & Trait.NO_MULTI) === 0;
  return isAllowed ? undefined : 'ERR Command not allowed inside a transaction';
}

/** Returns the error reply if the command is not allowed while the session is subscribed or monitoring. */
function refusalInMode({ modes }: CommandSession, { flags, name }: Command): string | undefined {
  if ((modes & Mode.SUBSCRIBED) !== 0 && (flags & Trait.WHILE_SUBSCRIBED) === 0)
    return `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
  if ((modes & Mode.MONITOR) !== 0 && (flags & (Trait.READONLY | Trait.WRITE | Trait.PUBLISHES)) !== 0)
    return "ERR Replica can't interact with the keyspace";
  return undefined;
}

/** Replies with an error, which also fails an open transaction. A routing error never becomes EXECABORT. */
function reject(
  session: CommandSession,
  command: Command | undefined,
  text: string,
  { isRoutingError = false } = {},
): undefined {
  const { out, node, transaction } = session;
  const before = out.length;
  if (transaction !== undefined) transaction.broken = true;
  if (command !== undefined) command.rejected++;
  const isExec = command !== undefined && (command.flags & Trait.EXECUTES) !== 0;
  const aborts = isExec && !isRoutingError;
  out.error(aborts ? `EXECABORT Transaction discarded because of: ${text.replace(/^ERR /, '')}` : text);
  if (isExec) discard(session);
  node.stats.countErrorReply(out.block, before);
}

function rejectUnknown(session: CommandSession, request: Request, text: string): undefined {
  session.node.unsupportedCalls.record(session, request);
  return reject(session, undefined, text);
}

/** A web page can make its visitor's browser send an HTTP request to this port, with commands in its later lines. */
function turnAway(session: CommandSession): undefined {
  const { log, sessions } = session.node;
  log.warn(
    'Disconnected a client that sent HTTP. A web page may have tried to reach this port through a browser.',
    {
      address: session.address,
    },
  );
  sessions.close(session);
}

function unknownCommand(request: Request): string {
  let args = '';
  for (let i = 1; i < request.count && args.length < ECHOED_BYTES; i++) {
    args += `'${untilNul(request.text(i)).slice(0, ECHOED_BYTES - args.length)}' `;
  }
  const name = untilNul(request.text(0)).slice(0, ECHOED_BYTES);
  return `ERR unknown command '${name}', with args beginning with: ${args}${absenceOf(name)}`;
}

function unknownSubcommand(parent: Command, request: Request): string {
  const name = untilNul(request.text(1)).slice(0, ECHOED_BYTES);
  const absence = absenceOf(`${parent.name}|${name}`);
  const text = `ERR unknown subcommand '${name}'. Try ${parent.name.toUpperCase()} HELP.`;
  return absence === '' ? text : `${text} ${absence}`;
}

function untilNul(text: string): string {
  const end = text.indexOf('\0');
  return end < 0 ? text : text.slice(0, end);
}
