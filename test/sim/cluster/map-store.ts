/** A replicated store that is a map. One in eight replicas is too small, and drops a quarter of the keys. */
import { textSlot } from '#layers/base';
import type { ReplicatedStore, StoreWalk } from '#layers/cluster';

export interface Write {
  readonly key: string;
  /** Undefined: deleted. */
  readonly value: number | undefined;
}

const SLICE_KEYS = 4;

export class MapStore implements ReplicatedStore<Write> {
  readonly entries = new Map<string, number>();
  isPart = false;
  readonly #life: string;
  readonly #isSmall: boolean;

  /** `life` is unique for each start of a node. */
  constructor(life: string) {
    this.#life = life;
    this.#isSmall = textSlot(life) % 8 === 0;
  }

  /** As a replica. */
  apply(write: Write): void {
    const { key, value } = write;
    const isDropped = this.#isSmall && value !== undefined && textSlot(`${this.#life} ${key}`) % 4 === 0;
    this.isPart ||= isDropped;
    this.do(isDropped ? { key, value: undefined } : write);
  }

  /** As the primary. */
  do({ key, value }: Write): void {
    if (value === undefined) this.entries.delete(key);
    else this.entries.set(key, value);
  }

  clear(): void {
    this.entries.clear();
    this.isPart = false;
  }

  walk(): StoreWalk<Write> {
    // Later keys are sent as writes.
    const keys = [...this.entries.keys()];
    let at = 0;
    return {
      next: () => {
        if (at >= keys.length) return undefined;
        const slice: Write[] = [];
        for (const key of keys.slice(at, at + SLICE_KEYS)) {
          const value = this.entries.get(key);
          if (value !== undefined) slice.push({ key, value });
        }
        at += SLICE_KEYS;
        return slice;
      },
      end: () => {},
    };
  }
}
