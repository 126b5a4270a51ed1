/** Connects the values that arrive in one attempt of a move to the tags of this shard. See cluster/move/moving-tags.ts. */
import { type Block, byteString } from '../../../base/index.js';
import { AdoptedTags, type TagChangeKind } from '../../../cluster/index.js';
import { type Ref, splitTags, TAG } from '../../../store/index.js';
import type { ApplierNode, TagImporter } from '../replication/effect-applier.js';
import type { EffectReader } from '../replication/effects.js';
import type { ShardStore } from '../replication/shard-store.js';

/** A move never sends the state of a tag. An entry of that type stands for a change, which its first byte selects from here. */
export const TAG_CHANGES: readonly TagChangeKind[] = ['delete', 'expire'];

export class TagImport implements TagImporter {
  /** Chooses the tags whose values are dropped. */
  isRefused: ((tag: string) => boolean) | undefined;
  readonly #node: ApplierNode;
  readonly #shardStore: ShardStore;
  readonly #adopted = new AdoptedTags();

  constructor(node: ApplierNode, shardStore: ShardStore) {
    this.#node = node;
    this.#shardStore = shardStore;
  }

  adopt(block: Block, effect: EffectReader): ReturnType<TagImporter['adopt']> {
    const { store } = this.#node;
    const { keyAt, keyLength, valueAt: at, expiry, freshUntil, loadMs, isAbsent } = effect;
    const { tags, length } = splitTags(block, at, effect.valueLength);
    if (tags.some((tag) => this.isRefused?.(byteString(tag, 0, tag.bytes.length)))) return 'refused';
    const cold = tags.filter((tag) => this.#servesOnlyCopies(tag));
    const loaded = { value: block, at, length, expiry, freshUntil, loadMs, isAbsent, tags };
    const ref = this.#keep(tags, expiry) ? store.setLoaded(0, block, keyAt, keyLength, loaded) : 0;
    if (ref === 0) return tags.some((tag) => this.#isValue(tag)) ? 'refused' : 'no room';
    store.makeCold(ref);
    for (const name of tags) {
      const tag = this.#find(name, 0, name.bytes.length);
      if (tag === 0) return 'no room';
      this.#adopted.add(store.tagState(tag));
      // Otherwise, the tags of copies that do not fit would push out this shard's own keys.
      if (cold.includes(name)) store.makeCold(tag);
    }
    this.#shardStore.changed(block, keyAt, keyLength, ref);
    return 'stored';
  }

  extend(block: Block, { keyAt, keyLength, expiry }: EffectReader): void {
    const { store } = this.#node;
    const ref = store.hasTags ? store.peek(0, block, keyAt, keyLength) : 0;
    if (ref !== 0) this.#keep(store.tagsOf(ref) ?? [], expiry);
  }

  change(block: Block, { keyAt, keyLength, valueAt }: EffectReader): void {
    const { store, keyspace } = this.#node;
    const kind = TAG_CHANGES[block.bytes[valueAt]] ?? 'delete';
    const tag = this.#find(block, keyAt, keyLength);
    if (tag === 0 || !this.#adopted.needs(kind, store.tagState(tag))) return;
    if (kind === 'delete') store.remove(tag);
    else store.expireTag(tag);
    // Near caches must be notified now, because the client's own command will no longer find the tag.
    keyspace.changed(undefined, 0, block, keyAt, keyLength);
  }

  #isValue(name: Block): boolean {
    const { store } = this.#node;
    const ref = store.peek(0, name, 0, name.bytes.length);
    return ref !== 0 && store.type(ref) !== TAG;
  }

  /** Returns true if the tag is missing, or if only copies have used it. */
  #servesOnlyCopies(name: Block): boolean {
    const { store } = this.#node;
    const tag = this.#find(name, 0, name.bytes.length);
    return tag === 0 || (store.isStillCold(tag) && this.#adopted.needs('delete', store.tagState(tag)));
  }

  /** Makes the tags outlive a value with this expiry. Returns false if one cannot be stored. */
  #keep(tags: readonly Block[], expiry: number): boolean {
    for (const tag of tags) {
      const outcome = this.#node.store.keepTag(0, tag, expiry);
      if (outcome === 'refused') return false;
      if (outcome === 'unchanged') continue;
      this.#shardStore.changed(
        tag,
        0,
        tag.bytes.length,
        undefined,
        outcome === 'created' ? undefined : 'lifetimes',
      );
    }
    return true;
  }

  #find(name: Block, at: number, length: number): Ref {
    const { store } = this.#node;
    const ref = store.peek(0, name, at, length);
    return ref !== 0 && store.type(ref) === TAG ? ref : 0;
  }
}
