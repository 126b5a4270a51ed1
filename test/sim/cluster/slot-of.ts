import { Block, keySlot } from '#layers/base';

/** For ASCII keys. */
export function slotOf(key: string): number {
  const block = Block.of(key);
  return keySlot(block, 0, block.bytes.length);
}
