/** The parameters of CONFIG GET and CONFIG SET. Those without effect are in config-inert.ts. */

import { DATABASE_COUNT, evictionPolicies, MAX_STORE_BYTES } from '../../store/index.js';
import { utf8Bytes } from '../acl/password.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { memoryLimit } from './available-memory.js';
import { type Config, defaultClientsBytes, trackingBudget } from './config.js';
import { inertParameters } from './config-inert.js';
import { outputLimits, outputLimitsOfClasses } from './config-output-limits.js';
import {
  type Change,
  GIB,
  integer,
  MAX_INT32,
  MIB,
  memory,
  memoryChange,
  type NumberAccess,
  type Parameter,
  parseMemory,
  parseTime,
  ranged,
  time,
  withWords,
  wordChange,
} from './config-parameter.js';
import { ackWrites, type Log, optionRanges } from './options.js';
import { redisPolicyNames } from './policy-names.js';

const MAX_BULK_BYTES = 512 * MIB;
const MIN_MEMORY_BYTES = 2 * MIB;
const MAX_UINT32 = 4_294_967_295;
const { scriptTimeLimitMs: scriptTime, scriptMaxMemoryBytes: scriptMemory } = optionRanges;

const logLevels: Readonly<Record<string, 'debug' | 'info' | 'warn'>> = {
  debug: 'debug',
  verbose: 'debug',
  notice: 'info',
  warning: 'warn',
};

/** The last word given to CONFIG SET, or the one nearest to the log's own level. */
function logLevelText({ log, logLevel }: CommandNode): string {
  const { level, setLevel } = log as Log & { readonly level?: string };
  // The log of an application may have a level that CONFIG SET does not change.
  if (level === undefined || setLevel === undefined || logLevels[logLevel] === level) return logLevel;
  return Object.keys(logLevels).find((word) => logLevels[word] === level) ?? 'warning';
}

const logLevel: Parameter = {
  name: 'loglevel',
  sort: 'effective',
  get: logLevelText,
  set: (node, text) => {
    // Redis has no level above `warning`, so CONFIG GET reports `error` as that.
    const isError = text.toLowerCase() === 'error';
    return wordChange(isError ? 'warning' : text, Object.keys(logLevels), (word) => {
      const log: { setLevel?(level: string): void } = node.log;
      node.logLevel = word;
      log.setLevel?.(isError ? 'error' : logLevels[word]);
    });
  },
};

type NumberSetting = { [K in keyof Config]: Config[K] extends number ? K : never }[keyof Config];

/** A setting that is kept in `unit` times the parameter's unit. `changed` is called after each change. */
function setting(
  name: NumberSetting,
  unit = 1,
  changed: (node: CommandNode) => void = () => {},
): NumberAccess {
  return {
    get: ({ config }) => Math.ceil(config[name] / unit),
    set(node, value) {
      node.config[name] = value * unit;
      changed(node);
    },
  };
}

function hotKeySetting(name: 'topK' | 'samplingPercent' | 'windowSeconds'): NumberAccess {
  return {
    get: ({ hotKeys }) => hotKeys[name],
    set({ hotKeys }, value) {
      hotKeys[name] = value;
    },
  };
}

function immutable(name: string, get: (node: CommandNode) => string): Parameter {
  return { name, sort: 'immutable', get };
}

/** In Redis 0 means no limit. Without a budget this node would take all memory of the machine. */
const NO_BUDGET = '0 (no limit) is refused: a node always has a budget; give its size';

const ABOVE_100_PERCENT = 'percentage argument must be less or equal to 100';

