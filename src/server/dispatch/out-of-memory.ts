/** Decides whether a node that has nothing left to evict must refuse a command. */
import type { CommandNode } from './command-node.js';

export const OUT_OF_MEMORY_ERROR = "OOM command not allowed when used memory > 'maxmemory'.";

/** Returns true, and reports it, if the node has no memory for a command with the trait NEEDS_MEMORY. */
export function lacksMemory(node: CommandNode): boolean {
  if (!node.store.staysFull()) return false;
  node.refusedWrites.outOfMemory();
  return true;
}
