/**
 * Connects the hot-key detector to the cache. The tracker emits the `hot` and `cooled` events, and runs the timer that
 * makes read counts decay. The timer stops when the detector has no counts left.
 */
import type { RandomSource } from '../../../base/index.js';
import type { Timer, TimeSource } from '../../../engines/index.js';
import { keyOf } from '../../keys/key-names.js';
import { OwnRecords } from '../../keys/own-records.js';
import type { Events } from '../../observe/events.js';
import { HotKeyDetector, type HotKeysHost } from './hot-key-detector.pure.js';

const TICK_MS = 1_000;

export class HotKeyTracker {
  readonly keys: HotKeyDetector;
  /** These keys enter the near cache when they are hot, but are never shown. */
  readonly records: OwnRecords;
  readonly #time: TimeSource;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    cache: { readonly prefix: string },
    events: Events,
    time: TimeSource,
    random: RandomSource,
    records = new OwnRecords(),
  ) {
    const listener: HotKeysHost = {
      now: () => time.now(),
      onHot: ({ key }) => records.has(key) || events.emit('hot', { key: keyOf(cache, key) }),
      onCooled: ({ key, sinceMs }) =>
        records.has(key) || events.emit('cooled', { key: keyOf(cache, key), hotMs: time.now() - sinceMs }),
    };
    this.keys = new HotKeyDetector(listener, random);
    this.records = records;
    this.#time = time;
  }

  /** Counts a read that goes to the server, and returns whether the key is hot. */
  readRemote(key: string): boolean {
    if (this.#timer === undefined && !this.#isClosed) this.#planTick();
    return this.keys.readRemote(key);
  }

  /** Counts a hit in the near cache, and returns whether it was counted for a hot key. */
  readNear(key: string): boolean {
    if (this.#timer === undefined && !this.#isClosed) this.#planTick();
    return this.keys.readNear(key);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #planTick(): void {
    this.#timer = this.#time.later(this.#tick, TICK_MS, false);
  }

  readonly #tick = (): void => {
    this.#timer = undefined;
    if (this.keys.tick()) this.#planTick();
  };
}
