/**
 * Detects the commands that are meant for all keys, but that a node of a cluster applies only to its own shard. Their replies
 * look like those of a standalone node, so `nuthatch call` has to add that they were incomplete.
 */
import type { NodeConnection } from '../../admin/connection/node-connection.js';
import { type Reply, ReplyError } from '../../resp/index.js';
import { rawReply } from './reply-text.js';

/** For each command that invalidates values, the flags with which `nuthatch invalidate` does so on all shards. */
const invalidateFlags: ReadonlyMap<string, string> = new Map([
  ['FLUSHALL', '--prefix PREFIX --all'],
  ['FLUSHDB', '--prefix PREFIX --all'],
  ['LEASE.DELTAG', '--prefix PREFIX --tag TAG'],
  ['LEASE.EXPIRETAG', '--prefix PREFIX --tag TAG --expire'],
  ['LEASE.VOID', '--prefix PREFIX --starting-with STRING'],
]);
const READS: readonly string[] = ['KEYS', 'SCAN', 'DBSIZE', 'RANDOMKEY'];

/** `command` is the name of a command in upper case. */
export function invalidatesOneShard(command: string): boolean {
  return invalidateFlags.has(command);
}

export function readsOneShard(command: string): boolean {
  return READS.includes(command);
}

/** Returns true if the node belongs to a cluster, unless that cluster is known to have a single shard. */
export async function hasOtherShards(
  connection: NodeConnection,
  nextReply: () => Promise<Reply>,
): Promise<boolean> {
  const ask = async (...words: string[]): Promise<string> => {
    connection.send(words.map((word) => Buffer.from(word)));
    const reply = await nextReply();
    return reply instanceof ReplyError ? '' : rawReply(reply);
  };
  // Unlike CLUSTER INFO, HELLO is open to every user. Without arguments, it does not change the connection.
  if (!/^mode\scluster$/m.test(await ask('HELLO'))) return false;
  return !/^cluster_size:1\r?$/m.test(await ask('CLUSTER', 'INFO'));
}

export function oneShardMessage(command: string, address: string): string {
  const reached = `${command} reached only the shard of ${address}, and not the other shards of the cluster.`;
  const flags = invalidateFlags.get(command);
  if (flags === undefined) return `${reached}\n`;
  return `${reached}\nTo reach all of them, run \`nuthatch invalidate ${flags}\`. If you meant only this one, pass --one-shard.\n`;
}
