import { Block, keySlot, textSlot } from '../../base/index.js';
import type { Argument } from '../connection/command-encoder.js';

export function slotOf(key: Argument): number {
  return key instanceof Uint8Array ? keySlot(new Block(key), 0, key.length) : textSlot(String(key));
}
