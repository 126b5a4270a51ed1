/**
 * The disk of a host. It keeps one record, replaced as a whole by writing a temporary file and renaming it. Writes are
 * done in order. At a crash the current one is lost, torn, or kept without confirmation, and later ones have not
 * begun. Confirmed data is lost only by `wipe` and `flip`.
 */
import { assert, type Random } from '#layers/base';
import type { DiskContents } from './program.js';
import { chance } from './random-streams.js';

const SLOW_FACTOR = 10;
/** Share of slow writes. */
const TAIL_PERMILLE = 100;
const TAIL_FACTOR = 10;
const MAX_WRITE_US = 3_000_000;
/** After faults have ended. */
const HEALED_US = 5000;
/** Probability that a write is kept although it reported an error. */
const KEPT_IN_ERROR = 0.25;
const MAX_WRITES = 10_000;

interface Write<D> {
  readonly number: number;
  readonly state: D;
}

/** The write during which the host crashed. */
export type CrashedWrite = 'none' | 'lost' | 'torn' | 'kept';

export class SimDisk<D> {
  readonly #random: Random;
  #diskUs: number;
  #kept: D | undefined;
  #isDamaged = false;
  #hasTornWrite = false;
  #writes: Write<D>[] = [];
  #busyUntilUs = 0;
  #slow = 0;
  #full = 0;
  #errors = 0;
  #lastNumber = 0;

  constructor(random: Random, diskUs: number) {
    this.#random = random;
    this.#diskUs = diskUs;
  }

  /** Returns when the write will be over. */
  begin(state: D, number: number, nowUs: number): number {
    assert(number > this.#lastNumber, `persist ${number} after ${this.#lastNumber}: numbers must rise`);
    assert(this.#writes.length < MAX_WRITES, `${MAX_WRITES} writes wait for the disk`);
    this.#lastNumber = number;
    this.#writes.push({ number, state });
    let writeUs = 1 + this.#random.below(this.#diskUs);
    if (this.#random.below(1000) < TAIL_PERMILLE) writeUs *= TAIL_FACTOR;
    if (this.#slow > 0) writeUs *= SLOW_FACTOR;
    this.#busyUntilUs = Math.max(nowUs, this.#busyUntilUs) + Math.min(writeUs, MAX_WRITE_US);
    return this.#busyUntilUs;
  }

  /** The oldest write is over. Returns whether it succeeded. */
  complete(number: number): boolean {
    const write = this.#writes.shift();
    assert(write?.number === number, `persist ${number} is not the one under way`);
    if (this.#full > 0) return false;
    if (this.#errors > 0) {
      this.#errors--;
      if (chance(this.#random, KEPT_IN_ERROR)) this.#kept = write.state;
      return false;
    }
    this.#kept = write.state;
    return true;
  }

  crash(nowUs: number): CrashedWrite {
    const write = this.#writes.at(0);
    this.#writes = [];
    this.#busyUntilUs = nowUs;
    this.#lastNumber = 0;
    this.#hasTornWrite = false;
    if (write === undefined) return 'none';
    const fate = this.#random.below(3);
    if (fate === 0) return 'lost';
    if (fate === 1) {
      this.#hasTornWrite = true;
      return 'torn';
    }
    if (this.#full === 0) this.#kept = write.state;
    return this.#full === 0 ? 'kept' : 'lost';
  }

  /** A new disk. */
  wipe(): void {
    this.#kept = undefined;
    this.#isDamaged = false;
    this.#hasTornWrite = false;
  }

  /** One bit changes; the next start finds the damage. */
  flip(): void {
    this.#isDamaged = true;
  }

  get isDamaged(): boolean {
    return this.#isDamaged;
  }

  contents(): DiskContents<D> {
    if (this.#isDamaged) return { kind: 'damaged' };
    const hasTornWrite = this.#hasTornWrite;
    return this.#kept === undefined
      ? { kind: 'empty', hasTornWrite }
      : { kind: 'kept', state: this.#kept, hasTornWrite };
  }

  slow(by: 1 | -1): void {
    this.#slow += by;
  }

  full(by: 1 | -1): void {
    this.#full += by;
  }

  /** The next write fails. */
  error(): void {
    this.#errors++;
  }

  heal(): void {
    this.#slow = 0;
    this.#full = 0;
    this.#errors = 0;
    this.#diskUs = Math.min(this.#diskUs, HEALED_US);
  }
}
