/**
 * Derives the number of keys, the memory usage and the operation rate of a node from its INFO reply. Operations are
 * counted as in the dashboard, so the two agree, and neither counts the other's polling.
 */
import { operationsOf } from '../../admin/index.js';

export interface NodeReading {
  readonly operations: number;
  readonly keys: number;
  readonly usedBytes: number;
  readonly maxBytes: number;
  /** The time of the reading, by a monotonic clock. */
  readonly atMs: number;
}

export type NodeRate = Pick<NodeReading, 'keys' | 'usedBytes' | 'maxBytes'> & {
  readonly opsPerSecond: number;
};

/** Parses an INFO reply. Missing fields are read as 0. */
export function readingOf(info: string, atMs: number): NodeReading {
  const number = (name: string) => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info)?.[1] ?? 0);
  let keys = 0;
  for (const [, count] of info.matchAll(/^db\d+:keys=(\d+)/gm)) keys += Number(count);
  return {
    operations: operationsOf(info),
    keys,
    usedBytes: number('used_memory'),
    maxBytes: number('maxmemory'),
    atMs,
  };
}

/** Computes the rate between two readings. It is never negative, although a node's counter restarts at 0 with the node. */
export function rateOf(before: NodeReading | undefined, now: NodeReading): NodeRate {
  const { keys, usedBytes, maxBytes } = now;
  const seconds = before === undefined ? 0 : Math.max(now.atMs - before.atMs, 1) / 1000;
  const operations = now.operations - (before?.operations ?? now.operations);
  const opsPerSecond = seconds === 0 ? 0 : Math.max(0, Math.round(operations / seconds));
  return { opsPerSecond, keys, usedBytes, maxBytes };
}
