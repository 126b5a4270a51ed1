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

/** The commands for a key of the test that is stored as a member of a collection. */
export interface MemberCommands {
  write(value: number): string[];
  readonly remove: string[];
  readonly read: string[];
}

/**
 * A quarter of the keys of a group are the fields of one hash, and a quarter are the members of one sorted set. Returns
 * undefined for the others. Sets are left out, because the checks need a unique value for each write.
 */
export function memberCommandsOf(key: number, tag: string): MemberCommands | undefined {
  const [name, member] = [`{${tag}}:collection:${key % 4}`, String(key)];
  if (key % 4 === 0)
    return {
      write: (value) => ['HSET', name, member, String(value)],
      remove: ['HDEL', name, member],
      read: ['HGET', name, member],
    };
  if (key % 4 === 1)
    return {
      write: (value) => ['ZADD', name, String(value), member],
      remove: ['ZREM', name, member],
      read: ['ZSCORE', name, member],
    };
  return undefined;
}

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
