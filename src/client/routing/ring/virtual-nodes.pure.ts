/**
 * Vnodes placed by the hash of their names NUMBER#ID, such as '0#10.0.0.1:7000'. The number is hashed first: otherwise
 * two ids with equal hashes would share all positions.
 */
import { Block } from '../../../base/index.js';
import { Circle, murmur3 } from '../../../topology/index.js';
import type { ResolvedNode } from './ring-nodes.pure.js';

const MAX_DIGITS = 10;
const DIGIT_ZERO = 0x30;

/** A node's index in the list is its owner number. */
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

/** Writes a decimal number that ends before `end`. Returns its start. */
function writeNumber(bytes: Uint8Array, end: number, number: number): number {
  let at = end;
  do {
    bytes[--at] = DIGIT_ZERO + (number % 10);
    number = Math.floor(number / 10);
  } while (number > 0);
  return at;
}
