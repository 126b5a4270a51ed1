/**
 * A bounded set of keys, each with its own timer. When a timer expires, the key is removed and `onDue` is called. If
 * the set is full, the timer of the oldest key fires early. The timers do not keep the process alive.
 */
import { TimerWheel, WheelEntry } from '../../../base/index.js';
import type { Timer, TimeSource } from '../../time/time-source.js';

const TICK_MS = 10;
const WHEEL = { tickMs: TICK_MS, slots: 512 };
/** Each key takes about 200 bytes. */
const MAX_KEYS = 65_536;

type TimedKey = WheelEntry<string>;

export class KeyTimers {
  readonly #time: TimeSource;
  readonly #onDue: (key: string) => void;
  readonly #keys = new Map<string, TimedKey>();
  readonly #wheel: TimerWheel<TimedKey>;
  #timer: Timer | undefined;

  constructor(time: TimeSource, onDue: (key: string) => void) {
    this.#time = time;
    this.#onDue = onDue;
    this.#wheel = new TimerWheel(WHEEL, time.now());
  }

  get size(): number {
    return this.#keys.size;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  set(key: string, ms: number): void {
    let item = this.#keys.get(key);
    if (item === undefined) {
      if (this.#keys.size >= MAX_KEYS) this.#fire(this.#keys.values().next().value as TimedKey);
      item = new WheelEntry(key);
      this.#keys.set(key, item);
    }
    this.#wheel.remove(item);
    // The timer wheel is not advanced while it is empty, so its current time may be far out of date.
    if (this.#wheel.size === 0) this.#wheel.advance(this.#time.now(), this.#fire);
    this.#wheel.add(item, this.#time.now() + ms);
    this.#timer ??= this.#time.later(this.#tick, TICK_MS, false);
  }

  take(key: string): boolean {
    const item = this.#keys.get(key);
    if (item === undefined) return false;
    this.#wheel.remove(item);
    this.#keys.delete(key);
    return true;
  }

  takeAll(): string[] {
    const keys = [...this.#keys.keys()];
    for (const item of this.#keys.values()) this.#wheel.remove(item);
    this.#keys.clear();
    return keys;
  }

  close(): void {
    this.takeAll();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  readonly #tick = (): void => {
    this.#timer = undefined;
    this.#wheel.advance(this.#time.now(), this.#fire);
    if (this.#keys.size > 0) this.#timer ??= this.#time.later(this.#tick, TICK_MS, false);
  };

  readonly #fire = (item: TimedKey): void => {
    this.#wheel.remove(item);
    this.#keys.delete(item.value);
    this.#onDue(item.value);
  };
}
