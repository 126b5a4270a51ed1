import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'vitest';
import { HashRing } from './hash-ring.pure.js';
import { nodesOf, sharesOf } from './ring-shares.testkit.js';

/**
 * Keys and their nodes, identified by the last number of the host. These must never change, as other clients rely on
 * them.
 */
const golden: Record<string, number[]> = {
  '': [2, 3, 1],
  a: [3, 1, 2],
  b: [1, 2, 3],
  'user:2': [1, 3, 2],
  'user:3': [2, 3, 1],
  '{user:3}.cart': [2, 3, 1],
  'x{user:3}{b}': [2, 3, 1],
  '{{a}}b': [1, 2, 3],
  '{a': [1, 2, 3],
  'a{}b': [3, 2, 1],
  größe: [2, 1, 3],
  中文: [3, 1, 2],
  '😀': [3, 2, 1],
  'key:2712': [2, 3, 1],
};
const goldenNodes = [{ id: '10.0.0.1:7000' }, { id: '10.0.0.2:7000' }, { id: '10.0.0.3:7000', weight: 2 }];

const keys = Array.from({ length: 20_000 }, (_, i) => `key:${i}`);

test('maps a fixed set of keys to the same nodes as examples/consistent-hashing.py', () => {
  for (const [key, order] of Object.entries(golden)) {
    // Each node of the list gets the key once the nodes before it have been removed.
    const ids = order.map((last) => `10.0.0.${last}:7000`);
    for (const [place, expected] of ids.entries()) {
      const ring = new HashRing(goldenNodes.filter(({ id }) => ids.indexOf(id) >= place));
      assert.equal(ring.pick(key), expected, key);
    }
  }
  const example = readFileSync(
    new URL('../../../../examples/consistent-hashing.py', import.meta.url),
    'utf8',
  );
  assert.deepEqual(JSON.parse(/^golden = (\{.*?^\})$/ms.exec(example)?.[1] ?? ''), golden);
});

test('keys with the same hash tag map to the same node', () => {
  const ring = new HashRing(nodesOf('hosts', 50));
  for (let i = 0; i < 500; i++) {
    assert.equal(ring.pick(`cart:{user:${i}}:items`), ring.pick(`user:${i}`));
    assert.equal(ring.pick(`{user:${i}}`), ring.pick(`user:${i}`));
  }
});

test('a single node has all keys', () => {
  const ring = new HashRing([{ id: 'only', weight: 0.01 }]);
  assert.equal(ring['circle']['positions'].length, 31);
  assert.deepEqual(sharesOf(ring), new Map([['only', 1]]));
  for (const key of keys.slice(0, 100)) assert.equal(ring.pick(key), 'only');
});

test('an eleventh node takes at most 1.1/11 of the keys, and no key moves between the other ten', () => {
  for (const set of ['addresses', 'hosts', 'ports', 'letters', 'random']) {
    const before = new HashRing(nodesOf(set, 10));
    const nodes = nodesOf(set, 11);
    const after = new HashRing(nodes);
    const newcomer = nodes[10].id;
    assert.ok(sharesOf(after).get(newcomer)! <= 1.1 / 11, set);
    let moved = 0;
    for (const key of keys) {
      const pick = after.pick(key);
      if (pick === before.pick(key)) continue;
      assert.equal(pick, newcomer);
      moved++;
    }
    assert.ok(moved > 0 && moved <= (keys.length * 1.1) / 11, `${set}: a share of ${moved} moved`);
  }
});

test('when a node is removed, only its keys move', () => {
  const nodes = nodesOf('ports', 10);
  const before = new HashRing(nodes);
  const gone = nodes[4].id;
  const after = new HashRing(nodes.filter(({ id }) => id !== gone));
  let moved = 0;
  for (const key of keys) {
    const first = before.pick(key);
    if (first === gone) moved++;
    else assert.equal(after.pick(key), first);
  }
  assert.ok(moved > 0);
});

test('when the weight of a node is raised, keys move only to that node', () => {
  const nodes = nodesOf('hosts', 5);
  const before = new HashRing(nodes);
  const after = new HashRing([...nodes.slice(0, 4), { id: nodes[4].id, weight: 2.5 }]);
  let moved = 0;
  for (const key of keys) {
    const pick = after.pick(key);
    if (pick === before.pick(key)) continue;
    assert.equal(pick, nodes[4].id);
    moved++;
  }
  assert.ok(moved > 0);
});

test('each node receives about as many keys as its share predicts', () => {
  const ring = new HashRing([...nodesOf('hosts', 9), { id: 'large', weight: 3 }]);
  const counts = new Map(ring.ids.map((id) => [id, 0]));
  for (const key of keys) {
    const id = ring.pick(key);
    counts.set(id, counts.get(id)! + 1);
  }
  for (const [id, share] of sharesOf(ring)) {
    const deviation = Math.sqrt(keys.length * share * (1 - share));
    assert.ok(Math.abs(counts.get(id)! - keys.length * share) < 4 * deviation, id);
  }
});

test('picking a node allocates no memory', () => {
  const ring = new HashRing(nodesOf('hosts', 20));
  const some = [...keys.slice(0, 1000), 'größe:{42}:名', 'a{b'];
  const picks = 100_000;
  const round = (): number => {
    const before = process.memoryUsage().heapUsed;
    for (let i = 0; i < picks; i++) ring.pick(some[i % some.length]);
    return process.memoryUsage().heapUsed - before;
  };
  // Even the smallest object takes 16 bytes. Garbage collection or the JIT compiler can disturb some rounds, but not
  // all.
  const grown: number[] = [];
  do grown.push(round());
  while (!(grown.at(-1)! >= 0 && grown.at(-1)! < picks) && grown.length < 20);
  const last = grown.at(-1)!;
  assert.ok(last >= 0 && last < picks, `the heap grew by ${grown.join(', ')} bytes`);
});
