import assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { test, vi } from 'vitest';
import { Block } from '../../../base/index.js';
import { EffectApplier } from './effect-applier.js';
import { EffectWriter } from './effects.js';
import { assertSame, nodeOf } from './stores.testkit.js';

const MIB = 2 ** 20;

test('values of the library are applied without a new hidden class for each of them', () => {
  setFlagsFromString('--allow-natives-syntax');
  const haveSameClass = new Function('a', 'b', 'return %HaveSameMap(a, b)');
  setFlagsFromString('--no-allow-natives-syntax');
  const [{ store }, replica] = [nodeOf(4 * MIB), nodeOf(4 * MIB)];
  const setLoaded = vi.spyOn(replica.store, 'setLoaded');
  const applier = new EffectApplier(replica, { dropped() {}, imported() {}, removed() {} });
  const writer = new EffectWriter((group) => applier.apply(group));
  const loaded = {
    value: Block.of('v'),
    at: 0,
    length: 1,
    expiry: 0,
    freshUntil: 0,
    loadMs: 5,
    isAbsent: false,
  };
  for (let i = 1000; i < 2000; i++) writer.entry(store, store.setLoaded(0, Block.of(`${i}`), 0, 4, loaded));
  writer.close();
  assertSame(replica.store, store, 'the replica has the values');
  // V8 may replace the class a few times while it optimizes the code.
  const all = setLoaded.mock.calls.map((call) => call[4]);
  const changes = all.filter((one, i) => i > 0 && !haveSameClass(one, all[i - 1])).length;
  assert.ok(changes < all.length / 10, `the class changed ${changes} times`);
});
