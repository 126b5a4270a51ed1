import { MAX_TEXT_BYTES, type ReplyWriter, type Request } from '../../resp/index.js';

/** The texts of Redis 7.0, unless a comment says otherwise. */
export const errors = {
  syntax: 'ERR syntax error',
  notInteger: 'ERR value is not an integer or out of range',
  notFloat: 'ERR value is not a valid float',
  notPositive: 'ERR value is out of range, must be positive',
  wrongType: 'WRONGTYPE Operation against a key holding the wrong kind of value',
  incrementOverflow: 'ERR increment or decrement would overflow',
  decrementOverflow: 'ERR decrement would overflow',
  incrementNotFinite: 'ERR increment would produce NaN or Infinity',
  stringTooLong: 'ERR string exceeds maximum allowed size (proto-max-bulk-len)',
  offsetOutOfRange: 'ERR offset is out of range',
  bitOffset: 'ERR bit offset is not an integer or out of range',
  bitValue: 'ERR bit is not an integer or out of range',
  bitArgument: 'ERR The bit argument must be 1 or 0.',
  bitopNotKeys: 'ERR BITOP NOT must be called with a single source key.',
  bitfieldType:
    'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.',
  bitfieldOverflow: 'ERR Invalid OVERFLOW type specified',
  bitfieldReadOnly: 'ERR BITFIELD_RO only supports the GET subcommand',
  noSuchKey: 'ERR no such key',
  sameObject: 'ERR source and destination objects are the same',
  databaseRange: 'ERR DB index is out of range',
  firstDatabase: 'ERR invalid first DB index',
  secondDatabase: 'ERR invalid second DB index',
  invalidCursor: 'ERR invalid cursor',
  expireNxAndOthers: 'ERR NX and XX, GT or LT options at the same time are not compatible',
  expireGtAndLt: 'ERR GT and LT options at the same time are not compatible',
  lcsLengthAndIndexes: 'ERR If you want both the length and indexes, please just use IDX.',
  lcsNotStrings: 'ERR The specified keys must contain string values',
  lcsTooLarge: 'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len',
  objectFrequency:
    'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when ' +
    'switching between policies at runtime LRU and LFU data will take some time to adjust.',
  objectIdleTime:
    'ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when ' +
    'switching between policies at runtime LRU and LFU data will take some time to adjust.',
  /** Not in Redis. */
  keyTooLong: 'ERR key is too long: the limit is 65536 bytes',
  tagCount: 'ERR a value has 1 to 500 tags',
  tagsTooLong: 'ERR the tags of a value can take 16832 bytes, of which each needs 14 besides its name',
  tagTooLong: 'ERR tag is too long: the limit is 512 bytes',
  tagHasValue: 'ERR a key with the name of this tag has a value: use another name',
} as const;

/** Not in Redis. */
export function textTooLong(what: string, bytes: number): string {
  return `ERR ${what} is too long: it has ${bytes} bytes, the limit is ${MAX_TEXT_BYTES}`;
}

/** Begins with the error of Redis, which does not say what the limit is. */
export function valueTooLong(error: string, bytes: number, maxBytes: number): string {
  return `${error}: the value would have ${bytes} bytes, but the limit is ${maxBytes}. Use several keys, or raise --max-value.`;
}

export function invalidExpireTime(command: string): string {
  return `ERR invalid expire time in '${command}' command`;
}

export function wrongArity(command: string): string {
  return `ERR wrong number of arguments for '${command}' command`;
}

export function unsupportedOption(text: string): string {
  return `ERR Unsupported option ${text}`;
}

export function subcommandSyntax(request: Request): string {
  const [command, subcommand] = [request.text(0).toUpperCase(), request.text(1)];
  return `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. Try ${command} HELP.`;
}

/** Writes an error reply. Returns undefined, so that functions that read arguments can return the result. */
export function fail({ out }: { readonly out: ReplyWriter }, text: string): undefined {
  out.error(text);
}
