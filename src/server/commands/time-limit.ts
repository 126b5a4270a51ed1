/**
 * Stops a command whose work is not bounded by the size of its request, such as KEYS, before it costs a cluster node its
 * write lease. A command can be stopped only while it has changed nothing. Standalone nodes have no limit.
 */
import { MAX_EVENT_MS } from '../cluster/thread/hang-detector.js';
import type { CommandNode } from '../dispatch/command-node.js';

/** The commands of a transaction share this time. The rest of the event is left for those that cannot be stopped. */
const MAX_COMMAND_MS = MAX_EVENT_MS / 3;
/** The clock is read after this much work, which usually takes well under a millisecond. */
const BYTES_PER_READING = 32 * 1024;
/** A step counts as this many bytes in addition to those that it processes. */
const STEP_BYTES = 64;

export class TimeLimit {
  readonly #node: CommandNode;
  readonly #limitMs: number;
  readonly #endMs: number;
  #bytes = 0;
  #isReached = false;

  /** By default, the limit is what is left of MAX_COMMAND_MS. */
  constructor(node: CommandNode, limitMs?: number) {
    this.#node = node;
    this.#limitMs = limitMs ?? (node.gate === undefined ? Number.POSITIVE_INFINITY : MAX_COMMAND_MS);
    this.#endMs = node.clock.monotonicMs() + this.#limitMs - (limitMs === undefined ? node.measuredMs : 0);
  }

  /** Counts a step that has processed this many bytes, and returns whether the time is over. */
  isReachedAfter(bytes: number): boolean {
    this.#bytes += STEP_BYTES + bytes;
    if (this.#bytes >= BYTES_PER_READING) {
      this.#bytes = 0;
      this.#isReached = this.#node.clock.monotonicMs() >= this.#endMs;
    }
    return this.#isReached;
  }

  error(command: string, remedy: string): string {
    return `ERR ${command} was stopped, because a command or transaction may block a cluster node for at most ${this.#limitMs} ms. ${remedy}`;
  }
}
