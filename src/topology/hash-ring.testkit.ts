import { type Circle, POSITIONS } from './hash-ring.js';

/** Returns the number of positions that belong to each owner. */
export function positionsOfOwners(circle: Circle, ownerCount: number): Float64Array {
  const [positions, owners] = [circle['positions'], circle['owners']];
  const sums = new Float64Array(ownerCount);
  let previous = positions[positions.length - 1] - POSITIONS;
  for (let i = 0; i < positions.length; i++) {
    sums[owners[i]] += positions[i] - previous;
    previous = positions[i];
  }
  return sums;
}
