/** Formats a client's line in CLIENT LIST, with the fields in the same order as in Redis. */
import type { Request } from '../../resp/index.js';
import type { CommandSession } from '../dispatch/command-node.js';
import { clientBytes, connectionBytes } from './limits.js';
import { unsentBytes } from './outbox.js';
import { Hold, Mode, type Session } from './session.js';

export type ClientType = 'normal' | 'replica' | 'pubsub' | 'master';

/** As in Redis, monitors are normal clients. */
export function clientType(session: Session): ClientType {
  return session.subscriptions === undefined ? 'normal' : 'pubsub';
}

export function parseClientType(text: string): ClientType | undefined {
  const type = text.toLowerCase();
  if (type === 'slave') return 'replica';
  return type === 'normal' || type === 'replica' || type === 'pubsub' || type === 'master' ? type : undefined;
}

/** Redis reports output as `omem` only if it is larger than this. */
const OWN_BUFFER_BYTES = 16 * 1024;

export function clientLine(session: CommandSession): string {
  const { node, subscriptions, transaction, reader, out } = session;
  const isAsking = session === node.current;
  const pending = reader.pendingBytes;
  const unsent = unsentBytes(session);
  const isBacklog = session.inFlightBytes > 0 || unsent > OWN_BUFFER_BYTES;
  const fields: Readonly<Record<string, string | number>> = {
    id: session.id,
    addr: session.address,
    laddr: session.localAddress,
    fd: -1,
    name: session.name,
    age: seconds(node.tickMs - session.connectedAtMs),
    idle: seconds(node.tickMs - session.lastActiveMs),
    flags: flagsOf(session),
    db: session.db,
    sub: subscriptions?.channel.size ?? 0,
    psub: subscriptions?.pattern.size ?? 0,
    ssub: subscriptions?.shard.size ?? 0,
    multi: transaction?.commands.length ?? -1,
    qbuf: Math.max(pending, isAsking ? session.receivedBytes : 0),
    'qbuf-free': reader.pendingCapacity - pending,
    'argv-mem': isAsking ? argumentBytes(reader.request) : (session.postponed?.block.bytes.length ?? 0),
    'multi-mem': transaction?.bytes ?? 0,
    rbs: out.block.bytes.length,
    rbp: out.length,
    obl: isBacklog ? 0 : unsent,
    oll: isBacklog ? (session.inFlightBytes > 0 ? 1 : 0) + (out.length > 0 ? 1 : 0) : 0,
    omem: isBacklog ? unsent : 0,
    'tot-mem': connectionBytes(node.options) + clientBytes(session),
    events: `${session.socket.isPaused() ? '' : 'r'}${session.inFlightBytes > 0 ? 'w' : ''}`,
    cmd: session.lastCommand?.name ?? 'NULL',
    user: session.user.name,
    redir: redirectOf(session),
    resp: session.protocol,
    'lib-name': session.libName,
    'lib-ver': session.libVersion,
  };
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');
}

function argumentBytes({ lengths, count }: Request): number {
  let bytes = 0;
  for (let i = 0; i < count; i++) bytes += lengths[i];
  return bytes;
}

function flagsOf(session: Session): string {
  const { modes, holds, tracking } = session;
  let flags = '';
  if ((modes & Mode.MONITOR) !== 0) flags += 'O';
  if (session.subscriptions !== undefined) flags += 'P';
  if (session.transaction !== undefined) flags += 'x';
  if ((holds & (Hold.BLOCKED | Hold.PAUSED)) !== 0) flags += 'b';
  if (tracking !== undefined) flags += 't';
  if (tracking?.brokenRedirect === true) flags += 'R';
  if (tracking?.broadcast === true) flags += 'B';
  if (session.watched?.broken === true) flags += 'd';
  if (session.closeAfterReply) flags += 'c';
  if (session.readOnly) flags += 'r';
  if (session.noEvict) flags += 'e';
  if ((modes & Mode.NO_TOUCH) !== 0) flags += 'T';
  return flags === '' ? 'N' : flags;
}

/** Returns the id of the client that receives the invalidations: 0 for the session itself, and -1 without tracking. */
export function redirectOf(session: Session): number {
  return session.tracking === undefined ? -1 : session.tracking.redirect;
}

function seconds(ms: number): number {
  return Math.max(0, Math.floor(ms / 1000));
}
