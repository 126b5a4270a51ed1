import type { NodeId } from './topology.js';

const NODE_NAME = /\bn-[0-9a-f]{12}\b/g;

/** Replaces node ids in a text by addresses, where known. */
export function withAddresses(text: string, addressOf: (node: NodeId) => string | undefined): string {
  return text.replace(NODE_NAME, (node) => addressOf(node) ?? node);
}
