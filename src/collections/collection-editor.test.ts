import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { Block, byteString, KeyHash, Random } from '../base/index.js';
import { COLLECTION, Store } from '../store/index.js';
import { verifyStore } from '../store/store-checks.testkit.js';
import { areValidChanges, Collection, CollectionEditor, isValidCollection, Kind } from './index.js';

const KEY = Block.of('key');

/** An empty collection in a store whose fragments are so small that many records span two of them. */
function stored(kind: Kind) {
  const store = new Store({ maxBytes: 2 ** 20, hash: new KeyHash(1, 2), random: new Random(1) });
  const editor = new CollectionEditor(store);
  const reader = new Collection();
  editor.create(kind, 7);
  store.set(0, KEY, 0, 3, editor.collection.bytes.block, 0, editor.collection.end, 0, COLLECTION);
  const ref = () => store.find(0, KEY, 0, 3);
  const edit = (change: () => void) => {
    editor.open(ref(), true);
    change();
    editor.compact();
  };
  const put = (name: string, value = '') =>
    editor.put(Block.of(name), 0, name.length, Block.of(value), 0, value.length);
  const remove = (name: string) => editor.remove(Block.of(name), 0, name.length);
  const copy = () => {
    const block = Block.ofLength(store.valueLength(ref()));
    store.copyValue(ref(), 0, block.bytes.length, block, 0);
    return block;
  };
  return { store, editor, ref, edit, put, remove, copy, read: () => reader.open(store, ref()) };
}

function current({ bytes, records }: Collection): [name: string, value: string] {
  const text = (at: number, length: number) => byteString(bytes.span(at, length), bytes.at, length);
  return [text(records.nameAt, records.nameLength), text(records.valueAt, records.valueLength)];
}

function membersOf(collection: Collection): Map<string, string> {
  const members = new Map<string, string>();
  collection.forEach(() => void members.set(...current(collection)));
  return members;
}

function randomValue(kind: Kind, random: Random): string {
  if (kind !== Kind.SORTED_SET)
    return kind === Kind.SET ? '' : `${random.below(9)}`.repeat(random.below(4) ** 5);
  return scoreText(random.below(20) - 10);
}

function scoreText(score: number): string {
  return Buffer.from(Float64Array.of(score).buffer).toString('latin1');
}

for (const [title, kind] of Object.entries(Kind)) {
  test(`a ${title} and a replica that applies its changes twice agree with a Map, while it grows and shrinks`, () => {
    const [primary, replica, random, model] = [
      stored(kind),
      stored(kind),
      new Random(kind),
      new Map<string, string>(),
    ];
    for (let step = 0; step < 1_200; step++) {
      const names = Array.from({ length: 1 + random.below(6) }, () => random.below(150)).map((n) =>
        `${n}`.repeat(n % 7 ? 1 : n),
      );
      if (step % 5 === 0) names.push(names[0]);
      primary.edit(() => {
        if (random.below(20) < (step % 600 < 200 ? 2 : 19)) {
          for (const name of names) assert.equal(primary.remove(name), model.delete(name));
          return;
        }
        const pairs = names.map((name) => [name, randomValue(kind, random)]);
        if (step % 2 === 0) {
          for (const [name, value] of pairs)
            primary.editor.plan(Block.of(name), 0, name.length, value.length);
          assert.ok(primary.editor.reserve());
        }
        for (const [name, value] of pairs) assert.ok(primary.put(name, value) && model.set(name, value));
      });
      const { block, length } = primary.editor.changes;
      assert.ok(areValidChanges(block, 0, length));
      for (const _ of [1, 2]) assert.ok(replica.editor.apply(replica.ref(), block, 0, length));
      for (const { read, copy, store } of step % 10 === 0 ? [primary, replica] : []) {
        assert.deepEqual(membersOf(read()), model);
        assert.ok(isValidCollection(copy(), 0, copy().bytes.length));
        assert.ok(
          copy().bytes.length <= 2 * read().size + 64 * (model.size + 1),
          'removed members free their memory',
        );
        verifyStore(store);
      }
    }
  });

  test(`a damaged ${title} is refused, or can still be read and emptied`, () => {
    const [{ edit, put, remove, copy }, random, collection] = [stored(kind), new Random(2), new Collection()];
    for (let i = 0; i < 9; i++) edit(() => put(`name ${i}`, randomValue(kind, random).slice(0, 8)));
    edit(() => remove('name 3'));
    let refused = 0;
    for (let i = 0; i < 4_000; i++) {
      const block = copy();
      block.bytes[random.below(block.bytes.length)] = random.below(256);
      if (!isValidCollection(block, 0, block.bytes.length)) refused++;
      else {
        for (const name of membersOf(collection.openBlock(block, 0, block.bytes.length)).keys())
          collection.remove(collection.find(Block.of(name), 0, name.length));
        assert.ok(collection.count === 0 && isValidCollection(block, 0, block.bytes.length));
      }
    }
    assert.ok(refused > 2_000);
  });
}

