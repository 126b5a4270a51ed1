/** Tracks the clients that are blocked in a command, such as WAIT. */
import type { Outbox } from '../connection/outbox.js';
import { type BlockedCommand, Hold, type Session } from '../connection/session.js';

export interface WaitsNode {
  readonly outbox: Outbox;
  readonly cron: { wakeAt(timeMs: number): void };
  resumeLater(session: Session): void;
}

export class Waits {
  readonly #node: WaitsNode;
  readonly #waiting = new Set<Session>();

  constructor(node: WaitsNode) {
    this.#node = node;
  }

  get count(): number {
    return this.#waiting.size;
  }

  get timedCount(): number {
    let count = 0;
    for (const session of this.#waiting) {
      if (session.blocked !== undefined && session.blocked.deadlineMs !== Number.POSITIVE_INFINITY) count++;
    }
    return count;
  }

  block(session: Session, command: BlockedCommand): void {
    session.blocked = command;
    session.holds |= Hold.BLOCKED;
    this.#waiting.add(session);
    if (command.deadlineMs !== Number.POSITIVE_INFINITY) this.#node.cron.wakeAt(command.deadlineMs);
  }

  /** Implements CLIENT UNBLOCK. Returns whether the session was blocked. */
  unblock(session: Session, withError: boolean): boolean {
    const { blocked } = session;
    if (blocked === undefined) return false;
    if (!blocked.isMuted) {
      const out = this.#node.outbox.push(session);
      if (withError) out.error('UNBLOCKED client unblocked via CLIENT UNBLOCK');
      else blocked.timeOut(session);
    }
    this.#release(session);
    return true;
  }

  /** Called when the event that the session waits for may have happened. */
  askAgain(session: Session): void {
    const { blocked } = session;
    if (blocked?.askAgain === undefined) return;
    const { outbox } = this.#node;
    if (blocked.isMuted) {
      outbox.push(session);
      outbox.mute(session);
    }
    const isOver = blocked.askAgain();
    if (blocked.isMuted) outbox.unmute(session);
    if (!isOver) return;
    this.#release(session);
    outbox.answered(session);
  }

  check(nowMs: number): void {
    for (const session of [...this.#waiting]) {
      if (session.blocked !== undefined && session.blocked.deadlineMs <= nowMs) this.unblock(session, false);
    }
  }

  forget(session: Session): void {
    session.blocked = undefined;
    this.#waiting.delete(session);
  }

  #release(session: Session): void {
    this.forget(session);
    session.holds &= ~Hold.BLOCKED;
    this.#node.resumeLater(session);
  }
}