function parsePercent(text: string): number | undefined {
  const digits = /^(\d+) ?%$/.exec(text)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

const maxMemory: Parameter = {
  name: 'maxmemory',
  sort: 'effective',
  reason: NO_BUDGET,
  get: (node) => String(node.store.maxBytes),
  set: budgetChange,
};

function budgetChange(node: CommandNode, text: string): Change {
  const percent = parsePercent(text);
  if (percent !== undefined && percent > 100) return { problem: ABOVE_100_PERCENT };
  const bytes = percent === undefined ? parseMemory(text) : Math.floor((memoryLimit().bytes * percent) / 100);
  if (bytes === undefined) return { problem: 'argument must be a memory value' };
  if (bytes === 0) return { problem: NO_BUDGET };
  const most = node.store.mostBytes;
  if (bytes > most && bytes <= MAX_STORE_BYTES)
    return {
      problem: `this node was started small and grows to ${most} bytes; restart it with a larger max-memory`,
    };
  const change = ranged(bytes, MIN_MEMORY_BYTES, MAX_STORE_BYTES, () => node.setMaxMemory(bytes));
  const { maxClientsPercent, maxClientsBytes } = node.config;
  const clientsBytes = maxClientsPercent > 0 ? (bytes * maxClientsPercent) / 100 : maxClientsBytes;
  return 'problem' in change ? change : ifItFits(node, bytes, clientsBytes, change);
}

function ifItFits(
  node: CommandNode,
  maxMemoryBytes: number,
  maxClientsBytes: number,
  change: Change,
): Change {
  const problem = node.addressSpace.changeProblem({ maxMemoryBytes, maxClientsBytes });
  return problem === undefined ? change : { problem };
}

const POLICIES = 'the policy must be allkeys-lru, volatile-lru, or allkeys-lfu for S3-FIFO';

const maxMemoryPolicy: Parameter = {
  name: 'maxmemory-policy',
  sort: 'effective',
  reason: POLICIES,
  get: ({ store }) => redisPolicyNames[store.eviction],
  set({ store }, text) {
    const word = text.toLowerCase().replace('s3-fifo', 's3fifo');
    const policy = evictionPolicies.find((own) => own === word || redisPolicyNames[own] === word);
    if (policy === undefined) return { problem: POLICIES };
    return {
      apply: () => {
        store.eviction = policy;
      },
    };
  },
};

const maxClientsMemory: Parameter = {
  name: 'maxmemory-clients',
  sort: 'effective',
  get: ({ config }) =>
    config.maxClientsPercent > 0 ? `${config.maxClientsPercent}%` : String(config.maxClientsBytes),
  set: clientsChange,
};

function clientsChange(node: CommandNode, text: string): Change {
  const { config, store } = node;
  const percent = parsePercent(text);
  if (percent !== undefined) {
    if (percent > 100) return { problem: ABOVE_100_PERCENT };
    const apply = (): void => config.boundClientsByPercent(percent, store.maxBytes);
    return ifItFits(node, store.maxBytes, (store.maxBytes * percent) / 100, { apply });
  }
  const bytes = text.toLowerCase() === 'auto' ? defaultClientsBytes(store.maxBytes) : parseMemory(text);
  if (bytes === undefined) return { problem: 'argument must be a memory or percent value' };
  return ifItFits(node, store.maxBytes, bytes, { apply: () => config.boundClients(bytes) });
}

const requirePass: Parameter = {
  name: 'requirepass',
  sort: 'effective',
  reason:
    'cannot be cleared if other machines can reach the node, and cannot be set if the ACL file defines the user `default`',
  get: ({ users }) => users.requirePass,
  set({ users }, text) {
    const problem = users.requirePassProblem(text);
    return problem === undefined ? { apply: () => users.setRequirePass(text) } : { problem };
  },
};

function setTrackingBytes(node: CommandNode, bytes: number): void {
  node.tracking.table.setMaxBytes(trackingBudget(bytes, node.store.maxBytes));
  node.accountExternalBytes();
}

const trackingTableBytes: Parameter = {
  name: 'tracking-table-max-bytes',
  sort: 'effective',
  get: ({ tracking }) => String(tracking.table.maxBytes),
  set: (node, text) => {
    if (text.toLowerCase() === 'auto') return { apply: () => setTrackingBytes(node, 0) };
    return memoryChange(text, MIB, MAX_STORE_BYTES, (bytes) => setTrackingBytes(node, bytes));
  },
};

const notifyKeyspaceEvents: Parameter = {
  name: 'notify-keyspace-events',
  sort: 'effective',
  reason:
    'the letters are listed under [keyspace notifications](../server/compatibility.md#keyspace-notifications)',
  get: (node) => node.keyspace.events.text,
  set: (node, text) => {
    const apply = node.keyspace.events.parse(text);
    return apply === undefined
      ? { problem: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." }
      : { apply };
  },
};

export const parameters: readonly Parameter[] = [
  maxMemory,
  maxMemoryPolicy,
  withWords(maxClientsMemory, { off: 0 }),
  integer('maxclients', 1, MAX_UINT32, setting('maxClients')),
  withWords(time('timeout', 's', 0, MAX_INT32, setting('idleTimeoutMs', 1000)), { off: 0 }),
  withWords(time('tcp-keepalive', 's', 0, MAX_INT32, setting('tcpKeepAliveMs', 1000)), { off: 0 }),
  requirePass,
  memory(
    'proto-max-bulk-len',
    MIB,
    MAX_BULK_BYTES,
    setting('maxBulkBytes', 1, ({ sessions }) => sessions.refreshLimits()),
  ),
  memory('client-query-buffer-limit', MIB, GIB, setting('maxQueryBytes')),
  outputLimits,
  trackingTableBytes,
  integer('tracking-table-max-keys', 0, Number.MAX_SAFE_INTEGER, {
    get: ({ tracking }) => (Number.isFinite(tracking.table.maxKeys) ? tracking.table.maxKeys : 0),
    set(node, count) {
      node.tracking.table.maxKeys = count === 0 ? Number.POSITIVE_INFINITY : count;
      node.accountExternalBytes();
    },
  }),
  withWords(
    time(
      'slowlog-log-slower-than',
      'us',
      -1,
      Number.MAX_SAFE_INTEGER,
      setting('slowlogThresholdUs', 1, (node) => node.refreshMeasuring()),
    ),
    { off: -1 },
  ),
  integer(
    'slowlog-max-len',
    0,
    Number.MAX_SAFE_INTEGER,
    setting('slowlogMaxEntries', 1, ({ slowlog, config }) => slowlog.trim(config.slowlogMaxEntries)),
  ),
  withWords(
    time('latency-monitor-threshold', 'ms', 0, Number.MAX_SAFE_INTEGER, {
      get: ({ latency }) => latency.thresholdMs,
      set(node, ms) {
        node.latency.thresholdMs = ms;
        node.refreshMeasuring();
      },
    }),
    { off: 0 },
  ),
  time('script-time-limit', 'ms', scriptTime.min, scriptTime.max, setting('scriptTimeLimitMs')),
  memory('script-max-memory', scriptMemory.min, scriptMemory.max, setting('scriptMaxMemoryBytes')),
  integer('acllog-max-len', 0, Number.MAX_SAFE_INTEGER, {
    get: ({ aclLog }) => aclLog.maxEntries,
    set(node, count) {
      node.aclLog.maxEntries = count;
    },
  }),
  integer('hotkeys-top-k', 0, 1000, hotKeySetting('topK')),
  integer('hotkeys-sampling-percentage', 1, 100, hotKeySetting('samplingPercent')),
  time('hotkeys-window-seconds', 's', 1, 300, hotKeySetting('windowSeconds')),
  {
    name: 'ack-writes',
    sort: 'effective',
    get: (node) => node.config.ackWrites,
    set: (node, text) =>
      wordChange(text, ackWrites, (word) => {
        node.config.ackWrites = word;
      }),
  },
  {
    name: 'max-stale',
    sort: 'effective',
    get: ({ config }) => (Number.isFinite(config.maxStaleMs) ? String(config.maxStaleMs) : '-1'),
    set: (node, text) => {
      const ms = text.toLowerCase() === 'always' ? -1 : parseTime(text, 'ms');
      if (ms === undefined || ms < -1 || !Number.isInteger(ms))
        return { problem: 'argument must be a number of milliseconds, or -1: always' };
      return ranged(ms, -1, MAX_INT32, () => {
        node.config.maxStaleMs = ms === -1 ? Number.POSITIVE_INFINITY : ms;
      });
    },
  },
  withWords(logLevel, { info: 'notice', warn: 'warning' }),
  immutable('port', (node) => String(node.port)),
  immutable('tls-port', (node) => (node.options.tls === undefined ? '0' : String(node.port))),
  immutable('bind', (node) => node.options.host),
  immutable('aclfile', ({ users }) => utf8Bytes(users.aclFile)),
  immutable('databases', () => String(DATABASE_COUNT)),
  immutable('tcp-backlog', (node) => String(node.options.backlog)),
  immutable('daemonize', () => 'no'),
  immutable('supervised', () => 'no'),
  immutable('cluster-enabled', (node) => (node.gate === undefined ? 'no' : 'yes')),
  immutable('io-threads', () => '1'),
  immutable('logfile', () => ''),
  immutable('unixsocket', () => ''),
  immutable('always-show-logo', () => 'no'),
  notifyKeyspaceEvents,
  ...inertParameters,
];

/** The options of `nuthatch start` that have another name in Redis. */
const redisNames: Readonly<Record<string, string>> = {
  'max-memory': 'maxmemory',
  eviction: 'maxmemory-policy',
  'max-clients-memory': 'maxmemory-clients',
  'max-clients': 'maxclients',
  'max-value': 'proto-max-bulk-len',
  'max-query-buffer': 'client-query-buffer-limit',
  'idle-timeout': 'timeout',
  password: 'requirepass',
  'slowlog-threshold': 'slowlog-log-slower-than',
  'slowlog-max-entries': 'slowlog-max-len',
  'latency-threshold': 'latency-monitor-threshold',
  'log-level': 'loglevel',
  'acl-file': 'aclfile',
  host: 'bind',
  backlog: 'tcp-backlog',
  cluster: 'cluster-enabled',
};

/** Finds a parameter by its name in Redis or in `nuthatch start`. Patterns of CONFIG GET match only the former. */
export const parametersByName: ReadonlyMap<string, Parameter> = new Map(
  [...parameters, ...outputLimitsOfClasses].flatMap((parameter) => {
    const ownNames = Object.keys(redisNames).filter((own) => redisNames[own] === parameter.name);
    return [parameter.name, ...ownNames].map((name) => [name, parameter] as const);
  }),
);
