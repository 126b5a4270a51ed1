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

  covers(name: string): boolean {
    if (this.#prefixes.size === 0) return false;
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
}
