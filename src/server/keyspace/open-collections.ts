/** The objects through which the commands of a node reach hashes, sets and sorted sets. Every command reuses them. */
import type { RandomSource } from '../../base/index.js';
import { Collection, CollectionEditor, type Kind } from '../../collections/index.js';
import { COLLECTION, type Ref, type Store } from '../../store/index.js';

export class OpenCollections {
  readonly reader = new Collection();
  /** For a command that reads two collections at once. */
  readonly otherReader = new Collection();
  readonly editor: CollectionEditor;
  readonly random: RandomSource;
  /** New collections share this seed, so that the cursor of a scan stays valid if its key is replaced. */
  readonly seed: number;
  /** The monotonic time at which the current command began to edit a large collection. The dispatcher resets it. */
  largeEditStartMs: number | undefined;
  readonly #store: Store;
  readonly #inspected = new Collection();

  constructor(store: Store, random: RandomSource) {
    this.#store = store;
    this.editor = new CollectionEditor(store);
    this.random = random;
    this.seed = random.uint32();
  }

  /** Returns undefined if the entry is not a collection. */
  kindOf(ref: Ref): Kind | undefined {
    return this.#store.type(ref) === COLLECTION ? this.#inspected.open(this.#store, ref).kind : undefined;
  }

  /** Call this regularly, so that these objects keep no memory alive that the store has given up. */
  release(): void {
    for (const { bytes } of [this.reader, this.otherReader, this.#inspected]) bytes.close();
    this.editor.close();
  }
}
