/**
 * Spreads the reads of hot keys over all copies of their shard. The primary announces which keys are hot. Reading them
 * from a replica never returns stale values, because the primary does not acknowledge a write to a hot key until the
 * replicas have the change.
 *
 *   read of a hot key ──> two random copies ──> the one to which this client has fewer reads in flight
 */
import type { RandomSource } from '../../../base/index.js';
import type { EngineOptions, ReadHandler } from '../../drivers/engine.js';
import { leaseClock, type TimeSource } from '../../time/time-source.js';
import type { ReadPlan } from './cluster-read.js';
import type { ReadsFrom } from './cluster-routes.pure.js';
import { KnownHotKeys } from './known-hot-keys.pure.js';

export interface HotKeyReplicaReadsOptions extends Pick<EngineOptions, 'near'> {
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly reads: ReadsFrom;
}

export class HotKeyReplicaReads {
  readonly #options: HotKeyReplicaReadsOptions;
  /** Returns true if the node is connected. Otherwise, it starts a connection attempt unless one has already begun. */
  readonly #isReady: (node: number) => boolean;
  readonly #now: () => number;
  readonly #known = new KnownHotKeys();
  /** For each node, the number of reads of hot keys that are in flight. */
  readonly #reads = new Map<number, number>();

  constructor(options: HotKeyReplicaReadsOptions, isReady: (node: number) => boolean) {
    this.#options = options;
    this.#isReady = isReady;
    this.#now = leaseClock(options.time);
  }

  /** Replaces the list of hot keys that a primary has announced. */
  setHotKeys(primary: number, keys: readonly string[]): void {
    this.#known.learn(primary, keys);
  }

  /**
   * Plans the read of a hot key. The first element of `copies` is the primary. Returns undefined if the key is not hot,
   * or if only the primary can serve the read.
   */
  plan<R>(key: string, copies: readonly number[], handler: ReadHandler<R>): ReadPlan<R> | undefined {
    const [primary] = copies;
    if (this.#known.primaryOf(key) !== primary) return undefined;
    const { reads, near } = this.#options;
    // A value that will be stored in the near cache must be read from the primary, because only primaries send
    // invalidations.
    if (reads !== 'primary' || near?.insistsOn(key)) return undefined;
    const ready = copies.filter(this.#isReady);
    if (ready.length < 2) return undefined;
    const nowMs = this.#now();
    const isHotKey = this.#known.mayReadReplicas(primary, nowMs);
    const first = isHotKey ? this.#pickLessBusy(ready) : primary;
    const order = [first, ...copies.filter((copy) => copy !== first)];
    return { order, isHotKey, handler: this.#countInFlight(first, primary, nowMs, handler) };
  }

  /** Picks two nodes at random, and returns the one with fewer reads in flight. */
  #pickLessBusy(nodes: readonly number[]): number {
    const { random } = this.#options;
    const one = random.below(nodes.length);
    const other = (one + 1 + random.below(nodes.length - 1)) % nodes.length;
    return nodes[this.#readsAt(nodes[other]) < this.#readsAt(nodes[one]) ? other : one];
  }

  /**
   * Counts the read as in flight until it finishes. A reply from the primary also confirms that its list of hot keys is
   * still current.
   */
  #countInFlight<R>(node: number, primary: number, sentMs: number, handler: ReadHandler<R>): ReadHandler<R> {
    this.#reads.set(node, this.#readsAt(node) + 1);
    const end = (): void => void this.#reads.set(node, this.#readsAt(node) - 1);
    return {
      isUncounted: handler.isUncounted,
      onAnswer: (answer) => {
        end();
        if (answer.node === primary && answer.staleMs === undefined) this.#known.answered(primary, sentMs);
        return handler.onAnswer(answer);
      },
      onError: (error) => {
        end();
        return handler.onError(error);
      },
    };
  }

  #readsAt(node: number): number {
    return this.#reads.get(node) ?? 0;
  }
}
