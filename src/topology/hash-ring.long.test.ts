import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { InvariantError } from '../base/index.js';
import { Circle, MAX_OWNERS, POSITIONS } from './hash-ring.js';
import { positionsOfOwners } from './hash-ring.testkit.js';

interface Point {
  readonly position: number;
  readonly owner: number;
}

/** Few positions, so that many are taken twice, and those at the limits of int32. */
const position = fc.constantFrom(0, 1, 2, 5, 2 ** 31 - 1, 2 ** 31, 2 ** 31 + 1, POSITIONS - 2, POSITIONS - 1);
const ownerCount = 5;
const points = fc.array(fc.record({ position, owner: fc.nat(ownerCount - 1) }), {
  minLength: 1,
  maxLength: 12,
});

function circleOf(points: readonly Point[]): Circle {
  return new Circle(
    Uint32Array.from(points, (point) => point.position),
    Uint16Array.from(points, (point) => point.owner),
    ownerCount,
  );
}

/** All points clockwise from a position, the nearest first. */
function clockwise(points: readonly Point[], from: number): Point[] {
  const distance = ({ position }: Point) => (position - from + POSITIONS) % POSITIONS;
  return [...points].sort((a, b) => distance(a) - distance(b) || a.owner - b.owner);
}

test('a position belongs to the next point in clockwise direction', () => {
  fc.assert(
    fc.property(points, position, (points, from) => {
      const circle = circleOf(points);
      assert.equal(circle['positions'].length, points.length);
      assert.equal(circle.ownerAt(from | 0), clockwise(points, from)[0].owner);
    }),
    { numRuns: 1000 },
  );
});

test('the order in which points are added does not matter, and the shares of all owners add up to the whole circle', () => {
  fc.assert(
    fc.property(points, position, (points, from) => {
      const circle = circleOf(points);
      const reversed = circleOf([...points].reverse());
      assert.equal(circle.ownerAt(from | 0), reversed.ownerAt(from | 0));
      assert.deepEqual(positionsOfOwners(circle, ownerCount), positionsOfOwners(reversed, ownerCount));
      assert.equal(
        positionsOfOwners(circle, ownerCount).reduce((a, b) => a + b),
        POSITIONS,
      );
    }),
  );
});

test('an owner has the arcs that end at its points', () => {
  const circle = circleOf([
    { position: 10, owner: 2 },
    { position: 2 ** 31 + 10, owner: 0 },
    { position: 2 ** 31 + 10, owner: 1 },
  ]);
  assert.deepEqual([...positionsOfOwners(circle, ownerCount)], [2 ** 31, 0, 2 ** 31, 0, 0]);
});

test('the largest number of an owner can be stored together with the largest position', () => {
  const owner = MAX_OWNERS - 1;
  const circle = new Circle(Uint32Array.of(POSITIONS - 1, 0), Uint16Array.of(owner, 0), MAX_OWNERS);
  assert.equal(circle.ownerAt(-1), owner);
  assert.equal(circle.ownerAt(0), 0);
});

test('a circle without points, or with a point without an owner, throws an InvariantError', () => {
  assert.throws(() => new Circle(new Uint32Array(0), new Uint16Array(0), 1), InvariantError);
  assert.throws(() => new Circle(Uint32Array.of(1, 2), Uint16Array.of(0), 1), InvariantError);
  assert.throws(() => new Circle(Uint32Array.of(1), Uint16Array.of(1), 1), InvariantError);
  assert.throws(() => new Circle(Uint32Array.of(1), Uint16Array.of(0), MAX_OWNERS + 1), InvariantError);
});
