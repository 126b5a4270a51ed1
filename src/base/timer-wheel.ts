/**
 * A hashed timer wheel for many deadlines of any length. Adding and removing are O(1).
 *
 *   dueMs / tickMs, rounded up = the tick at which it fires; tick mod slots = its slot
 *
 *   slots     0      1      2      3  ...  slots-1         due
 *             |             |                               |
 *             a             b <-> c    (a list per slot)     fires now
 *             due at        due at
 *             tick 512      ticks 2 and 1026: c waits for two more rounds
 *
 * An item fires once, not early, and less than a tick late if `advance` is called then. `fire` may add and remove
 * items, but must not throw; added ones wait for a later `advance`. Items fire in the order of their ticks, unless
 * `advance` comes a whole round late.
 *
 * `advance` takes a step per tick passed (at most one round), and one per item and round: choose slots * tickMs not far
 * below the usual deadline.
 *
 * Source: G. Varghese and T. Lauck, Hashed and Hierarchical Timing Wheels (1987), scheme 6.
 */
import { assert, InvariantError } from './assert.js';

/** The fields belong to the wheel. New items have `wheelSlot: NOT_IN_WHEEL`. An item is in one wheel at a time. */
export interface WheelItem<T> {
  wheelSlot: number;
  /** The tick at which it fires. */
  wheelTick: number;
  wheelPrevious: T | undefined;
  wheelNext: T | undefined;
}

export const NOT_IN_WHEEL = -1;

export class WheelEntry<T> implements WheelItem<WheelEntry<T>> {
  wheelSlot = NOT_IN_WHEEL;
  wheelTick = 0;
  wheelPrevious: WheelEntry<T> | undefined = undefined;
  wheelNext: WheelEntry<T> | undefined = undefined;
  readonly value: T;

  constructor(value: T) {
    this.value = value;
  }
}

/** `slots` is a power of two. */
export interface WheelShape {
  readonly tickMs: number;
  readonly slots: number;
}

export class TimerWheel<T extends WheelItem<T>> {
  readonly #tickMs: number;
  readonly #mask: number;
  /** The first item of each slot, and then of the list `due`. */
  readonly #heads: (T | undefined)[];
  readonly #due: number;
  #tick: number;
  #size = 0;

  constructor(shape: WheelShape, nowMs: number) {
    const { tickMs, slots } = shape;
    assert(tickMs > 0, `TimerWheel: a tick of ${tickMs} ms; it must be above 0`);
    assert(
      slots > 0 && (slots & (slots - 1)) === 0,
      `TimerWheel: ${slots} slots; they must be a power of two`,
    );
    this.#tickMs = tickMs;
    this.#mask = slots - 1;
    this.#due = slots;
    this.#heads = new Array<T | undefined>(slots + 1).fill(undefined);
    this.#tick = Math.floor(nowMs / this.#tickMs);
  }

  get size(): number {
    return this.#size;
  }

  /** Fires at `dueMs`, or with the next tick if that has passed. Infinity: never. */
  add(item: T, dueMs: number): void {
    assert(item.wheelSlot === NOT_IN_WHEEL, 'TimerWheel.add: the item waits already, remove it first');
    const tick = Math.max(Math.ceil(dueMs / this.#tickMs), this.#tick + 1);
    // Making the message would cost more than all the rest.
    if (!(tick > this.#tick))
      throw new InvariantError(`TimerWheel.add: dueMs must be a time, but is ${dueMs}`);
    item.wheelTick = tick;
    this.#size++;
    this.#link(item, tick & this.#mask);
  }

  /** Does nothing if the item is not in the wheel. */
  remove(item: T): void {
    if (item.wheelSlot === NOT_IN_WHEEL) return;
    this.#size--;
    this.#unlink(item);
    item.wheelSlot = NOT_IN_WHEEL;
  }

  /** An earlier time than the last one changes nothing. */
  advance(nowMs: number, fire: (item: T) => void): void {
    const last = Math.floor(nowMs / this.#tickMs);
    // After a pause longer than a round, each slot is visited once.
    let tick = Math.max(this.#tick, last - this.#mask - 1);
    // What `fire` adds must wait for a later `advance`.
    if (this.#tick < last) this.#tick = last;
    while (tick < last && this.#size > 0) {
      tick++;
      this.#collect(tick & this.#mask, last);
      this.#fireDue(fire);
    }
  }

  #collect(slot: number, last: number): void {
    let item = this.#heads[slot];
    while (item !== undefined) {
      const next: T | undefined = item.wheelNext;
      if (item.wheelTick <= last) {
        this.#unlink(item);
        this.#link(item, this.#due);
      }
      item = next;
    }
  }

  #fireDue(fire: (item: T) => void): void {
    for (;;) {
      const item = this.#heads[this.#due];
      if (item === undefined) return;
      this.remove(item);
      fire(item);
    }
  }

  #link(item: T, slot: number): void {
    const head = this.#heads[slot];
    item.wheelSlot = slot;
    item.wheelPrevious = undefined;
    item.wheelNext = head;
    if (head !== undefined) head.wheelPrevious = item;
    this.#heads[slot] = item;
  }

  #unlink(item: T): void {
    const { wheelPrevious, wheelNext } = item;
    if (wheelPrevious === undefined) this.#heads[item.wheelSlot] = wheelNext;
    else wheelPrevious.wheelNext = wheelNext;
    if (wheelNext !== undefined) wheelNext.wheelPrevious = wheelPrevious;
    item.wheelPrevious = undefined;
    item.wheelNext = undefined;
  }
}
