/** The faults, and what each may cost: the length of the gap, and acknowledged writes. */
import type { ChaosNode } from './nodes.js';
import { DONE, type Operation, READ } from './operations.js';

export const faultNames = [
  'kill',
  'bounce',
  'stop',
  'cut',
  'mute',
  'deaf',
  'slow',
  'term',
  'full-disk',
  'restart-all',
  'resize',
  'resize-kill',
  'resize-cut',
  'resize-stop',
] as const;
export type FaultName = (typeof faultNames)[number];

export const faultWords: Readonly<Record<FaultName, string>> = {
  kill: 'kills a primary, and restarts it when its shard accepts writes again',
  bounce: 'kills a primary, and restarts it at once',
  stop: 'stops a primary with SIGSTOP, and later continues it',
  cut: 'cuts a primary and a client off from all others',
  mute: 'loses all messages from a primary',
  deaf: 'loses all messages to a primary',
  slow: 'makes the network of a primary slow and lossy',
  term: 'stops a primary with SIGTERM, so that it hands over',
  'full-disk': 'fills the disk of one node, and kills the primary of another shard',
  'restart-all': 'kills and restarts all nodes, which loses all data',
  resize: 'removes the third shard, or adds it again if it is missing',
  'resize-kill': 'resizes, and kills the source or the target of a move',
  'resize-cut': 'resizes, and cuts off the source or the target of a move',
  'resize-stop': 'resizes, and stops the source or the target of a move',
};

export function resizes(name: FaultName): boolean {
  return name.startsWith('resize');
}

/** `maxUnreplicated`: plain acknowledged writes of this time may be lost. */
const MAX_BEHIND_MS = 1000;

/** With the clock of the operations. */
export interface Fault {
  readonly name: FaultName;
  /** The group of keys whose clients are watched (see keys.ts). */
  readonly shard: number;
  /** All groups of keys that the node had, or was about to get, as a primary. */
  readonly affected: readonly number[];
  readonly node: number;
  /** It happened between these two. */
  readonly fromNs: number;
  readonly toNs: number;
  /** When the cluster was healthy again. */
  readonly healedNs: number;
  /** A replica was in sync. Not so if it was removed from the set right before the fault. */
  readonly hadHeir: boolean;
  /** No replica was promoted in time, so the shard started empty. */
  readonly beganAnew: boolean;
}

/** The primary that a fault strikes. */
export interface Victim extends Pick<Fault, 'shard' | 'affected'> {
  readonly primary: ChaosNode;
}

type FaultBegun = Pick<Fault, 'name' | 'shard' | 'node' | 'fromNs'>;

/** Whether the fault of its shard may have lost this acknowledged write. */
export function mayLose(fault: Fault, one: Operation, acksAll: boolean): boolean {
  if (fault.name === 'restart-all' || fault.beganAnew) return one.startNs < fault.healedNs;
  // A hand-over loses nothing, and neither does a move.
  if (acksAll || fault.name === 'term' || fault.name === 'resize') return false;
  return one.endNs >= fault.fromNs - MAX_BEHIND_MS * 1e6 && one.startNs <= fault.toNs + MAX_BEHIND_MS * 1e6;
}

/** The cost of a fault for the clients of its shard. */
export class Cost {
  readonly #fault: FaultBegun;
  readonly #writeEndsNs: number[] = [];
  /** For reads that began soon after the fault, by any node. */
  readonly readMs: number[] = [];
  #firstElsewhereNs = Number.POSITIVE_INFINITY;

  constructor(fault: FaultBegun) {
    this.#fault = fault;
  }

  /** Of the shard, by clients that reach a majority. */
  take(one: Operation): void {
    const { fromNs, node } = this.#fault;
    if (one.startNs < fromNs) return;
    if (one.kind === READ) {
      if (one.startNs < fromNs + READS_MS * 1e6) this.readMs.push((one.endNs - one.startNs) / 1e6);
      return;
    }
    if (one.outcome !== DONE) return;
    this.#writeEndsNs.push(one.endNs);
    if (one.node !== node) this.#firstElsewhereNs = Math.min(this.#firstElsewhereNs, one.endNs);
  }

  /** Another node has executed a write. */
  get isTakenOver(): boolean {
    return this.#firstElsewhereNs < Number.POSITIVE_INFINITY;
  }

  /**
   * Until the first write on another node; after a hand-over, in a resize or without a failover, the longest time
   * without a write.
   */
  gapMs(untilNs: number): number {
    const { name, fromNs } = this.#fault;
    if (this.isTakenOver && name !== 'term' && !resizes(name)) return (this.#firstElsewhereNs - fromNs) / 1e6;
    return this.#longestGapMs(untilNs);
  }

  #longestGapMs(untilNs: number): number {
    const ends = this.#writeEndsNs.filter((ns) => ns < untilNs).sort((a, b) => a - b);
    let longest = 0;
    let before = this.#fault.fromNs;
    for (const ns of [...ends, untilNs]) {
      longest = Math.max(longest, ns - before);
      before = ns;
    }
    return longest / 1e6;
  }
}

/** Longer than any allowed gap. */
const READS_MS = 5000;
