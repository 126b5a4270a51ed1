import { createHash } from 'node:crypto';

export interface LuaScript {
  readonly source: string;
  /** The SHA-1 hash of the source in hexadecimal, for EVALSHA. */
  readonly hash: string;
}

/** The code of the error with which the scripts refuse to run on a Nuthatch node. */
export const NODE_REFUSAL = 'NUTHATCH';

/**
 * The first line of every script. On a Nuthatch node, the scripts would store values and tags that the LEASE commands of
 * other processes do not know, so deleting a tag would miss them.
 */
export const refuseNodes = `if redis.NUTHATCH_VERSION then return {err = '${NODE_REFUSAL} this script is only for Redis'} end`;

/**
 * Joins pieces of Lua into one script, in which each piece sees the local variables of the earlier ones. Indentation
 * and whole-line comments are removed, so they affect neither the size nor the hash of the script.
 */
export function luaScript(...pieces: readonly string[]): LuaScript {
  const source = [refuseNodes, ...pieces].map(withoutComments).join('\n');
  return Object.freeze({ source, hash: createHash('sha1').update(source).digest('hex') });
}

function withoutComments(text: string): string {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('--'))
    .join('\n');
}
