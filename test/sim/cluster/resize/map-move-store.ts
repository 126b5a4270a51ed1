/** The map of a primary as a move sees it. This is the model of src/server/cluster/move/move-store.ts. */
import {
  AdoptedTags,
  type ExportOptions,
  type MovableStore,
  type SlotExport,
  type SlotImport,
  type SlotSweep,
  type TagChange,
} from '#layers/cluster';
import type { SlotSpan } from '#layers/topology';
import { pick, stream, textHash } from '../../random-streams.js';
import type { MoveCause } from '../facts.js';
import { ALL_KEYS, hasSlot, type MapStore, type StoredTag, type Write } from '../map-store.js';
import { isInRanges } from '../slot-of.js';

/** On some nodes, a sweep is so slow that the next move begins before it is complete. */
const SWEPT_KEYS = [1, 4, 16];

/** Some nodes are full of keys that `volatile-lru` cannot evict, and refuse this many batches before some of those are deleted. */
const REFUSED_BATCHES = [0, 0, 0, 0, 0, 0, 1, 2];

/** The ways in which a move changes the store of its primary. */
export interface StoreChanges {
  execute(write: Write, cause: MoveCause): void;
  /** Returns the state of a tag, and creates it if necessary. */
  useTag(tag: string): StoredTag;
  changeTag(write: Write): void;
  /** The target has not stored the value of this key. */
  refused(key: string): void;
}

export class MapMoveStore implements MovableStore<Write> {
  readonly maxBytes = 0;
  protected readonly store: MapStore;
  protected readonly changes: StoreChanges;
  #onScan: (() => void) | undefined;
  readonly #sweptKeys: number;
  #refusalsLeft: number;

  /** `life` is unique for each start of a node. */
  constructor(store: MapStore, life: string, changes: StoreChanges) {
    this.store = store;
    this.changes = changes;
    this.#sweptKeys = pick(stream(textHash(life), 'sweep'), SWEPT_KEYS);
    this.#refusalsLeft = pick(stream(textHash(life), 'full'), REFUSED_BATCHES);
  }

  beginExport(ranges: readonly SlotSpan[], { send }: ExportOptions<Write>): SlotExport<Write> {
    const walk = this.store.walk();
    const select = (write: Write): Write[] =>
      write.key !== ALL_KEYS && this.isCopied(write.key) && isInRanges(ranges, write.key)
        ? this.exported(write)
        : [];
    this.#onScan = () => {
      const listed = new Set(this.store.keys());
      for (const key of this.store.entries.keys())
        if (!listed.has(key) && isInRanges(ranges, key)) send({ key, value: undefined });
    };
    const end = (): void => {
      this.#onScan = undefined;
    };
    return {
      next: () => walk.next()?.flatMap(select),
      end,
      select,
      passOn: (change) => this.passOn(change),
      progress: 0,
    };
  }

  /** A scan has skipped the values that are gone. */
  scanned(): void {
    this.#onScan?.();
  }

  beginImport(): SlotImport<Write> {
    const adopted = new AdoptedTags();
    const apply = (write: Write, isRefused?: (tag: string) => boolean): void => {
      const { key, tags, passedOn } = write;
      if (passedOn !== undefined) {
        const state = this.store.tagOf(key);
        if (state && adopted.needs(passedOn, state))
          this.changes.changeTag(this.store.tagChange(key, passedOn));
      } else if (tags?.some(({ tag }) => isRefused?.(tag))) {
        this.import({ key, value: undefined });
        this.changes.refused(key);
      } else {
        const states = tags?.map((tag) => this.adopt(tag));
        for (const state of states ?? []) adopted.add(state);
        this.import(states ? { ...write, tags: states } : write);
      }
    };
    return {
      apply: (writes, isRefused) => {
        for (const write of writes) {
          // The collections stand for the keys without a TTL.
          if (write.members !== undefined && this.#refusalsLeft-- > 0) return false;
          apply(write, isRefused);
        }
        return true;
      },
      end: () => {},
    };
  }

  beginSweep(kept: readonly SlotSpan[]): SlotSweep {
    const keys = [...this.store.entries.keys()];
    const next = (): boolean => {
      for (const key of keys.splice(0, this.#sweptKeys)) {
        if (this.store.entries.has(key) && this.isSwept(key) && !isInRanges(kept, key))
          this.changes.execute({ key, value: undefined }, 'sweep');
      }
      return keys.length > 0;
    };
    return { next };
  }

  // The protected methods are the model's own rules. The mutants in move-mutants.ts override them.

  protected isCopied(key: string): boolean {
    return hasSlot(key);
  }

  protected isSwept(key: string): boolean {
    return hasSlot(key);
  }

  /** A value that is not copied arrives as a delete, since the target may have an older value of the key. */
  protected exported(write: Write): Write[] {
    if (write.tags === undefined) return [write];
    const state = this.store.judge(write);
    return [
      state === 'gone' ? { key: write.key, value: undefined } : { ...write, isStale: state === 'stale' },
    ];
  }

  protected passOn({ tag, kind }: TagChange): Write[] {
    return [{ key: tag, value: undefined, passedOn: kind }];
  }

  protected adopt({ tag }: StoredTag): StoredTag {
    return this.changes.useTag(tag);
  }

  protected import(write: Write): void {
    this.changes.execute(write, 'import');
  }
}
