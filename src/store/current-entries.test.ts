import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, byteString, KeyHash, Random } from '../base/index.js';
import { type Ref, Store } from './index.js';
import { verifyStore } from './store-checks.testkit.js';

const PAGE_BYTES = 4096;
/** Refs of later pages are negative. */
const BEFORE_16_GIB = (16 * 2 ** 30) / PAGE_BYTES - 20;

function newStore(firstPage = 1): Store {
  const sizes = { maxBytes: 2 ** 20, pageBytes: PAGE_BYTES, firstPage };
  return new Store({ ...sizes, hash: new KeyHash(1, 2), random: new Random(5) });
}

/** With a value of this length, which begins with `text`. */
function fill(store: Store, name: string, text: string, length: number, tags: readonly string[]): void {
  const blocks = tags.map((tag) => Block.of(tag));
  for (const tag of blocks) store.keepTag(0, tag, 0);
  const value = Block.of(text.padEnd(length));
  const rest = { expiry: 0, freshUntil: 0, loadMs: 0, isAbsent: false, tags: blocks };
  store.setLoaded(0, Block.of(name), 0, name.length, { value, at: 0, length, ...rest });
}

const read = (store: Store, name: string): Ref => store.read(0, Block.of(name), 0, name.length);

function textOf(store: Store, ref: Ref): string {
  const value = Block.ofLength(store.valueLength(ref));
  store.copyValue(ref, 0, value.bytes.length, value, 0);
  return byteString(value, 0, value.bytes.length).trimEnd();
}

test('while cells move and get other entries, a value is found only with tags that were not deleted since', () => {
  const store = newStore();
  const random = new Random(7);
  const deletions = new Array<number>(8).fill(0);
  /** By key: its value, and how often its tags were deleted before. */
  const stored = new Map<string, { text: string; tags: ReadonlyMap<number, number> }>();
  let hits = 0;
  let misses = 0;
  for (let i = 0; i < 30_000; i++) {
    const name = `k${random.below(3_000)}`;
    const kind = random.below(1_000);
    if (kind < 300) {
      const tags = new Map(
        Array.from({ length: random.below(8) }, () => random.below(8)).map((tag) => [tag, deletions[tag]]),
      );
      fill(
        store,
        name,
        `${i}`,
        Math.floor(2 ** (3 + random.fraction() * 10)),
        [...tags.keys()].map((tag) => `t${tag}`),
      );
      stored.set(name, { text: `${i}`, tags });
    } else if (kind < 302) {
      const tag = random.below(8);
      const ref = store.find(0, Block.of(`t${tag}`), 0, 2);
      if (ref !== 0) store.remove(ref);
      deletions[tag]++;
    } else if (kind < 304) {
      // Another program gives a tag a lifetime, or takes it.
      const ref = store.find(0, Block.of(`t${random.below(8)}`), 0, 2);
      if (ref !== 0) store.setExpiry(ref, random.below(2) * 1e12);
    } else {
      const ref = read(store, name);
      const { text, tags } = stored.get(name) ?? { text: '', tags: new Map<number, number>() };
      const isThere = ref !== 0;
      if (isThere) assert.equal(textOf(store, ref), text);
      if (isThere) for (const [tag, count] of tags) assert.equal(count, deletions[tag], `${name} at ${i}`);
      if (isThere) hits++;
      else misses++;
    }
  }
  verifyStore(store);
  assert.ok(
    store.cellsMoved > 1_000 && hits > 1_000 && misses > 1_000,
    `${store.cellsMoved}, ${hits}, ${misses}`,
  );
});

test('an entry before an address of 16 GiB can have a tag behind it', () => {
  const store = newStore(BEFORE_16_GIB);
  const find = (name: string): Ref => store.find(0, Block.of(name), 0, name.length);
  const tagBytes = 15;
  fill(store, 'k', '', 50, []);
  for (let i = 0; i < 1_000; i++) fill(store, `filler:${i}`, '', 50, []);
  fill(store, 'k', '', 50 - tagBytes, ['t']);
  for (let times = 0; times < 2; times++) assert.ok(find('k') > 0 && find('t') < 0);
  verifyStore(store);
});

test('reads of an entry keep its tags from being evicted', () => {
  const store = newStore();
  fill(store, 'k', 'v', 10, ['a', 'b']);
  for (let i = 0; i < 5_000; i++) {
    fill(store, `other:${i}`, '', 500, []);
    assert.notEqual(read(store, 'k'), 0);
  }
  assert.ok(store.stats.evicted > 1_000);
});
