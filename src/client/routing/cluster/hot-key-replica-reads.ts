/**
 * Reads of hot keys go to all copies of their shard. The primary says which keys these are, and lets replies to writes of
 * them wait until the replicas have the change.
 *
 *   read of a hot key ──> two random copies ──> the one with fewer reads of this client under way
 */
import type { RandomSource } from '../../../base/index.js';
import type { EngineOptions, ReadHandler } from '../../drivers/engine.js';
import { leaseClock, type TimeSource } from '../../time.js';
import type { ReadPlan } from './cluster-read.js';
import type { ReadsFrom } from './cluster-routes.pure.js';
import { KnownHotKeys } from './known-hot-keys.pure.js';

export interface CopyReadsOptions extends Pick<EngineOptions, 'isKeptNear' | 'tracks'> {
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly reads: ReadsFrom;
}

export class HotKeyReplicaReads {
  readonly #options: CopyReadsOptions;
  /** False while the node is being connected, which this call begins if necessary. */
  readonly #isReady: (node: number) => boolean;
  readonly #now: () => number;
  readonly #known = new KnownHotKeys();
  /** By node: reads of hot keys under way. */
  readonly #reads = new Map<number, number>();

  constructor(options: CopyReadsOptions, isReady: (node: number) => boolean) {
    this.#options = options;
    this.#isReady = isReady;
    this.#now = leaseClock(options.time);
  }

  /** The hot keys of a primary. */
  learn(primary: number, keys: readonly string[]): void {
    this.#known.learn(primary, keys);
  }

  /** `copies` begins with the primary. Undefined if the key is not hot, or if only the primary can be asked. */
  plan<R>(key: string, copies: readonly number[], reading: ReadHandler<R>): ReadPlan<R> | undefined {
    const [primary] = copies;
    if (this.#known.primaryOf(key) !== primary) return undefined;
    const { reads, isKeptNear, tracks } = this.#options;
    // Only primaries report changes of the values in a near cache.
    if (reads !== 'primary' || (isKeptNear?.(key) ?? tracks)) return undefined;
    const ready = copies.filter(this.#isReady);
    if (ready.length < 2) return undefined;
    const nowMs = this.#now();
    const isShared = this.#known.mayReadReplicas(primary, nowMs);
    const first = isShared ? this.#lessBusy(ready) : primary;
    const order = [first, ...copies.filter((copy) => copy !== first)];
    return { order, isShared, reading: this.#watched(first, primary, nowMs, reading) };
  }

  /** Picks two nodes at random, and returns the one with fewer reads under way. */
  #lessBusy(nodes: readonly number[]): number {
    const { random } = this.#options;
    const one = random.below(nodes.length);
    const other = (one + 1 + random.below(nodes.length - 1)) % nodes.length;
    return nodes[this.#readsAt(nodes[other]) < this.#readsAt(nodes[one]) ? other : one];
  }

  /** Counts the read until it has an outcome, and notes answers of the primary. */
  #watched<R>(node: number, primary: number, sentMs: number, reading: ReadHandler<R>): ReadHandler<R> {
    this.#reads.set(node, this.#readsAt(node) + 1);
    const end = (): void => void this.#reads.set(node, this.#readsAt(node) - 1);
    return {
      onAnswer: (answer) => {
        end();
        if (answer.node === primary && answer.staleMs === undefined) this.#known.answered(primary, sentMs);
        return reading.onAnswer(answer);
      },
      onError: (error) => {
        end();
        return reading.onError(error);
      },
    };
  }

  #readsAt(node: number): number {
    return this.#reads.get(node) ?? 0;
  }
}
