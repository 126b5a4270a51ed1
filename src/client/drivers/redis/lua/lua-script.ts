import { createHash } from 'node:crypto';

export interface LuaScript {
  readonly source: string;
  /** SHA-1 of the source in hexadecimal, for EVALSHA. */
  readonly hash: string;
}

/** Each piece sees the locals of the earlier ones. */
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
