/** The map of a primary as a move sees it. This is the model of src/server/cluster/move/move-store.ts. */
import type { MovableStore, SlotExport, SlotImport, SlotSweep } from '#layers/cluster';
import type { SlotSpan } from '#layers/topology';
import { pick, stream, textHash } from '../../random-streams.js';
import type { MoveCause } from '../facts.js';
import { ALL_KEYS, hasSlot, type MapStore, type Write } from '../map-store.js';
import { isInRanges } from '../slot-of.js';

/** On some nodes, a sweep is so slow that the next move begins before it is complete. */
const SWEPT_KEYS = [1, 4, 16];

export class MapMoveStore implements MovableStore<Write> {
  protected readonly store: MapStore;
  protected readonly execute: (write: Write, cause: MoveCause) => void;
  readonly #sweptKeys: number;

  /** `life` is unique for each start of a node. */
  constructor(store: MapStore, life: string, execute: (write: Write, cause: MoveCause) => void) {
    this.store = store;
    this.execute = execute;
    this.#sweptKeys = pick(stream(textHash(life), 'sweep'), SWEPT_KEYS);
  }

  beginExport(ranges: readonly SlotSpan[]): SlotExport<Write> {
    const walk = this.store.walk();
    const select = (write: Write): Write[] =>
      write.key !== ALL_KEYS && this.isCopied(write.key) && isInRanges(ranges, write.key)
        ? this.exported(write)
        : [];
    return { next: () => walk.next()?.flatMap(select), end: walk.end, select, progress: 0 };
  }

  beginImport(): SlotImport<Write> {
    return {
      apply: (writes) => {
        for (const write of writes) this.import(write);
      },
      end: () => {},
    };
  }

  beginSweep(kept: readonly SlotSpan[]): SlotSweep {
    const keys = [...this.store.entries.keys()];
    const next = (): boolean => {
      for (const key of keys.splice(0, this.#sweptKeys)) {
        if (this.store.entries.has(key) && this.isSwept(key) && !isInRanges(kept, key))
          this.execute({ key, value: undefined }, 'sweep');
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

  /** A value with a tag arrives as a delete, since the target may have an older value of the key. */
  protected exported(write: Write): Write[] {
    return [write.tag === undefined ? write : { key: write.key, value: undefined }];
  }

  protected import(write: Write): void {
    this.execute(write, 'import');
  }
}
