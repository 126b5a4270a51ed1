import { Block, isUint8Array, keySlot, textSlot } from '../../base/index.js';
import type { Argument } from '../connection/command-encoder.js';

export function slotOf(key: Argument): number {
  return isUint8Array(key) ? keySlot(new Block(key), 0, key.length) : textSlot(String(key));
}
