import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { MAX_KEY_BYTES, TopKeys } from './index.js';

const hash = new KeyHash(1, 2);

/** As many as a group holds, so no key displaces another. */
const FEW_KEYS = 8;

type Operation =
  | { kind: 'add'; db: number; key: number; weight: number }
  | { kind: 'decay'; factor: number }
  | { kind: 'clear'; db: number | undefined };

const add = fc.record({
  kind: fc.constant('add' as const),
  db: fc.nat(1),
  key: fc.nat(FEW_KEYS / 2 - 1),
  weight: fc.integer({ min: 1, max: 1000 }),
});
const decay = fc.record({
  kind: fc.constant('decay' as const),
  factor: fc.constantFrom(0.9, 0.5, 1e-9),
});
const clear = fc.record({ kind: fc.constant('clear' as const), db: fc.constantFrom(0, 1, undefined) });
const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 20, arbitrary: add },
  { weight: 3, arbitrary: decay },
  clear,
);

const FORGETS_UNNAMED_KEY: Operation[] = [
  { kind: 'add', db: 0, key: 0, weight: 2_000 },
  { kind: 'add', db: 1, key: 0, weight: 1 },
  { kind: 'clear', db: 0 },
];

function addKey(top: TopKeys, db: number, name: string, weight: number): number {
  const key = Block.of(name);
  const length = name.length;
  return top.add(hash.hash(key, 0, length, db), db, key, 0, length, weight);
}

test('the sums of a few keys are exact', () => {
  fc.assert(
    fc.property(fc.array(operation, { maxLength: 60 }), (operations) => {
      const top = new TopKeys(new Random(1), 1);
      const model = new Map<string, number>();
      const named = new Set<string>();
      let total = 0;
      for (const each of operations) {
        if (each.kind === 'add') {
          const id = `${each.db} key${each.key}`;
          const entry = addKey(top, each.db, `key${each.key}`, each.weight);
          assert.ok(entry >= 0);
          top.sums[entry] += each.weight;
          const sum = (model.get(id) ?? 0) + each.weight;
          model.set(id, sum);
          total += each.weight;
          if (sum >= total / 1024) named.add(id);
        } else if (each.kind === 'decay') {
          top.decay(each.factor);
          total *= each.factor;
          for (const [id, sum] of model) model.set(id, sum * each.factor);
        } else {
          top.clear(each.db);
          for (const id of model.keys())
            if (!named.has(id) || id.startsWith(`${each.db ?? ''}`)) model.delete(id);
          total = [...model.values()].reduce((a, b) => a + b, 0);
        }
        for (const [id, sum] of model) if (sum < 0.01) model.delete(id);
        for (const id of named) if (!model.has(id)) named.delete(id);
      }
      const found = top.named().map((entry) => {
        const { db, key } = top.keyOf(entry);
        return [`${db} ${key}`, top.sums[entry]] as const;
      });
      for (const [id, sum] of found) assert.ok(Math.abs(sum - (model.get(id) ?? 0)) <= 1e-9 * sum, id);
      assert.deepEqual(new Set(found.map(([id]) => id)), named);
    }),
    { examples: [[FORGETS_UNNAMED_KEY]] },
  );
});

test('a key with 1 % of the load is found among a million others, and its sum is not too high', () => {
  const random = new Random(3);
  const top = new TopKeys(random, 1);
  let hot = 0;
  for (let i = 0; i < 100_000; i++) {
    const isHot = random.below(100) === 0;
    if (isHot) hot++;
    const entry = addKey(top, 0, isHot ? 'hot' : `key${random.below(1_000_000)}`, 1);
    if (entry >= 0) top.sums[entry]++;
  }
  const [first, ...others] = top.named().sort((a, b) => top.sums[b] - top.sums[a]);
  assert.equal(top.keyOf(first).key, 'hot');
  assert.ok(top.sums[first] <= hot && top.sums[first] > 0.9 * hot);
  for (const entry of others) assert.ok(top.sums[entry] < hot / 10);
});

test('the names of keys take at most 128 KB, and the heaviest keys keep theirs', () => {
  const top = new TopKeys(new Random(1), 1);
  for (let round = 1; round <= 3; round++) {
    for (let i = 0; i < 20; i++) {
      const entry = addKey(top, 0, String.fromCharCode(65 + i).repeat(60_000), 1 + i);
      top.sums[entry] += 1 + i;
    }
  }
  const names = top.named().map((entry) => top.keyOf(entry).key[0]);
  assert.deepEqual(names.sort(), ['S', 'T']);
});

test('a key that is too long to exist gets no entry', () => {
  const top = new TopKeys(new Random(1), 1);
  assert.ok(addKey(top, 0, 'a'.repeat(MAX_KEY_BYTES), 1) >= 0);
  assert.equal(addKey(top, 0, 'a'.repeat(MAX_KEY_BYTES + 1), 1e9), -1);
  assert.equal(top.named().length, 1);
});
