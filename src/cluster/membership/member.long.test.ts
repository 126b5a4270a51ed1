import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { nodeOf } from '../topology.testkit.js';
import { type Claim, isNewer } from './member.js';

const claim: fc.Arbitrary<Claim> = fc
  .record({
    state: fc.constantFrom('alive', 'suspect', 'dead', 'left'),
    assertion: fc.nat(2),
    life: fc.integer({ min: 1, max: 2 }),
  })
  .map(({ state, assertion, life }) => ({ ...nodeOf('a', `${life}-a`), state, assertion }));

const believe = (claims: readonly Claim[]): Claim | undefined =>
  claims.reduce<Claim | undefined>(
    (before, next) => (before === undefined || isNewer(next, before) ? next : before),
    undefined,
  );

test('members that received the same claims agree, unless the node has left', () => {
  fc.assert(
    fc.property(fc.array(claim, { minLength: 1, maxLength: 8 }), fc.nat(), (claims, by) => {
      const staying = claims.filter(({ state }) => state !== 'left');
      const turned = [
        ...staying.slice(by % (staying.length + 1)),
        ...staying.slice(0, by % (staying.length + 1)),
      ].reverse();
      assert.deepEqual(believe(turned), believe(staying));
    }),
    { numRuns: 2000 },
  );
});

test('a node that left does not return in the same incarnation, whatever others claim', () => {
  fc.assert(
    fc.property(claim, (later) => {
      const left: Claim = { ...nodeOf('a'), state: 'left', assertion: 0 };
      assert.equal(isNewer(later, left), later.incarnation !== left.incarnation);
    }),
  );
});
