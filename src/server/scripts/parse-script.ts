/** The source of a script, and the flags that its first line may declare: `#!lua flags=no-writes,no-cluster`. */
import { Block, byteString } from '../../base/index.js';

export interface Script {
  readonly sha: string;
  readonly source: Block;
  /** The position of the Lua code. It includes the end of the shebang line, so that line numbers stay the same. */
  readonly codeAt: number;
  readonly flags: readonly string[];
}

/** The last two have no effect, because a node serves all keys of its shard. */
const knownFlags = ['no-writes', 'no-cluster', 'allow-oom', 'allow-stale', 'allow-cross-slot-keys'];
const MAX_SHEBANG_BYTES = 1024;

/**
 * The scripts that the released client libraries use on Redis begin with these lines. On a node, they would store values
 * and tags that the LEASE commands do not know. Newer libraries refuse to run their scripts on a node by themselves.
 */
const RELEASED_LIBRARY =
  /^local (MAGIC|HEAD) = '\\0nh1 |^\nlocal id = redis\.pcall\('CLUSTER', 'MYID'\)\nif type\(id\) == 'string' and id ~= ARGV\[1\]/;
/** Those libraries look for the words "unknown command", and then tell the application the same remedy. */
const LIBRARY_REFUSAL =
  'ERR unknown command: this script belongs to the Nuthatch client library, which needs it only for Redis. Pass the URL of this node to createCache instead of a Redis client.';

/** Copies the source. Returns the error reply if the script is refused. */
export function parseScript(sha: string, bytes: Uint8Array): Script | string {
  const source = new Block(Uint8Array.from(bytes));
  const head = byteString(source, 0, Math.min(bytes.length, MAX_SHEBANG_BYTES));
  if (RELEASED_LIBRARY.test(head)) return LIBRARY_REFUSAL;
  if (!head.startsWith('#!')) return { sha, source, codeAt: 0, flags: [] };
  const codeAt = head.indexOf('\n');
  if (codeAt < 0) return 'ERR Invalid script shebang';
  const [engine, ...options] = head.slice(0, codeAt).trim().split(/\s+/);
  if (engine !== '#!lua') return `ERR Unexpected engine in script shebang: ${engine}`;
  const unknownOption = options.find((option) => !option.startsWith('flags='));
  if (unknownOption !== undefined) return `ERR Unknown lua shebang option: ${unknownOption}`;
  const flags = options.flatMap((option) =>
    option === 'flags=' ? [] : option.slice('flags='.length).split(','),
  );
  const unknownFlag = flags.find((flag) => !knownFlags.includes(flag));
  if (unknownFlag !== undefined) return `ERR Unexpected flag in script shebang: ${unknownFlag}`;
  return { sha, source, codeAt, flags };
}
