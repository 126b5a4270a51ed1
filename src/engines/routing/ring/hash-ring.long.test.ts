/** Compares the ring with a naive implementation of the algorithm that examples/consistent-hashing.py describes. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { plainMurmur3 } from '../../../topology/plain-murmur3.testkit.js';
import { HashRing } from './hash-ring.pure.js';
import type { RingNode } from './ring-nodes.pure.js';
import { sharesOf } from './ring-shares.testkit.js';

interface Vnode {
  readonly position: number;
  readonly id: string;
}

class NaiveRing {
  readonly #vnodes: Vnode[] = [];

  constructor(nodes: readonly RingNode[]) {
    for (const { id, weight = 1 } of nodes) {
      for (let number = 0; number < Math.floor(weight * 3072 + 0.5); number++) {
        this.#vnodes.push({ position: plainMurmur3(Buffer.from(`${number}#${id}`)), id });
      }
    }
    this.#vnodes.sort(
      (a, b) => a.position - b.position || Buffer.compare(Buffer.from(a.id), Buffer.from(b.id)),
    );
  }

  /** Returns all nodes in the order in which a clockwise search from the key finds them. */
  order(key: string): string[] {
    const position = plainMurmur3(Buffer.from(/^[^{]*\{([^}]+)\}/.exec(key)?.[1] ?? key));
    const next = this.#vnodes.findIndex((vnode) => vnode.position >= position);
    const turned = next === -1 ? this.#vnodes : [...this.#vnodes.slice(next), ...this.#vnodes.slice(0, next)];
    return [...new Set(turned.map(({ id }) => id))];
  }
}

/** The weights are small so that the rings are quick to build. */
const weight = fc.constantFrom(0.01, 0.0152, 0.02, 0.05, 0.1);
const id = fc.string({ unit: fc.constantFrom('a', 'B', '1', '#', '~', '!'), minLength: 1, maxLength: 6 });
const nodes = fc.uniqueArray(fc.record({ id, weight }), {
  selector: (node) => node.id,
  minLength: 1,
  maxLength: 7,
});
const key = fc.string({
  unit: fc.constantFrom('a', 'b', '{', '}', 'é', '中', '😀', '\ud800'),
  maxLength: 10,
});
const keys = fc.array(key, { minLength: 1, maxLength: 20 });

test('a key belongs to the next vnode clockwise', () => {
  fc.assert(
    fc.property(nodes, keys, (nodes, keys) => {
      const ring = new HashRing(nodes);
      const naive = new NaiveRing(nodes);
      for (const key of keys) {
        assert.equal(ring.pick(key), naive.order(key)[0]);
      }
    }),
  );
});

test('agrees with a naive search for keys all around the circle', () => {
  const nodes = ['a', 'b', 'c', 'd'].map((id) => ({ id, weight: 0.1 }));
  const ring = new HashRing(nodes);
  const naive = new NaiveRing(nodes);
  for (let i = 0; i < 3000; i++) assert.equal(ring.pick(`key:${i}`), naive.order(`key:${i}`)[0]);
});

test('the order of the nodes does not matter', () => {
  fc.assert(
    fc.property(nodes, keys, fc.nat(6), (nodes, keys, turn) => {
      const ring = new HashRing(nodes);
      const other = new HashRing([...nodes.slice(turn), ...nodes.slice(0, turn)].reverse());
      assert.deepEqual(other.ids, ring.ids);
      assert.deepEqual(sharesOf(other), sharesOf(ring));
      for (const key of keys) assert.equal(other.pick(key), ring.pick(key));
    }),
  );
});

test('when a node is removed, each of its keys moves to the next node clockwise, and no other key moves', () => {
  fc.assert(
    fc.property(nodes, keys, fc.nat(), (nodes, keys, place) => {
      fc.pre(nodes.length > 1);
      const gone = nodes[place % nodes.length].id;
      const before = new NaiveRing(nodes);
      const after = new HashRing(nodes.filter(({ id }) => id !== gone));
      for (const key of keys) {
        const expected = before.order(key).find((id) => id !== gone);
        assert.equal(after.pick(key), expected);
      }
    }),
  );
});
