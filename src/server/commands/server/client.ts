import type { Request, SubcommandName } from '../../../resp/index.js';
import { clientLine, clientType, parseClientType } from '../../connection/client-line.js';
import { Mode, muteReplies, ReplyMode } from '../../connection/session.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors, fail, subcommandSyntax } from '../errors.js';
import { killClients } from './client-kill.js';
import { isPrintable, setName, unmuteReplies } from './connection.js';

/** Each line of CLIENT LIST includes them. */
const MAX_INFO_BYTES = 256;
const MAX_TIME_MS = 2 ** 63;

export const clientHandlers = {
  'client|id': (session) => session.out.integer(session.id),

  'client|info': (session) => session.out.verbatim('txt', `${clientLine(session)}\n`),

  /** CLIENT LIST [TYPE type | ID id ...]. */
  'client|list'(session, request) {
    const { sessions } = session.node;
    let chosen: Iterable<CommandSession>;
    if (request.count === 2) {
      chosen = sessions.all();
    } else if (request.count === 4 && request.is(2, 'TYPE')) {
      const type = parseClientType(request.text(3));
      if (type === undefined) return session.out.error(`ERR Unknown client type '${request.text(3)}'`);
      chosen = [...sessions.all()].filter((one) => clientType(one) === type);
    } else if (request.count > 3 && request.is(2, 'ID')) {
      const found = findByIds(session, request);
      if (found === undefined) return;
      chosen = found;
    } else return session.out.error(errors.syntax);
    let text = '';
    for (const one of chosen) text += `${clientLine(one)}\n`;
    session.out.verbatim('txt', text);
  },

  'client|kill': killClients,

  'client|getname'(session) {
    if (session.name === '') session.out.nil();
    else session.out.bulkText(session.name);
  },

  'client|setname'(session, request) {
    if (setName(session, request.text(2))) session.out.ok();
  },

  /** CLIENT SETINFO LIB-NAME name | LIB-VER version. */
  'client|setinfo'(session, request) {
    const isName = request.is(2, 'LIB-NAME');
    const value = request.text(3);
    const what = isName ? 'lib-name' : 'lib-ver';
    if (!isName && !request.is(2, 'LIB-VER'))
      return session.out.error(`ERR Unrecognized option '${request.text(2)}'`);
    if (!isPrintable(value) || value.length > MAX_INFO_BYTES)
      return session.out.error(`ERR ${what} cannot contain spaces, newlines or special characters.`);
    if (isName) session.libName = value;
    else session.libVersion = value;
    session.out.ok();
  },

  'client|reply'(session, request) {
    if (request.is(2, 'ON')) {
      unmuteReplies(session);
      session.out.ok();
    } else if (request.is(2, 'OFF')) {
      muteReplies(session, ReplyMode.OFF);
    } else if (request.is(2, 'SKIP')) {
      if (session.replyMode !== ReplyMode.OFF) muteReplies(session, ReplyMode.SKIP);
    } else {
      session.out.error(errors.syntax);
    }
  },

  'client|no-evict'(session, request) {
    const value = onOrOff(session, request);
    if (value === undefined) return;
    session.noEvict = value;
    session.out.ok();
  },

  'client|no-touch'(session, request) {
    const value = onOrOff(session, request);
    if (value === undefined) return;
    session.modes = value ? session.modes | Mode.NO_TOUCH : session.modes & ~Mode.NO_TOUCH;
    session.out.ok();
  },

  /** CLIENT PAUSE milliseconds [WRITE | ALL]. */
  'client|pause'(session, request) {
    const { out, node } = session;
    if (request.count > 4) return out.error(subcommandSyntax(request));
    const isWrite = request.count === 4 && request.is(3, 'WRITE');
    if (request.count === 4 && !isWrite && !request.is(3, 'ALL'))
      return out.error('ERR CLIENT PAUSE mode must be WRITE or ALL');
    const timeoutMs = timeoutArgument(session, request, 2);
    if (timeoutMs === undefined) return;
    // Redis overflows for later times, and then replies OK without pausing.
    if (node.clock.wallMs() + timeoutMs < MAX_TIME_MS) node.pauses.pause(timeoutMs, !isWrite);
    out.ok();
  },

  'client|unpause'(session) {
    session.node.pauses.unpause();
    session.out.ok();
  },

  /** CLIENT UNBLOCK id [TIMEOUT | ERROR]. */
  'client|unblock'(session, request) {
    const { out, node } = session;
    if (request.count > 4) return out.error(subcommandSyntax(request));
    const isError = request.count === 4 && request.is(3, 'ERROR');
    if (request.count === 4 && !isError && !request.is(3, 'TIMEOUT'))
      return out.error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
    const id = request.bigInteger(2);
    if (id === undefined) return out.error(errors.notInteger);
    const target = node.sessions.find(Number(id));
    out.integer(target !== undefined && node.waits.unblock(target, isError) ? 1 : 0);
  },
} satisfies Partial<Record<SubcommandName<'client'>, Handler>>;

function onOrOff(session: CommandSession, request: Request): boolean | undefined {
  if (request.is(2, 'ON')) return true;
  if (request.is(2, 'OFF')) return false;
  return fail(session, errors.syntax);
}

/** Each client is listed once, so that repeating an id cannot make the reply arbitrarily large. */
function findByIds(session: CommandSession, request: Request): Set<CommandSession> | undefined {
  const found = new Set<CommandSession>();
  for (let i = 3; i < request.count; i++) {
    const id = request.bigInteger(i);
    if (id === undefined) return fail(session, 'ERR Invalid client ID');
    const one = session.node.sessions.find(Number(id));
    if (one !== undefined) found.add(one);
  }
  return found;
}

export function timeoutArgument(session: CommandSession, request: Request, i: number): number | undefined {
  const timeout = request.bigInteger(i);
  if (timeout === undefined) return fail(session, 'ERR timeout is not an integer or out of range');
  if (timeout < 0n) return fail(session, 'ERR timeout is negative');
  return Number(timeout);
}
