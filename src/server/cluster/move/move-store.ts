/** The store of a primary as a move sees it: reads the keys of some slots, stores those of another shard, and sweeps. */
import { Block, keySlot } from '../../../base/index.js';
import type { MovableStore, SlotExport, SlotImport, SlotSweep, StoreWalk } from '../../../cluster/index.js';
import { MAX_KEY_BYTES, type Ref, type Store, TAG } from '../../../store/index.js';
import { featuresOf, type NodeLife, SlotSet, type SlotSpan } from '../../../topology/index.js';
import { type EffectGroup, EffectKind, EffectReader, EffectWriter } from '../replication/effects.js';
import type { ShardStore } from '../replication/shard-store.js';

/** One step of a sweep visits this many buckets of the index, which takes a millisecond or two. */
const SWEPT_BUCKETS = 2_048;
/** A longer value is not sent again when its TTL changes, because frequent changes would keep the move from ending. */
const MAX_RESENT_BYTES = 64 * 1024;

export class MoveStore implements MovableStore<EffectGroup> {
  readonly #store: Store;
  readonly #shardStore: ShardStore;
  readonly #key = Block.ofLength(MAX_KEY_BYTES);

  constructor(store: Store, shardStore: ShardStore) {
    this.#store = store;
    this.#shardStore = shardStore;
  }

  beginExport(ranges: readonly SlotSpan[], target: NodeLife): SlotExport<EffectGroup> {
    return new Export(this.#store, this.#shardStore, new SlotSet(ranges), target);
  }

  wouldRefuse(receiver: NodeLife, writes: Iterable<EffectGroup>): boolean {
    return this.#shardStore.wouldRefuse(receiver, writes);
  }

  beginImport(ranges: readonly SlotSpan[]): SlotImport<EffectGroup> {
    const store = this.#store;
    const slots = new SlotSet(ranges);
    // A longer TTL may be on its way from the source.
    store.keepsExpired = (ref) => slots.has(store.slotOf(ref)) && isCopied(store, ref);
    return {
      apply: (writes) => {
        for (const group of writes) this.#shardStore.import(group);
        this.#shardStore.flush();
      },
      end: () => {
        store.keepsExpired = undefined;
        store.endColdEntries();
      },
    };
  }

  beginSweep(kept: readonly SlotSpan[]): SlotSweep {
    const store = this.#store;
    const slots = new SlotSet(kept);
    let cursor = 0;
    const next = (): boolean => {
      const foreign: Ref[] = [];
      const visit = (ref: Ref): void => {
        if (!slots.has(store.slotOf(ref)) && store.type(ref) !== TAG) foreign.push(ref);
      };
      let buckets = SWEPT_BUCKETS;
      do cursor = store.scanAll(cursor, visit);
      while (cursor !== 0 && --buckets > 0);
      for (const ref of foreign) this.#remove(ref);
      this.#shardStore.flush();
      return cursor !== 0;
    };
    return { next };
  }

  /** Only the replicas are notified. For clients, the key is in another shard. */
  #remove(ref: Ref): void {
    const length = this.#store.keyLength(ref);
    this.#store.copyKey(ref, this.#key, 0);
    this.#store.remove(ref);
    this.#shardStore.removed(this.#key, 0, length);
  }
}

class Export implements SlotExport<EffectGroup> {
  readonly #store: Store;
  readonly #slots: SlotSet;
  readonly #walk: StoreWalk<EffectGroup>;
  readonly #reader = new EffectReader();
  readonly #writer = new EffectWriter((group) => void this.#selected.push(group));
  readonly #isTargetOlder: boolean;
  readonly #entries: number;
  #selected: EffectGroup[] = [];
  #visited = 0;

  constructor(store: Store, shardStore: ShardStore, slots: SlotSet, target: NodeLife) {
    this.#store = store;
    this.#slots = slots;
    this.#isTargetOlder = !featuresOf(target).includes('collections');
    this.#entries = store.count(0);
    this.#walk = shardStore.walk((ref) => {
      this.#visited++;
      return slots.has(store.slotOf(ref)) && isCopied(store, ref);
    });
  }

  get progress(): number {
    return this.#visited >= this.#entries ? 1 : this.#visited / this.#entries;
  }

  next(): readonly EffectGroup[] | undefined {
    return this.#walk.next();
  }

  end(): void {
    this.#walk.end();
  }

  select({ block, at, length }: EffectGroup): readonly EffectGroup[] {
    const reader = this.#reader;
    for (let place = at; place < at + length; ) {
      const next = reader.read(block, place, at + length);
      const { kind, keyAt, keyLength } = reader;
      // A flush ends the attempt, and the target does not need to know about reads.
      const changesKey = kind !== EffectKind.CLEARED && kind !== EffectKind.TOUCHED;
      if (changesKey && this.#slots.has(keySlot(block, keyAt, keyLength))) {
        const staysHere = kind === EffectKind.ENTRY && (reader.isTagged || reader.type === TAG);
        const resent = kind === EffectKind.LIFETIMES ? this.#entryToResend(block, keyAt, keyLength) : 0;
        if (staysHere) this.#writer.removed(block, keyAt, keyLength);
        else if (resent !== 0) this.#writer.entry(this.#store, resent);
        else this.#writer.copy({ block, at: place, length: next - place });
      }
      place = next;
    }
    this.#writer.close();
    return this.#selected.splice(0);
  }

  /** A target of c5907260 expires its copies by itself, so it may have removed a key by the time that a new TTL arrives. */
  #entryToResend(key: Block, at: number, length: number): Ref {
    const store = this.#store;
    const ref = this.#isTargetOlder ? store.peek(0, key, at, length) : 0;
    return ref !== 0 && isCopied(store, ref) && store.valueLength(ref) <= MAX_RESENT_BYTES ? ref : 0;
  }
}

function isCopied(store: Store, ref: Ref): boolean {
  return store.type(ref) !== TAG && !store.isTagged(ref);
}
