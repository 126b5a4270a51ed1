/** MONITOR: shows executed commands, except administrative ones. The lines are replies, which can be muted. */
import { writeByteString } from '../../base/index.js';
import type { ReplyWriter, Request } from '../../resp/index.js';
import { type CommandTraits, Trait } from '../command-facts/command-traits.js';
import type { Clock } from '../config/options.js';
import type { Outbox } from '../connection/outbox.js';
import { Mode, NodeMode, ReplyMode, type Session } from '../connection/session.js';
import { quotedLength, writeQuoted } from '../quoting.js';
import { REDACTED, secretArguments } from './secrets.js';

const LINE_END = '\r\n';

export interface MonitorsNode {
  readonly clock: Clock;
  readonly outbox: Outbox;
  modes: number;
}

export class Monitors {
  readonly #node: MonitorsNode;
  readonly #sessions = new Set<Session>();

  constructor(node: MonitorsNode) {
    this.#node = node;
  }

  add(session: Session): void {
    session.modes |= Mode.MONITOR;
    this.#sessions.add(session);
    this.#node.modes |= NodeMode.MONITORED;
  }

  forget(session: Session): void {
    if (!this.#sessions.delete(session)) return;
    session.modes &= ~Mode.MONITOR;
    if (this.#sessions.size === 0) this.#node.modes &= ~NodeMode.MONITORED;
  }

  show(session: Session, command: CommandTraits, request: Request): void {
    if ((command.flags & Trait.SKIP_MONITOR) !== 0 || command.spec.flags.includes('admin')) return;
    this.#send(session, request, secretArguments(command, request));
  }

  /** Unlike other commands, EVAL is shown before it is executed, so that the commands of its script follow it. */
  showScript(session: Session, request: Request): void {
    if (this.#sessions.size > 0) this.#send(session, request, new Set());
  }

  #send(session: Session, request: Request, secret: ReadonlySet<number>): void {
    const head = `+${this.#time()} [${session.db} ${session.scriptFrom >= 0 ? 'lua' : session.address}]`;
    let length = head.length + LINE_END.length;
    for (let i = 0; i < request.count; i++) length += shownLength(request, i, secret);
    for (const monitor of this.#sessions) {
      if (isMuted(monitor, session)) continue;
      const out = this.#node.outbox.tryPush(monitor, length);
      if (out !== undefined) writeLine(out, length, head, request, secret);
    }
  }

  #time(): string {
    const wallMs = this.#node.clock.wallMs();
    const seconds = Math.floor(wallMs / 1000);
    return `${seconds}.${String(Math.floor((wallMs - seconds * 1000) * 1000)).padStart(6, '0')}`;
  }
}

function isMuted(monitor: Session, session: Session): boolean {
  if (monitor.unmuted !== undefined) return true;
  // Its own CLIENT REPLY SKIP applies only to the next command.
  const isAnnouncing = monitor === session && monitor.replyMode === ReplyMode.SKIP;
  return (monitor.modes & Mode.MUTED) !== 0 && !isAnnouncing;
}

function shownLength(request: Request, i: number, secret: ReadonlySet<number>): number {
  if (secret.has(i)) return ` "${REDACTED}"`.length;
  return 3 + quotedLength(request.block, request.starts[i], request.lengths[i]);
}

/** An argument may be as large as a value, so no string is created. */
function writeLine(
  out: ReplyWriter,
  length: number,
  head: string,
  request: Request,
  secret: ReadonlySet<number>,
): void {
  let at = out.reserve(length);
  const { block } = out;
  const put = (text: string) => {
    writeByteString(block, at, text);
    at += text.length;
  };
  put(head);
  for (let i = 0; i < request.count; i++) {
    put(' "');
    if (secret.has(i)) put(REDACTED);
    else at = writeQuoted(block, at, request.block, request.starts[i], request.lengths[i]);
    put('"');
  }
  put(LINE_END);
  out.advance(length);
}
