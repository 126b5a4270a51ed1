/**
 * Parameters of Redis that have no effect here, for tools and setup scripts that set them.
 *
 *   remembered   tunes what this node does differently: accepts all valid values, and CONFIG GET returns them
 *   fixed        switches what this node does not have: accepts only "off" (`appendonly no`)
 */
import {
  type Change,
  integerChange,
  MAX_INT32,
  memoryChange,
  type Parameter,
  wordChange,
  yesNo,
} from './config-parameter.js';

/** Read once: the folder may be deleted later. */
const workingDirectory = process.cwd();
const noPersistence = 'a cache keeps nothing on disk';
const noReplicas = 'only a cluster has replicas, and assigns them by itself';
/** Redis clamps the value to this range. */
const MIN_HZ = 1;
const MAX_HZ = 500;

const MIN_INT32 = -MAX_INT32 - 1;
/** Redis accepts 64 bits. */
const MAX_LENGTH = Number.MAX_SAFE_INTEGER;

/** `read` checks a value, and returns the change that calls `keep`. */
function remembered(
  name: string,
  initial: string | number,
  read: (text: string, keep: (value: string | number) => void) => Change,
): Parameter {
  return {
    name,
    sort: 'remembered',
    get: ({ config }) => config.remembered.get(name) ?? String(initial),
    set: ({ config }, text) => read(text, (value) => config.remembered.set(name, String(value))),
  };
}

/** `adjust`: how Redis changes the value. */
function rememberedInteger(
  name: string,
  min: number,
  max: number,
  initial: number,
  adjust = (value: number): number => value,
): Parameter {
  return remembered(name, initial, (text, keep) =>
    integerChange(text, min, max, (value) => keep(adjust(value))),
  );
}

function rememberedMemory(name: string, initial: number, min = 0): Parameter {
  return remembered(name, initial, (text, keep) => memoryChange(text, min, MAX_LENGTH, keep));
}

function rememberedWord(name: string, words: readonly string[], initial: string): Parameter {
  return remembered(name, initial, (text, keep) => wordChange(text, words, keep));
}

function withFormerName(parameter: Parameter, name: string): Parameter[] {
  return [parameter, { ...parameter, name }];
}

/** Like `fixed`, but for a switch, for which Redis accepts only `yes` and `no`. */
function fixedSwitch(name: string, value: 'yes' | 'no', reason: string): Parameter {
  const only = fixed(name, value, reason);
  return {
    ...only,
    set: (node, text) => {
      const change = wordChange(text, yesNo, () => {});
      return 'problem' in change ? change : only.set(node, text);
    },
  };
}

function fixed(name: string, value: string, reason: string): Parameter & Required<Pick<Parameter, 'set'>> {
  return {
    name,
    sort: 'fixed',
    only: value,
    reason,
    get: () => value,
    set: (_node, text) => (text.toLowerCase() === value ? { apply: () => {} } : { problem: reason }),
  };
}

/** Redis does not allow to change where it writes its files. */
function isProtected(name: string, get: () => string): Parameter {
  return { name, sort: 'immutable', get, set: () => ({ problem: "can't set protected config" }) };
}

