/**
 * Parses and executes the requests in the bytes that a client has sent.
 *
 *   receive(bytes) --> feed --> [ batch | next --> dispatch ]* --> keep the rest --> outbox
 *
 * Execution stops while the session has a `Hold`, and continues with `resume`. Each call of `receive` or `resume` is one
 * event, which reads the wall clock once.
 */
import type { Block } from '../../base/index.js';
import { FAILED, READY } from '../../resp/index.js';
import { FLUSH_BYTES, OutputOverflow, unsentBytes } from '../connection/outbox.js';
import { Hold } from '../connection/session.js';
import { Batch, TURN_MS } from './batch.js';
import type { CommandNode, CommandSession } from './command-node.js';
import { dispatch } from './dispatch.js';

/** The number of requests between two readings of the clock. */
const READ_CLOCK_EVERY = 16;
/**
 * Output above this size is written before the client's memory is counted. Smaller output waits for the end of the
 * event loop iteration.
 */
const MOST_COUNTED_BYTES = 16 * 1024;

type IntakeNode = Pick<
  CommandNode,
  | 'clock'
  | 'collections'
  | 'log'
  | 'stats'
  | 'limits'
  | 'outbox'
  | 'pauses'
  | 'sessions'
  | 'tickMs'
  | 'measuredMs'
  | 'beginEvent'
  | 'endEvent'
  | 'endRead'
>;

export class Intake {
  readonly #node: IntakeNode;
  readonly #batch = new Batch();

  constructor(node: IntakeNode) {
    this.#node = node;
  }

  /** Processes the first `end` bytes of `block`. The caller may overwrite them afterwards. */
  receive(session: CommandSession, block: Block, end: number): void {
    if ((session.holds & Hold.CLOSING) !== 0) return;
    const node = this.#node;
    node.stats.bytesIn += end;
    session.lastActiveMs = node.tickMs;
    session.receivedBytes = end;
    session.reader.feed(block, 0, end);
    if (session.holds !== 0) {
      session.reader.keep();
      node.limits.inputKept(session);
      return;
    }
    node.beginEvent(session);
    this.#execute(session);
    node.endRead(session);
  }

  /** Reads nothing more from a client until the other clients have had their turn. */
  pauseForOthers(session: CommandSession): void {
    if (session.holds !== 0 || session.closed) return;
    session.socket.pause();
    this.#endTurn(session);
  }

  /** Called when the client has closed its side. Its remaining requests are still executed if their hold ends soon. */
  end(session: CommandSession): void {
    if (session.closed) return;
    session.inputEnded = true;
    if (this.#endsSoon(session)) return;
    this.#node.sessions.closeAfterReply(session);
    this.#node.outbox.release(session);
  }

  /** Resumes the session's requests, unless the session still has another hold. */
  resume(session: CommandSession): void {
    if (session.holds !== 0 || session.closed) return;
    const node = this.#node;
    node.beginEvent(session);
    if (session.socket.isPaused()) session.socket.resume();
    this.#execute(session);
    node.endEvent();
  }

  #execute(session: CommandSession): void {
    const outbox = this.#node.outbox;
    const reader = session.reader;
    let untilReading = READ_CLOCK_EVERY;
    let untilMs = Number.POSITIVE_INFINITY;
    outbox.push(session);
    try {
      const { postponed } = session;
      session.postponed = undefined;
      if (postponed !== undefined) dispatch(session, postponed);
      while (session.holds === 0 && reader.hasMore) {
        const executed = this.#executeNext(session);
        if (executed === 0) break;
        if (session.out.length >= FLUSH_BYTES) outbox.write(session);
        untilReading -= executed;
        if (untilReading > 0 && this.#node.measuredMs < TURN_MS) continue;
        untilReading = READ_CLOCK_EVERY;
        const nowMs = this.#node.clock.monotonicMs();
        if (untilMs === Number.POSITIVE_INFINITY) untilMs = nowMs + TURN_MS - this.#node.measuredMs;
        if (nowMs >= untilMs && session.holds === 0) this.#endTurn(session);
      }
    } catch (error) {
      if (!(error instanceof OutputOverflow)) throw error;
      this.#node.collections.largeEditStartMs = undefined;
      this.#node.limits.overflowed(session);
    }
    if (session.closed) {
      outbox.discarded.reset();
      return;
    }
    reader.keep();
    if (session.inputEnded && !this.#endsSoon(session)) this.#node.sessions.closeAfterReply(session);
    if (reader.pendingBytes === 0 && session.accountedBytes === 0 && session.postponed === undefined) return;
    if (unsentBytes(session) > MOST_COUNTED_BYTES) outbox.write(session);
    if (!session.closed) this.#node.limits.inputKept(session);
  }

  /** Executes a batch of requests or a single one. Returns their number, which is 0 if no request is complete. */
  #executeNext(session: CommandSession): number {
    const { reader } = session;
    if (reader.giveTo(this.#batch, session)) return this.#batch.executed;
    const result = reader.next();
    if (result === FAILED) this.#refuse(session, reader.error as string);
    if (result !== READY) return 0;
    dispatch(session, reader.request);
    return 1;
  }

  /** Holds the session until the other clients have had their turn. */
  #endTurn(session: CommandSession): void {
    session.holds |= Hold.TURN;
    session.turns++;
    setImmediate(() => {
      session.holds &= ~Hold.TURN;
      session.lastActiveMs = this.#node.tickMs;
      this.resume(session);
    });
  }

  /** Whether the holds of the session end soon by themselves, unlike a CLIENT PAUSE. */
  #endsSoon({ holds }: CommandSession): boolean {
    if ((holds & (Hold.OUTPUT | Hold.TURN)) !== 0) return true;
    return (holds & Hold.PAUSED) !== 0 && !this.#node.pauses.isActive;
  }

  #refuse(session: CommandSession, reason: string): void {
    session.out.error(`ERR ${reason}`);
    this.#node.stats.protocolErrors++;
    this.#node.stats.countError('ERR');
    this.#node.log.debug('Disconnected a client because of a protocol error.', {
      client: session.id,
      address: session.address,
      reason,
    });
    this.#node.sessions.closeAfterReply(session);
  }
}
