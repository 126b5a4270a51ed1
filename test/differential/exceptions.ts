/**
 * Intended differences to the replies of redis-server 7.0.15, each with its reason. The test fails if there are more
 * than twenty, or if one of them is not needed.
 */

export interface Exception {
  /** What differs. */
  readonly what: string;
  /** Why this node replies differently. */
  readonly reason: string;
  /** Whether this explains a difference. `command` is the request in capitals; replies are byte strings. */
  readonly matches: (command: string, redis: string, node: string) => boolean;
}

const startsWith =
  (...beginnings: string[]) =>
  (command: string) =>
    beginnings.some((beginning) => command.startsWith(beginning));

const sortedLines = (reply: string) => reply.split('\r\n').sort().join();
const noCluster = '-ERR This instance has cluster support disabled\r\n';

export const exceptions: readonly Exception[] = [
  {
    what: 'HELP of container commands',
    reason: 'lists the subcommands this node has, in our own words',
    matches: (command, redis, node) =>
      command.endsWith(' HELP') && node.includes('. Subcommands are:\r\n') && redis !== node,
  },
  {
    what: 'CLUSTER, READONLY, READWRITE and ASKING outside a cluster',
    reason:
      'a lone node owns all slots, so that cluster clients can use it; redis-server refuses these without cluster mode',
    matches: (_, redis, node) => redis === noCluster && node !== noCluster,
  },
  {
    what: 'OBJECT ENCODING of a value that was changed in place',
    reason:
      'all values are kept alike; the reply is what Redis would say of the same bytes had they been SET',
    matches: (command, redis, node) =>
      command.startsWith('OBJECT ENCODING ') &&
      [redis, node].every((reply) => /^\$\d\r\n(raw|int|embstr)\r\n$/.test(reply)),
  },
  {
    what: 'OBJECT ENCODING of a small collection',
    reason: 'collections of all sizes have the same format',
    matches: (command, redis, node) =>
      command.startsWith('OBJECT ENCODING ') &&
      /listpack|intset/.test(redis) &&
      /hashtable|skiplist/.test(node),
  },
  {
    what: 'OBJECT FREQ',
    reason: 'uses are always counted, not only with an LFU policy',
    matches: (command, redis, node) =>
      command.startsWith('OBJECT FREQ ') && redis.includes('LFU') && /^:\d+\r\n$/.test(node),
  },
  {
    what: 'FUNCTION STATS',
    reason: 'there are no functions, so no engine is named',
    matches: startsWith('FUNCTION STATS'),
  },
  {
    what: 'limits and choices in the errors of CONFIG SET',
    reason:
      'an error names what this node accepts: numbers up to 2^53, values up to 512 MB, and three eviction policies',
    matches: (command, redis, node) =>
      command.startsWith('CONFIG SET ') &&
      ([redis, node].every((reply) => reply.includes('argument must be between')) ||
        (redis.includes('one of the following: volatile-lru') && node.includes('must be allkeys-lru, '))),
  },
  {
    what: 'CONFIG SET of what this node does not do',
    reason:
      'OK would promise a disk, another policy or memory without end; docs/reference/configuration.md lists what is refused',
    matches: (command, redis, node) =>
      /^CONFIG SET (MAXMEMORY 0|SAVE 900 1|PROTECTED-MODE NO|MAXMEMORY-POLICY NOEVICTION)$/.test(command) &&
      redis === '+OK\r\n' &&
      node.startsWith('-ERR CONFIG SET failed '),
  },
  {
    what: 'CONFIG GET tracking-table-max-keys at the start',
    reason:
      'the table of tracked keys is bounded in bytes (tracking-table-max-bytes), in keys only if that is set',
    matches: (command, redis) =>
      command.startsWith('CONFIG GET TRACKING-TABLE-MAX-KEYS') && redis.includes('1000000'),
  },
  {
    what: 'tracking and SWAPDB',
    reason:
      'clients that keep keys are told to drop them; Redis lets them go on with the values of the other database',
    matches: (command, _, node) =>
      command === 'AFTER SWAPDB' && node.startsWith('>2\r\n$10\r\ninvalidate\r\n_\r\n'),
  },
  {
    what: 'tracking and scripts',
    reason:
      'the keys that a script reads are tracked, as in Redis since 7.2; 7.0 tracks the keys that it declares',
    matches: (command, _, node) => command === 'AFTER A SCRIPT' && node.includes('*1\r\n$4\r\nread\r\n'),
  },
  {
    what: 'messages to a client that publishes to itself inside EXEC',
    reason:
      'they follow the reply of EXEC, as in Redis since 7.2; 7.0 writes them between the elements of that reply',
    matches: (command, redis, node) =>
      command === 'EXEC' && redis.includes('$7\r\nmessage\r\n') && sortedLines(redis) === sortedLines(node),
  },
];
