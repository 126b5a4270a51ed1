/** Nodes without sockets, and the content of their stores. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { Block, byteString } from '../../../base/index.js';
import type { ReplicationMessage } from '../../../cluster/index.js';
import { Collection, isValidCollection } from '../../../collections/index.js';
import { COLLECTION, EntryFacts, type Ref, STRING, type Store } from '../../../store/index.js';
import { type NodeOptions, resolve } from '../../config/options.js';
import { NodeRuntime } from '../../node-runtime.js';
import type { EffectGroup } from './effects.js';

/** Longer values are shown by their hash. */
const LONG_BYTES = 1000;
const collection = new Collection();

/** A node without a listener, with a fixed clock. */
export function nodeOf(maxMemoryBytes: number, options: NodeOptions = {}): NodeRuntime {
  const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 0 };
  return new NodeRuntime(resolve({ clock, ...options }), maxMemoryBytes);
}

/** The first batch of a session, with these writes. */
export function batchOf(writes: readonly EffectGroup[]): ReplicationMessage<EffectGroup> {
  return {
    ...{ kind: 'replication/batch', shard: 1, epoch: 1, session: 1, number: 0, isFull: false, offset: 0 },
    ...{ writes, slice: [], isComplete: true, clockMs: 0, heardMs: 0, askedMs: 0 },
  };
}

/** All properties of an entry, as text. */
export function contentsOf(store: Store): Map<string, string> {
  const contents = new Map<string, string>();
  const walk = store.walkByUse();
  while (!walk.isOver) {
    walk.next((ref) => {
      contents.set(keyOf(store, ref), describe(store, ref));
      return true;
    });
  }
  return contents;
}

/** The keys, least recently used first. */
export function keysByUse(store: Store): string[] {
  return [...contentsOf(store).keys()];
}

export function assertSame(
  actual: Store,
  expected: Store,
  message: string,
  isCompared = (_key: string) => true,
): void {
  const [one, other] = [actual, expected].map(
    (store) => new Map([...contentsOf(store)].filter(([key]) => isCompared(key))),
  );
  for (const [key, entry] of other) assert.equal(one.get(key), entry, `${message}: ${key}`);
  assert.equal(one.size, other.size, message);
}

export function put(store: Store, key: string, value: string, expiry = 0): Ref {
  const [keyBlock, valueBlock] = [Block.of(key), Block.of(value)];
  return store.set(0, keyBlock, 0, key.length, valueBlock, 0, value.length, expiry, STRING);
}

function keyOf(store: Store, ref: Ref): string {
  const key = Block.ofLength(store.keyLength(ref));
  store.copyKey(ref, key, 0);
  return byteString(key, 0, key.bytes.length);
}

/** Lists the kind and the members of a collection, because its bytes may differ between nodes. */
function membersOf(value: Block): Block {
  assert.ok(isValidCollection(value, 0, value.bytes.length), 'the collection is valid');
  const { kind, records } = collection.openBlock(value, 0, value.bytes.length);
  const members: string[] = [];
  collection.forEach(() => {
    const { nameAt, nameLength, valueAt, valueLength } = records;
    members.push(`${byteString(value, nameAt, nameLength)}=${byteString(value, valueAt, valueLength)}`);
  });
  return Block.of(`${kind}: ${members.sort().join()}`);
}

function describe(store: Store, ref: Ref): string {
  const stored = Block.ofLength(store.valueLength(ref));
  store.copyValue(ref, 0, stored.bytes.length, stored, 0);
  const value = store.type(ref) === COLLECTION ? membersOf(stored) : stored;
  const { length } = value.bytes;
  const facts = new EntryFacts();
  store.readFacts(ref, facts);
  return JSON.stringify({
    value:
      length < LONG_BYTES
        ? byteString(value, 0, length)
        : createHash('sha1').update(value.bytes).digest('hex'),
    length,
    type: store.type(ref),
    expiry: store.expiry(ref),
    isAttributed: facts.isAttributed,
    freshUntil: store.freshUntil(ref),
    loadMs: store.loadMs(ref),
    isAbsent: store.isAbsent(ref),
  });
}
