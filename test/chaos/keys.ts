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

/** Replaces the members of a set with ARGV[1] and 0. The 0 keeps the key alive, so that only members are replicated. */
const REPLACE_MEMBER = `
redis.call('SADD', KEYS[1], '0', ARGV[1])
for _, member in ipairs(redis.call('SMEMBERS', KEYS[1])) do
  if member ~= '0' and member ~= ARGV[1] then redis.call('SREM', KEYS[1], member) end
end
-- A removal must wait for the replicas even if it finds nothing.
if ARGV[1] == '0' then redis.call('SREM', KEYS[1], 'missing') end
return 1`;

/**
 * A sixth of the keys of a group are the fields of one hash, and a sixth are the members of one sorted set. The members
 * of a set have no values, so another sixth have a set each, with the value as a member. Returns undefined for the others.
 */
export function memberCommandsOf(key: number, tag: string): MemberCommands | undefined {
  const [name, member] = [`{${tag}}:collection:${key % 6}`, String(key)];
  if (key % 6 === 0)
    return {
      write: (value) => ['HSET', name, member, String(value)],
      remove: ['HDEL', name, member],
      read: ['HGET', name, member],
    };
  if (key % 6 === 1)
    return {
      write: (value) => ['ZADD', name, String(value), member],
      remove: ['ZREM', name, member],
      read: ['ZSCORE', name, member],
    };
  if (key % 6 !== 2) return undefined;
  const set = `${name}:${key}`;
  const write = (value: number): string[] => ['EVAL', REPLACE_MEMBER, '1', set, String(value)];
  return { write, remove: write(0), read: ['SMEMBERS', set] };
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
