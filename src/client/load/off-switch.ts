/**
 * Records which parts of a cache are switched off in this process. A part stands for the names with its prefix, so it makes no
 * difference through which object a key is read. Such a name is bypassed, just like one whose invalidation is pending.
 */
import { ClientError } from '../../engines/index.js';
import { OwnRecords } from '../keys/own-records.js';

const MAX_PREFIXES = 10_000;

export class OffSwitch {
  /** Adapters need their records in order to send invalidations. */
  readonly exempt = new OwnRecords();
  readonly #prefixes = new Set<string>();
  readonly #lengths = new Set<number>();
  /** The number of running calls of `switchOnDuring` for each name. */
  readonly #switchedOn = new Map<string, number>();
  readonly #drop: (name: string) => void;

  /** @param drop Removes a name from the near cache. */
  constructor(drop: (name: string) => void) {
    this.#drop = drop;
  }

  covers(name: string): boolean {
    if (this.#prefixes.size === 0 || this.#switchedOn.has(name)) return false;
    for (const length of this.#lengths)
      if (this.#prefixes.has(name.slice(0, length))) return !this.exempt.has(name);
    return false;
  }

  /** Returns false if the prefix was already switched off. */
  switchOff(prefix: string): boolean {
    if (this.#prefixes.has(prefix)) return false;
    if (this.#prefixes.size === MAX_PREFIXES) {
      const message = `At most ${MAX_PREFIXES} parts can be switched off at a time. Switch off a part that contains them instead.`;
      throw new ClientError('ARGUMENT', message);
    }
    this.#prefixes.add(prefix);
    this.#lengths.add(prefix.length);
    return true;
  }

  switchOn(prefix: string): void {
    this.#prefixes.delete(prefix);
  }

  /** Lets the reads of one name use the cache until `work` has finished. */
  async switchOnDuring(name: string, work: () => Promise<unknown>): Promise<void> {
    const calls = this.#switchedOn;
    calls.set(name, (calls.get(name) ?? 0) + 1);
    try {
      await work();
    } finally {
      const left = (calls.get(name) ?? 0) - 1;
      if (left > 0) calls.set(name, left);
      else calls.delete(name);
      if (this.covers(name)) this.#drop(name);
    }
  }
}
