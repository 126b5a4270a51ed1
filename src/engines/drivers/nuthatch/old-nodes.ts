/**
 * How long the driver uses the fallback for a command or an option that the node does not know. It then tries again, in
 * case the node has been upgraded.
 */
export const OLD_NODE_MS = 10_000;
