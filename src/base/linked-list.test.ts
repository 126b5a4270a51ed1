import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { LinkedList, type ListEntry } from './linked-list.js';

test('behaves like a Set, also if an entry is removed twice', () => {
  fc.assert(
    fc.property(fc.array(fc.option(fc.nat(5), { freq: 2 }), { size: 'medium' }), (steps) => {
      const [list, set] = [new LinkedList<number>(), new Set<number>()];
      const entries: ListEntry<number>[] = [];
      for (const removed of steps) {
        if (removed === null) set.add(entries.push(list.add(entries.length)) - 1);
        else assert.equal(list.remove(entries[removed]), set.delete(removed));
        assert.deepEqual([list.isEmpty, list.values()], [set.size === 0, [...set]]);
      }
    }),
  );
});
