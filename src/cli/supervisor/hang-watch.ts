/**
 * Decides when a node hangs. A node sends a heartbeat every second from the thread that executes commands.
 *
 * The watch counts the ticks of the supervisor's timer instead of reading a clock. A pause of the supervisor or of the
 * whole machine is a single tick, however long it lasts, so it is not held against the node.
 */
export const HEARTBEAT_MS = 1000;
/** The supervisor logs a node that has been silent for this many ticks. */
export const SUSPECT_TICKS = 5;
/** It kills the node after this many. */
export const HUNG_TICKS = 30;
/** A process that is still there this many ticks after SIGKILL is stuck in the kernel, for example on a hung disk. */
export const STUCK_TICKS = 30;

export type HangVerdict = 'suspect' | 'hung' | 'stuck';

export class HangWatch {
  #silentTicks = 0;

  get isStuck(): boolean {
    return this.#silentTicks >= HUNG_TICKS + STUCK_TICKS;
  }

  /** Records a heartbeat, and returns true if the node was suspect. */
  heard(): boolean {
    if (this.#silentTicks >= HUNG_TICKS) return false;
    const wasSuspect = this.#silentTicks >= SUSPECT_TICKS;
    this.#silentTicks = 0;
    return wasSuspect;
  }

  /** Returns a verdict on the tick on which it is reached. */
  tick(): HangVerdict | undefined {
    const ticks = ++this.#silentTicks;
    if (ticks === SUSPECT_TICKS) return 'suspect';
    if (ticks === HUNG_TICKS) return 'hung';
    return ticks === HUNG_TICKS + STUCK_TICKS ? 'stuck' : undefined;
  }
}