test('a scan visits each member that stays exactly once, while the index grows and shrinks', () => {
  const { edit, put, remove, read } = stored(Kind.SET);
  const kept = Array.from({ length: 40 }, (_, i) => `kept ${i}`);
  edit(() => kept.map((name) => put(name)));
  const seen: string[] = [];
  let [cursor, pages] = [0, 0];
  do {
    const set = read();
    cursor = set.scan(cursor, 7, () => seen.push(current(set)[0]));
    const change = pages++ % 2 === 0 ? put : remove;
    edit(() => Array.from({ length: 600 }, (_, i) => change(`other ${i}`)));
  } while (cursor !== 0);
  assert.ok(pages > 10);
  assert.deepEqual(seen.filter((name) => name.startsWith('kept')).sort(), kept.sort());
});

test('a full collection refuses to grow, but its values can be replaced', () => {
  const { edit, editor, put, read } = stored(Kind.HASH);
  edit(() => put('a', 'x'.repeat(100)));
  editor.maxBytes = read().size;
  edit(() =>
    assert.deepEqual([put('b'), put('a', 'x'.repeat(101)), put('a', 'y'.repeat(99))], [false, false, true]),
  );
  assert.deepEqual([...membersOf(read())], [['a', 'y'.repeat(99)]]);
});

test('the ranks and ranges of a sorted set are those of a sorted array', () => {
  const [{ edit, put, read }, random] = [stored(Kind.SORTED_SET), new Random(3)];
  const members = Array.from({ length: 200 }, (_, i) => ({
    name: `${'x'.repeat(i % 2 ? 0 : 1_100)}${i}`,
    score: random.below(30),
  }));
  for (const { name, score } of members) edit(() => put(name, scoreText(score)));
  members.sort((a, b) => a.score - b.score || (a.name < b.name ? -1 : 1));
  const [set, names] = [read(), members.map(({ name }) => name)];
  for (const [rank, { name, score }] of members.entries()) {
    assert.equal(set.order.rankOf(set.find(Block.of(name), 0, name.length)), rank);
    assert.equal(
      set.order.countBelow(score, false),
      members.findIndex((one) => one.score === score),
    );
    assert.equal(set.order.countBelow(score, true), members.findLastIndex((one) => one.score === score) + 1);
    const [count, isReversed, seen] = [random.below(201 - rank), rank % 2 === 0, [] as string[]];
    for (const record of set.order.range(rank, count, isReversed)) {
      set.records.read(record);
      seen.push(current(set)[0]);
    }
    assert.deepEqual(seen, (isReversed ? names.toReversed() : names).slice(rank, rank + count));
  }
});

test('look-ups stay short after the pages of a scan have been removed', () => {
  const { edit, put, remove, read } = stored(Kind.SET);
  edit(() => Array.from({ length: 4_000 }, (_, i) => put(`${i}`)));
  for (let cursor = 0; read().count > 400; ) {
    const [set, page] = [read(), [] as string[]];
    cursor = set.scan(cursor, 64, () => page.push(current(set)[0]));
    edit(() => page.map(remove));
  }
  const set = read();
  const names = [...membersOf(set).keys()];
  const probes = vi.spyOn(set.bytes, 'int32');
  for (const name of names) set.find(Block.of(name), 0, name.length);
  assert.ok(probes.mock.calls.length < 5 * names.length, `${probes.mock.calls.length} probes`);
});

test('a primary and its replica remove many members of a sorted set without searching the tree for each', () => {
  const [primary, replica] = [stored(Kind.SORTED_SET), stored(Kind.SORTED_SET)];
  const names = Array.from({ length: 500 }, (_, i) => `${1_000 + i}`);
  for (const { edit, put } of [primary, replica]) edit(() => names.map((name) => put(name, scoreText(1))));
  const searches = [primary, replica].map(({ editor }) => vi.spyOn(editor.collection.order, 'remove'));
  const { editor } = primary;
  for (const [first, count] of [
    [200, 100],
    [0, 300],
    [1, 99],
  ]) {
    primary.edit(() => editor.removeRecords(editor.collection.order.range(first, count, false)));
    assert.ok(replica.editor.apply(replica.ref(), editor.changes.block, 0, editor.changes.length));
    names.splice(first, count);
    for (const { read, copy } of [primary, replica]) {
      assert.deepEqual([...membersOf(read()).keys()], names);
      assert.ok(isValidCollection(copy(), 0, copy().bytes.length));
    }
  }
  for (const { mock } of searches) assert.equal(mock.calls.length, 0);
});

test('copying a set in the order of a scan takes few probes for each member, although both sets have the same seed', () => {
  const [source, target, names] = [stored(Kind.SET), stored(Kind.SET), [] as string[]];
  source.edit(() => Array.from({ length: 8_000 }, (_, i) => source.put(`${i}`)));
  const set = source.read();
  set.scan(0, Number.POSITIVE_INFINITY, () => names.push(current(set)[0]));
  const { bytes } = target.editor.collection;
  const int32 = bytes.int32.bind(bytes);
  let reads = 0;
  bytes.int32 = (offset) => {
    reads++;
    return int32(offset);
  };
  for (const name of names) target.edit(() => target.put(name));
  assert.ok(reads < 30 * names.length, `${reads} reads`);
});
