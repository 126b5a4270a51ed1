import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../../../base/index.js';
import { COLLECTION, type Ref, Store, TAG, TAG_STATE_BYTES } from '../../../store/index.js';
import { type EffectGroup, EffectKind, EffectWriter } from './effects.js';
import { encodeReplication, ReplicationDecoder } from './replication-codec.js';
import { batchOf, put } from './stores.testkit.js';

/** The tests put malformed entries into it. A node's store would try to read their tags for its miss curve. */
const store = new Store({ maxBytes: 2 * 2 ** 20, hash: new KeyHash(1, 2), random: new Random(3) });
const KEY = Block.of('k');
const TAG_NAME = Block.of('tag');

/** The effect for an entry, with a change to its bytes. */
function effectOf(ref: Ref, change: (view: DataView, end: number) => void = () => {}): EffectGroup {
  const groups: EffectGroup[] = [];
  const writer = new EffectWriter((group) => groups.push(group));
  writer.entry(store, ref);
  writer.close();
  const [{ block, at, length }] = groups;
  const copy = new Block(block.bytes.slice(at, at + length));
  change(copy.view, length);
  return { block: copy, at: 0, length };
}

function withWord(word: (old: number) => number): EffectGroup {
  return effectOf(put(store, 'k', 'value'), (view) => view.setUint32(0, word(view.getUint32(0, true)), true));
}

function tagOfLength(length: number): Ref {
  return store.set(0, KEY, 0, 1, Block.ofLength(length), 0, length, 0, TAG);
}

/** Without `tags`, the value itself is taken to end with the states of tags. */
function tagged(value: string, tags?: readonly Block[]): Ref {
  const attributes = { expiry: 0, freshUntil: 0, loadMs: 0, isAbsent: false, tags, isTagged: true };
  return store.setLoaded(0, KEY, 0, 1, {
    value: Block.of(value),
    at: 0,
    length: value.length,
    ...attributes,
  });
}

function decodeIn(field: 'writes' | 'slice', group: EffectGroup): unknown {
  const batch = { ...batchOf([]), [field]: [effectOf(put(store, 'good', 'value')), group] };
  return new ReplicationDecoder().decode(encodeReplication(batch));
}

const unreadable: readonly [what: string, group: () => EffectGroup, says: RegExp][] = [
  ['a type that the store has room for', () => withWord((word) => word | (2 << 5)), /unknown type 2/],
  ['a type that the store has no room for', () => withWord((word) => word | (15 << 5)), /unknown type 15/],
  ['a kind of effect', () => withWord((word) => (word & ~7) | 7), /unknown kind 7/],
  [
    'a string that claims to be a collection',
    () => withWord((word) => word | (COLLECTION << 5)),
    /a malformed collection/,
  ],
  [
    'a string that claims to be members',
    () =>
      effectOf(put(store, 'k', 'value'), (view) => {
        view.setUint8(0, EffectKind.MEMBERS);
        // The head of this effect is one word longer, which leaves one byte of the value.
        view.setUint32(4, 1, true);
      }),
    /malformed changes of a collection/,
  ],
  ['a flag of a delete', () => withWord((word) => (word & ~7) | 8), /unknown flags/],
  ['a flag above the length of the key', () => withWord((word) => word | (1 << 31)), /unknown flags/],
  ['a tag that is too short', () => effectOf(tagOfLength(TAG_STATE_BYTES - 1)), /a malformed tag/],
  ['a tag that is too long', () => effectOf(tagOfLength(TAG_STATE_BYTES + 1)), /a malformed tag/],
  ['a tagged value without states', () => effectOf(tagged('')), /malformed tags/],
  ['states without a length', () => effectOf(tagged('value\x00\x00')), /malformed tags/],
  ['states that are longer than the value', () => effectOf(tagged('value\x00\x10')), /malformed tags/],
  [
    'the name of a tag that is longer than the states',
    () =>
      effectOf(tagged('value', [TAG_NAME]), (view, end) => view.setUint16(end - view.getUint16(end - 2), 4)),
    /malformed tags/,
  ],
];

for (const [what, group, message] of unreadable) {
  test(`a batch is refused as a whole for ${what}, in its writes and in its slice`, () => {
    for (const field of ['writes', 'slice'] as const)
      assert.throws(() => decodeIn(field, group()), { code: 'garbage', message });
  });
}

test('tags and tagged values are accepted as a primary writes them', () => {
  store.keepTag(0, TAG_NAME, 0);
  decodeIn('writes', effectOf(store.peek(0, TAG_NAME, 0, TAG_NAME.bytes.length)));
  for (const tags of [[], [TAG_NAME], [TAG_NAME, Block.of('missing')]])
    for (const value of ['', 'value']) decodeIn('slice', effectOf(tagged(value, tags)));
});
