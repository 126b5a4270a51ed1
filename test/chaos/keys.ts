/**
 * The keys of the chaos test. There is a group of keys for each of the first shards, and each group is in one slot. The
 * checks call a group a shard, even after a resize has moved it to another one.
 *
 *   | number in its shard | written by               | to find                              |
 *   | ------------------- | ------------------------ | ------------------------------------ |
 *   | 0 .. HOT - 1        | all                      | conflicts of both sides              |
 *   | the others          | one client each, in turn | lost writes, at the audit            |
 */
import { Block, keySlot } from '#layers/base';

export const HOT = 32;
/** More than a client writes between two audits. */
export const OWN = 8192;

export function keysOfShard(clients: number): number {
  return HOT + clients * OWN;
}

export const shardOf = (key: number, perShard: number): number => Math.floor(key / perShard);

export function nameOf(key: number, perShard: number, tags: readonly string[]): string {
  return `{${tags[shardOf(key, perShard)]}}:${key % perShard}`;
}

/** One hash tag per shard. */
export function tagsFor(shards: number, isOf: (slot: number, shard: number) => boolean): string[] {
  return Array.from({ length: shards }, (_, shard) => {
    for (let i = 0; ; i++) if (isOf(slotOf(`t${i}`), shard)) return `t${i}`;
  });
}

export function slotOf(tag: string): number {
  const bytes = Buffer.from(tag);
  return keySlot(new Block(bytes), 0, bytes.length);
}
