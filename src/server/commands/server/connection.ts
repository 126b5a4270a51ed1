import type { CommandName, Request } from '../../../resp/index.js';
import { DEFAULT_USER } from '../../acl/user.js';
import { hasNoShard } from '../../cluster/replication/replication-section.js';
import { reply } from '../../connection/reply.js';
import { Mode, ReplyMode } from '../../connection/session.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { discard } from '../../dispatch/dispatch.js';
import { COMPATIBLE_VERSION } from '../../version.js';
import { int32Argument, isDatabase } from '../arguments.js';
import { errors } from '../errors.js';

const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';
/** Redis has no such limit. */
const MAX_NAME_BYTES = 1024;
const BAD_NAME = 'ERR Client names cannot contain spaces, newlines or special characters.';
const MUST_AUTHENTICATE =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time';

export const connectionHandlers = {
  ping(session, request) {
    const { out } = session;
    const isSubscriber = session.protocol === 2 && session.subscriptions !== undefined;
    if (request.count > 2) return out.error("ERR wrong number of arguments for 'ping' command");
    if (isSubscriber) {
      out.array(2);
      out.bulkText('pong');
    }
    if (request.count === 2) out.bulk(request.block, request.starts[1], request.lengths[1]);
    else if (isSubscriber) out.bulkText('');
    else out.pong();
  },

  echo: (session, request) => session.out.bulk(request.block, request.starts[1], request.lengths[1]),

  select(session, request) {
    const db = int32Argument(session, request, 1);
    if (db === undefined) return;
    if (db !== 0 && session.node.gate !== undefined) {
      session.out.error('ERR SELECT is not allowed in cluster mode');
    } else if (isDatabase(db)) {
      session.db = db;
      session.out.ok();
    } else {
      session.out.error(errors.databaseRange);
    }
  },

  auth(session, request) {
    const { out, node } = session;
    if (request.count > 3) return out.error(errors.syntax);
    if (request.count === 2 && node.users.default.rules.passwords === undefined)
      return out.error(
        'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
      );
    const user = request.count === 3 ? request.text(1) : DEFAULT_USER;
    if (logIn(session, request.text(0), user, request.text(request.count - 1))) out.ok();
  },

  /** HELLO [version [AUTH user password] [SETNAME name]]. As in Redis, options before a wrong one take effect. */
  hello(session, request) {
    const { out } = session;
    let protocol: 2 | 3 = session.protocol;
    if (request.count > 1) {
      const wanted = request.integer(1);
      if (wanted === undefined && request.bigInteger(1) === undefined)
        return out.error('ERR Protocol version is not an integer or out of range');
      if (wanted !== 2 && wanted !== 3) return out.error('NOPROTO unsupported protocol version');
      protocol = wanted;
    }
    if (!applyHelloOptions(session, request)) return;
    if ((session.modes & Mode.UNAUTHENTICATED) !== 0) return out.error(MUST_AUTHENTICATE);
    if (request.count > 1) setProtocol(session, protocol);
    writeGreeting(session);
  },

  reset(session) {
    const { node } = session;
    if (session.transaction !== undefined || session.watched !== undefined) discard(session);
    node.monitors.forget(session);
    node.tracking.forget(session);
    node.leases.forget(session);
    node.pubsub.forget(session);
    node.gate?.forget(session);
    setProtocol(session, 2);
    session.db = 0;
    session.name = '';
    session.readOnly = false;
    session.noEvict = false;
    session.pushedAcks = undefined;
    session.listsTags = false;
    session.markReports = undefined;
    session.modes &= ~Mode.NO_TOUCH;
    // As in Redis, RESET after CLIENT REPLY SKIP has no reply.
    if (session.replyMode === ReplyMode.OFF) unmuteReplies(session);
    node.sessions.logOut(session);
    session.out.simple('RESET');
  },

  quit(session) {
    session.out.ok();
    session.node.sessions.closeAfterReply(session);
  },

  // Accepted outside of a cluster, too, since clients may send them.
  readonly(session) {
    session.readOnly = true;
    session.out.ok();
  },

  readwrite(session) {
    session.readOnly = false;
    session.out.ok();
  },

  asking: (session) => session.out.ok(),
} satisfies Partial<Record<CommandName, Handler>>;

export function unmuteReplies(session: CommandSession): void {
  session.replyMode = ReplyMode.ON;
  session.modes &= ~Mode.MUTED;
  session.node.outbox.unmute(session);
}

export function setName(session: CommandSession, name: string): boolean {
  const isLong = name.length > MAX_NAME_BYTES;
  if (isLong) session.out.error(`ERR Client names have ${MAX_NAME_BYTES} bytes at most`);
  else if (isPrintable(name)) session.name = name;
  else session.out.error(BAD_NAME);
  return session.name === name;
}

/** Names with spaces would break the lines of CLIENT LIST. */
export function isPrintable(name: string): boolean {
  return /^[!-~]*$/.test(name);
}

function applyHelloOptions(session: CommandSession, request: Request): boolean {
  for (let i = 2; i < request.count; i++) {
    const left = request.count - 1 - i;
    if (request.is(i, 'AUTH') && left >= 2) {
      if (!logIn(session, request.text(0), request.text(i + 1), request.text(i + 2))) return false;
      i += 2;
    } else if (request.is(i, 'SETNAME') && left >= 1) {
      if (!setName(session, request.text(i + 1))) return false;
      i += 1;
    } else {
      session.out.error(`ERR Syntax error in HELLO option '${request.text(i)}'`);
      return false;
    }
  }
  return true;
}

/** Returns false after an error reply. */
function logIn(session: CommandSession, command: string, user: string, password: string): boolean {
  const { users, aclLog } = session.node;
  if (users.logIn(session, user, password)) return true;
  aclLog.failedLogin(session, command, user);
  session.out.error(WRONG_PASSWORD);
  return false;
}

function setProtocol(session: CommandSession, protocol: 2 | 3): void {
  session.protocol = protocol;
  session.out.protocol = protocol;
  if (session.unmuted !== undefined) session.unmuted.protocol = protocol;
  if (session.deferred !== undefined) session.deferred.protocol = protocol;
  session.node.pubsub.protocolChanged(session);
}

function writeGreeting(session: CommandSession): void {
  const { gate } = session.node;
  reply(session.out, {
    server: 'redis',
    version: COMPATIBLE_VERSION,
    proto: session.protocol,
    id: session.id,
    mode: gate === undefined ? 'standalone' : 'cluster',
    role: gate?.isReplica === true ? 'replica' : hasNoShard(gate) ? 'sentinel' : 'master',
    modules: [],
  });
}
