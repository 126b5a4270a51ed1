/**
 * HOTKEYS START: measures for a while which keys take the most time and the most bytes, as Redis 8.6 defines it.
 *
 * Every command is timed meanwhile, which makes a GET about a third slower. Time and bytes of a command with several
 * keys are divided among them. Memory: at most 0.4 MB.
 */
import { type KeyHash, keySlot, type RandomSource, SLOT_COUNT } from '../../base/index.js';
import { CommandKeys, type Request } from '../../resp/index.js';
import { TopKeys } from '../../store/index.js';
import type { CommandTraits } from '../command-facts/command-traits.js';
import type { Clock } from '../config/options.js';

export interface HotKeySessionOptions {
  readonly measuresCpu: boolean;
  readonly measuresNet: boolean;
  /** Length of the result. */
  readonly count: number;
  /** 0: until `stop`. */
  readonly durationMs: number;
  /** One in `sampleRatio` commands is recorded. */
  readonly sampleRatio: number;
  /** Undefined: all. */
  readonly slots: readonly number[] | undefined;
}

/** Microseconds and bytes of commands that access keys. */
class Totals {
  us = 0;
  bytes = 0;

  add(us: number, bytes: number): void {
    this.us += us;
    this.bytes += bytes;
  }
}

export class HotKeySession {
  readonly options: HotKeySessionOptions;
  readonly startedWallMs: number;
  readonly all = new Totals();
  /** The totals of the chosen slots. */
  readonly selected = new Totals();
  readonly sampled = new Totals();
  readonly #clock: Clock;
  readonly #hash: KeyHash;
  readonly #random: RandomSource;
  readonly #startedMs: number;
  readonly #startedCpu = process.cpuUsage();
  readonly #isSelected: Uint8Array | undefined;
  readonly #byTime: TopKeys;
  readonly #byBytes: TopKeys;
  readonly #keys = new CommandKeys();
  #end: { readonly ms: number; readonly cpu: NodeJS.CpuUsage } | undefined;

  constructor(options: HotKeySessionOptions, clock: Clock, hash: KeyHash, random: RandomSource) {
    this.options = options;
    this.#clock = clock;
    this.#hash = hash;
    this.#random = random;
    this.startedWallMs = clock.wallMs();
    this.#startedMs = clock.monotonicMs();
    this.#byTime = new TopKeys(random, 1);
    this.#byBytes = new TopKeys(random, 1);
    if (options.slots === undefined) return;
    this.#isSelected = new Uint8Array(SLOT_COUNT);
    for (const slot of options.slots) this.#isSelected[slot] = 1;
  }

  /** False after `stop`, and when the duration is over. */
  get isActive(): boolean {
    const { durationMs } = this.options;
    if (durationMs > 0 && this.durationMs >= durationMs) this.stop();
    return this.#end === undefined;
  }

  stop(): void {
    this.#end ??= { ms: this.#clock.monotonicMs(), cpu: process.cpuUsage(this.#startedCpu) };
  }

  get durationMs(): number {
    return Math.floor((this.#end?.ms ?? this.#clock.monotonicMs()) - this.#startedMs);
  }

  /** CPU time of the whole process. */
  get cpu(): NodeJS.CpuUsage {
    return this.#end?.cpu ?? process.cpuUsage(this.#startedCpu);
  }

  record(command: CommandTraits, request: Request, us: number, bytes: number): void {
    const count = this.#keys.locate(command.spec, request);
    if (count === 0) return;
    this.all.add(us, bytes);
    const { block, starts, lengths } = request;
    const indexes = this.#keys.arguments;
    const slot = this.#isSelected && keySlot(block, starts[indexes[0]], lengths[indexes[0]]);
    if (slot !== undefined && this.#isSelected?.[slot] === 0) return;
    this.selected.add(us, bytes);
    if (this.#random.below(this.options.sampleRatio) > 0) return;
    this.sampled.add(us, bytes);
    for (let i = 0; i < count; i++) {
      const at = starts[indexes[i]];
      const length = lengths[indexes[i]];
      const hash = this.#hash.hash(block, at, length, 0);
      for (const [table, amount] of [[this.#byTime, us] as const, [this.#byBytes, bytes] as const]) {
        const entry = table.add(hash, 0, block, at, length, amount / count);
        if (entry >= 0) table.sums[entry] += amount / count;
      }
    }
  }

  /** Keys with their microseconds or bytes, the highest first. What was not recorded is estimated. */
  top(
    by: 'time' | 'bytes',
    isShown: (key: string) => boolean = () => true,
  ): (readonly [key: string, amount: number])[] {
    const table = by === 'time' ? this.#byTime : this.#byBytes;
    const { sums } = table;
    const entries = table.named().sort((a, b) => sums[b] - sums[a]);
    const { count, sampleRatio } = this.options;
    return entries
      .filter((entry) => isShown(table.keyOf(entry).key))
      .slice(0, count)
      .map((entry) => [table.keyOf(entry).key, Math.max(1, Math.round(sums[entry] * sampleRatio))]);
  }
}
