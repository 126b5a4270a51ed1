/**
 * CLIENT PAUSE: all requests, or only writes and PUBLISH, wait for some time. So do requests that wait for the cluster.
 * A session keeps its first such request, and executes nothing until the pause ends.
 */
import type { Request } from '../../resp/index.js';
import type { Store } from '../../store/index.js';
import { type CommandTraits, Trait } from '../command-facts/command-traits.js';
import type { Clock } from '../config/options.js';
import { Hold, NodeMode, type Session } from '../connection/session.js';

const CHANGES = Trait.WRITE | Trait.PUBLISHES;

export interface PausesNode {
  readonly clock: Clock;
  readonly store: Store;
  readonly cron: { wakeAt(timeMs: number): void };
  modes: number;
  resumeLater(session: Session): void;
}

export class Pauses {
  #untilMs = 0;
  #catchesAll = false;
  readonly #node: PausesNode;
  readonly #waiting = new Set<Session>();

  constructor(node: PausesNode) {
    this.#node = node;
  }

  get isActive(): boolean {
    return (this.#node.modes & NodeMode.PAUSED) !== 0;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** A second pause does not shorten or weaken the first. */
  pause(durationMs: number, catchesAll: boolean): void {
    const untilMs = this.#node.clock.monotonicMs() + durationMs;
    this.#untilMs = this.isActive ? Math.max(this.#untilMs, untilMs) : untilMs;
    this.#catchesAll = catchesAll || (this.isActive && this.#catchesAll);
    this.#node.modes |= NodeMode.PAUSED;
    // Expired keys are hidden, but deleting them would be a write.
    this.#node.store.isExpiryPaused = true;
    this.#node.cron.wakeAt(this.#untilMs);
  }

  unpause(): void {
    if (!this.isActive) return;
    this.#node.modes &= ~NodeMode.PAUSED;
    this.#node.store.isExpiryPaused = false;
    this.release();
  }

  /** Requests are postponed again if a reason is left. */
  release(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const session of waiting) {
      session.holds &= ~Hold.PAUSED;
      this.#node.resumeLater(session);
    }
  }

  check(nowMs: number): void {
    if (this.isActive && nowMs >= this.#untilMs) this.unpause();
  }

  catches(session: Session, command: CommandTraits): boolean {
    if (this.#node.clock.monotonicMs() >= this.#untilMs) {
      this.unpause();
      return false;
    }
    if (this.#catchesAll || (command.flags & CHANGES) !== 0) return true;
    const queued = session.transaction?.commands;
    return (
      command.name === 'exec' && queued !== undefined && queued.some((one) => (one.flags & CHANGES) !== 0)
    );
  }

  postpone(session: Session, request: Request): void {
    session.postponed = request.copy();
    session.holds |= Hold.PAUSED;
    this.#waiting.add(session);
  }

  forget(session: Session): void {
    this.#waiting.delete(session);
  }
}
