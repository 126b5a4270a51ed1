/** Checks that, for any order of events, the near cache never serves a value after receiving its invalidation. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { type Flaw, KEYS, NearWorld, NODES, type Step } from './near-world.testkit.js';

const key = fc.nat(KEYS - 1);
const node = fc.nat(NODES - 1);
const isEarly = fc.boolean();
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ op: fc.constant('read' as const), key, isEarly }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('write' as const), key, isEarly }) },
  { weight: 5, arbitrary: fc.record({ op: fc.constantFrom('execute' as const, 'deliver' as const), node }) },
  { weight: 4, arbitrary: fc.record({ op: fc.constant('decode' as const), at: fc.nat(3) }) },
  fc.record({ op: fc.constantFrom('cut' as const, 'notice' as const, 'flush' as const), node }),
);

function worldWith(flaw: Flaw) {
  return fc.property(fc.array(step, { maxLength: 100, size: 'max' }), (steps) => {
    const world = new NearWorld(flaw);
    for (const one of steps) world.take(one);
    world.settle();
  });
}

test('no read returns a value after its invalidation was received, and no entry stays stale forever', () => {
  fc.assert(worldWith('none'), { numRuns: 200 });
});

for (const flaw of ['stamp drawn when decoded', 'cut not reported', 'flush of a node ignored'] as const) {
  test(`the simulation detects a client with this bug: ${flaw}`, () => {
    assert.ok(fc.check(worldWith(flaw), { numRuns: 500, seed: 1, endOnFailure: true }).failed);
  });
}
