/**
 * Places virtual nodes (vnodes) on the circle by hashing their names, which have the form NUMBER#ID, for example
 * '0#10.0.0.1:7000'. The number comes first, because otherwise two ids with the same hash would collide at every vnode.
 */
import { Block } from '../../../base/index.js';
import { Circle, murmur3 } from '../../../topology/index.js';
import type { ResolvedNode } from './ring-nodes.pure.js';

const MAX_DIGITS = 10;
const DIGIT_ZERO = 0x30;

/** Builds the circle of all vnodes. The circle identifies the owner of each vnode by its index in `nodes`. */
export function hashedVnodes(nodes: readonly ResolvedNode[]): Circle {
  const total = nodes.reduce((sum, { vnodes }) => sum + vnodes, 0);
  const positions = new Uint32Array(total);
  const owners = new Uint16Array(total);
  let point = 0;
  for (const [owner, { id, vnodes }] of nodes.entries()) {
    const name = Block.of(`${'0'.repeat(MAX_DIGITS)}#${id}`);
    for (let number = 0; number < vnodes; number++) {
      const at = writeNumber(name.bytes, MAX_DIGITS, number);
      positions[point] = murmur3(name, at, name.bytes.length - at);
      owners[point++] = owner;
    }
  }
  return new Circle(positions, owners, nodes.length);
}

/** Writes a number in decimal so that its last digit is just before `end`. Returns the index of its first digit. */
function writeNumber(bytes: Uint8Array, end: number, number: number): number {
  let at = end;
  do {
    bytes[--at] = DIGIT_ZERO + (number % 10);
    number = Math.floor(number / 10);
  } while (number > 0);
  return at;
}
