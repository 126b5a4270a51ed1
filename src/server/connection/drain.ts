/**
 * Ends all sessions without losing a request that has arrived, or its reply.
 *
 *   served --quiet, or SERVING_SHARE of the time is over--> replies sent --> lingering (lingering.ts) --> closed
 *
 * A client is quiet when it sends less than one small read (64 KB) per look on average, so that nothing of it is left in the
 * kernel's buffers. Sessions that receive pushes are ended last. At the deadline all are closed.
 */
import { setImmediate, setTimeout } from 'node:timers/promises';
import type { CommandNode } from '../dispatch/command-node.js';
import { READ_BYTES } from './read-size.js';
import { Hold, Mode, type Session } from './session.js';

const LOOK_MS = 10;
/** On a busy machine sent bytes may arrive this late. */
const QUIET_LOOKS = 10;
/** The rest is left for clients to read their replies. */
const SERVING_SHARE = 0.5;

type DrainNode = Pick<CommandNode, 'options' | 'clock' | 'sessions' | 'outbox' | 'pauses' | 'endEvent'>;

/** Resolves when all connections are closed, at the latest after `drainTimeoutMs` or `mostMs`. */
export async function drain(node: DrainNode, mostMs = Number.POSITIVE_INFINITY): Promise<void> {
  const { clock, sessions } = node;
  const startMs = clock.monotonicMs();
  const limitMs = Math.min(node.options.drainTimeoutMs, mostMs);
  const deadlineMs = startMs + limitMs;
  const servingEndsMs = startMs + limitMs * SERVING_SHARE;
  const quietClients = new QuietClients();
  sessions.lingers = true;
  let nowMs = startMs;
  do {
    node.pauses.unpause();
    node.endEvent();
    await setTimeout(Math.min(LOOK_MS, deadlineMs - nowMs));
    // Bytes that arrived while the event loop was busy are read in its next turn.
    await setImmediate();
    nowMs = clock.monotonicMs();
    endQuiet(node, quietClients, nowMs >= servingEndsMs);
    sessions.lingering.closeQuiet(nowMs);
  } while (sessions.size + sessions.lingering.size > 0 && nowMs < deadlineMs);
}

function endQuiet(node: DrainNode, quietClients: QuietClients, isTimeUp: boolean): void {
  const served = [...node.sessions.all()].filter((session) => !session.closeAfterReply);
  const quiet = served.filter((session) => quietClients.isQuiet(session) || isTimeUp);
  const areAllQuiet = quiet.length === served.length;
  for (const session of quiet) {
    if (!areAllQuiet && receivesPushes(session)) continue;
    node.sessions.closeAfterReply(session);
    node.outbox.release(session);
  }
}

class QuietClients {
  readonly #seen = new Map<Session, { turns: number; readonly bytes: number[] }>();

  /** Must be called once per look. */
  isQuiet(session: Session): boolean {
    const { turns, socket } = session;
    let seen = this.#seen.get(session);
    if (seen === undefined) this.#seen.set(session, (seen = { turns, bytes: [] }));
    // Requests wait, here or in the kernel.
    const waits = (session.holds & Hold.OUTPUT) !== 0 || session.postponed !== undefined;
    if (waits || turns !== seen.turns) seen.bytes.length = 0;
    seen.turns = turns;
    seen.bytes.push(socket.bytesRead);
    const before = seen.bytes.length > QUIET_LOOKS ? seen.bytes.shift() : undefined;
    return before !== undefined && socket.bytesRead - before < QUIET_LOOKS * READ_BYTES;
  }
}

function receivesPushes(session: Session): boolean {
  return (
    session.subscriptions !== undefined ||
    session.tracking !== undefined ||
    (session.modes & Mode.MONITOR) !== 0
  );
}