export const inertParameters: readonly Parameter[] = [
  rememberedInteger('maxmemory-samples', 1, MAX_INT32, 5),
  rememberedInteger('maxmemory-eviction-tenacity', 0, 100, 10),
  rememberedInteger('lfu-log-factor', 0, MAX_INT32, 10),
  rememberedInteger('lfu-decay-time', 0, MAX_INT32, 1),
  rememberedInteger('hz', 0, MAX_INT32, 10, (hz) => Math.min(MAX_HZ, Math.max(MIN_HZ, hz))),
  rememberedWord('dynamic-hz', yesNo, 'yes'),
  rememberedInteger('active-expire-effort', 1, 10, 1),
  rememberedWord('activerehashing', yesNo, 'yes'),
  rememberedWord('activedefrag', yesNo, 'yes'),
  rememberedWord('appendfsync', ['everysec', 'always', 'no'], 'everysec'),
  rememberedWord('no-appendfsync-on-rewrite', yesNo, 'no'),
  rememberedWord('stop-writes-on-bgsave-error', yesNo, 'no'),
  rememberedWord('rdbcompression', yesNo, 'no'),
  rememberedWord('lazyfree-lazy-eviction', yesNo, 'yes'),
  rememberedWord('lazyfree-lazy-expire', yesNo, 'yes'),
  rememberedWord('lazyfree-lazy-server-del', yesNo, 'yes'),
  rememberedWord('lazyfree-lazy-user-del', yesNo, 'yes'),
  rememberedWord('lazyfree-lazy-user-flush', yesNo, 'yes'),
  ...withFormerName(
    rememberedInteger('hash-max-listpack-entries', 0, MAX_LENGTH, 512),
    'hash-max-ziplist-entries',
  ),
  ...withFormerName(rememberedMemory('hash-max-listpack-value', 64), 'hash-max-ziplist-value'),
  ...withFormerName(
    rememberedInteger('list-max-listpack-size', MIN_INT32, MAX_INT32, -2),
    'list-max-ziplist-size',
  ),
  rememberedInteger('list-compress-depth', 0, MAX_INT32, 0),
  rememberedInteger('set-max-intset-entries', 0, MAX_LENGTH, 512),
  rememberedInteger('set-max-listpack-entries', 0, MAX_LENGTH, 128),
  rememberedMemory('set-max-listpack-value', 64),
  ...withFormerName(
    rememberedInteger('zset-max-listpack-entries', 0, MAX_LENGTH, 128),
    'zset-max-ziplist-entries',
  ),
  ...withFormerName(rememberedMemory('zset-max-listpack-value', 64), 'zset-max-ziplist-value'),
  rememberedMemory('stream-node-max-bytes', 4096),
  rememberedInteger('stream-node-max-entries', 0, MAX_LENGTH, 100),
  rememberedMemory('hll-sparse-max-bytes', 3000),
  ...withFormerName(rememberedInteger('busy-reply-threshold', 0, MAX_LENGTH, 5000), 'lua-time-limit'),
  rememberedWord('sanitize-dump-payload', ['no', 'yes', 'clients'], 'no'),
  rememberedInteger('active-defrag-cycle-min', 1, 99, 1),
  rememberedInteger('active-defrag-cycle-max', 1, 99, 25),
  rememberedInteger('active-defrag-threshold-lower', 0, 1000, 10),
  rememberedInteger('active-defrag-threshold-upper', 0, 1000, 100),
  rememberedMemory('active-defrag-ignore-bytes', 104_857_600, 1),
  rememberedInteger('active-defrag-max-scan-fields', 1, MAX_LENGTH, 1000),
  rememberedWord('jemalloc-bg-thread', yesNo, 'yes'),
  rememberedWord('crash-log-enabled', yesNo, 'yes'),
  rememberedInteger('auto-aof-rewrite-percentage', 0, MAX_INT32, 100),
  rememberedMemory('auto-aof-rewrite-min-size', 67_108_864),
  rememberedWord('aof-rewrite-incremental-fsync', yesNo, 'yes'),
  rememberedWord('aof-load-truncated', yesNo, 'yes'),
  rememberedWord('aof-use-rdb-preamble', yesNo, 'yes'),
  rememberedWord('rdb-save-incremental-fsync', yesNo, 'yes'),
  ...withFormerName(rememberedWord('replica-lazy-flush', yesNo, 'no'), 'slave-lazy-flush'),
  rememberedWord('repl-disable-tcp-nodelay', yesNo, 'no'),
  rememberedWord('repl-diskless-sync', yesNo, 'yes'),
  rememberedInteger('repl-diskless-sync-delay', 0, MAX_INT32, 5),
  ...withFormerName(
    rememberedInteger('repl-ping-replica-period', 1, MAX_INT32, 10),
    'repl-ping-slave-period',
  ),
  rememberedInteger('repl-timeout', 1, MAX_INT32, 60),
  rememberedInteger('repl-backlog-ttl', 0, MAX_LENGTH, 3600),
  rememberedWord('repl-diskless-load', ['disabled', 'on-empty-db', 'swapdb'], 'disabled'),
  ...withFormerName(rememberedInteger('min-replicas-max-lag', 0, MAX_INT32, 10), 'min-slaves-max-lag'),
  ...withFormerName(rememberedInteger('replica-priority', 0, MAX_INT32, 100), 'slave-priority'),
  ...withFormerName(rememberedWord('replica-serve-stale-data', yesNo, 'yes'), 'slave-serve-stale-data'),
  rememberedInteger('cluster-node-timeout', 0, MAX_LENGTH, 15_000),
  rememberedWord('cluster-allow-reads-when-down', yesNo, 'no'),
  rememberedInteger('shutdown-timeout', 0, MAX_INT32, 10),
  ...withFormerName(fixedSwitch('replica-read-only', 'yes', 'a replica takes no writes'), 'slave-read-only'),
  fixedSwitch('latency-tracking', 'yes', 'command times are always recorded'),
  fixedSwitch('cluster-require-full-coverage', 'no', 'a shard also serves its slots while others are down'),
  fixed('save', '', noPersistence),
  fixedSwitch('appendonly', 'no', noPersistence),
  fixedSwitch('protected-mode', 'yes', 'other machines always need a password'),
  fixed('replicaof', '', noReplicas),
  fixed('slaveof', '', noReplicas),
  fixed('repl-backlog-size', '0', noReplicas),
  ...withFormerName(fixed('min-replicas-to-write', '0', noReplicas), 'min-slaves-to-write'),
  isProtected('dir', () => workingDirectory),
  // There is no such file.
  isProtected('dbfilename', () => 'dump.rdb'),
];
