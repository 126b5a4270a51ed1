/**
 * A replicated store that is a map. One in eight replicas is too small, and drops a quarter of the keys.
 *
 * Tags work as in src/store/entry-tags.ts. A tag is an entry in the same map, such as '#1', whose value is a random
 * generation. A value with that tag can be read only while the entry exists with the generation that the value names.
 *
 * A collection is an entry with members. Its value is that of its last write, and serves as its version. As in
 * src/server/cluster/replication/effects.ts, it is sent whole when it is created or walked, and otherwise as changes.
 */
import { textSlot } from '#layers/base';
import type { ReplicatedStore, StoreWalk } from '#layers/cluster';

export interface Write {
  readonly key: string;
  /** Undefined: deleted. */
  readonly value: number | undefined;
  /** The tag of the value, and the generation that the tag had when the value was stored. */
  readonly tag?: string;
  readonly generation?: number;
  /** All members, if the write stores a whole collection. */
  readonly members?: readonly string[];
  /** This is set if the write changes an existing collection. A store that lacks the key ignores the write. */
  readonly change?: MemberChange;
}

export interface MemberChange {
  readonly added: string;
  readonly removed: string | undefined;
}

/** A delete of this key removes all entries. */
export const ALL_KEYS = '*';

/** Returns false for the entries of tags and for ALL_KEYS, which belong to no slot. */
export function hasSlot(key: string): boolean {
  return key !== ALL_KEYS && !key.startsWith('#');
}

export function applyWrite(entries: Map<string, number>, { key, value, change }: Write): void {
  if (key === ALL_KEYS) entries.clear();
  else if (value === undefined) entries.delete(key);
  else if (change === undefined || entries.has(key)) entries.set(key, value);
}

const SLICE_KEYS = 4;

export class MapStore implements ReplicatedStore<Write> {
  readonly entries = new Map<string, number>();
  isPart = false;
  /** The whole entry of each key, as a write. It counts only while the key has an entry. */
  readonly #writes = new Map<string, Write>();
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
  do(write: Write): void {
    applyWrite(this.entries, write);
    const { key, value, change } = write;
    if (change === undefined) this.#writes.set(key, write);
    else {
      const kept = this.entryOf(key)?.members?.filter((member) => member !== change.removed) ?? [];
      this.#writes.set(key, { key, value, members: [...new Set([...kept, change.added])] });
    }
  }

  collections(): Write[] {
    return [...this.#writes.values()].filter(
      ({ key, members }) => members !== undefined && this.entries.has(key),
    );
  }

  /** Returns a write that creates this entry, even if its tag has been deleted since. */
  entryOf(key: string): Write | undefined {
    return this.entries.has(key) ? this.#writes.get(key) : undefined;
  }

  /** Returns the value as a client sees it. */
  read(key: string): number | undefined {
    const entry = this.entryOf(key);
    return entry?.tag === undefined || this.entries.get(entry.tag) === entry.generation
      ? entry?.value
      : undefined;
  }

  /** Returns the keys that can be read, including those of tags. */
  keys(): string[] {
    return [...this.entries.keys()].filter((key) => this.read(key) !== undefined);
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
        const slice = keys.slice(at, at + SLICE_KEYS).flatMap((key) => this.entryOf(key) ?? []);
        at += SLICE_KEYS;
        return slice;
      },
      end: () => {},
    };
  }
}
