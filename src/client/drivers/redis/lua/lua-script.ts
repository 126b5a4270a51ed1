import { createHash } from 'node:crypto';

export interface LuaScript {
  readonly source: string;
  /** The SHA-1 hash of the source in hexadecimal, for EVALSHA. */
  readonly hash: string;
}

/**
 * Joins pieces of Lua into one script, in which each piece sees the local variables of the earlier ones. Indentation
 * and whole-line comments are removed, so they affect neither the size nor the hash of the script.
 */
export function luaScript(...pieces: readonly string[]): LuaScript {
  const source = pieces.map(withoutComments).join('\n');
  return Object.freeze({ source, hash: createHash('sha1').update(source).digest('hex') });
}

function withoutComments(text: string): string {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('--'))
    .join('\n');
}
