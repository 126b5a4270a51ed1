/** Explains what to use in place of the options of redis-server and redis-cli, and in place of a redis.conf. */

/** The options of redis-server that have an equivalent in `nuthatch start`. */
const equivalents: Readonly<Record<string, readonly string[]>> = {
  bind: ['host'],
  requirepass: ['password', 'password-file'],
  masterauth: ['cluster-secret'],
  maxmemory: ['max-memory'],
  'maxmemory-clients': ['max-clients-memory'],
  maxclients: ['max-clients'],
  timeout: ['idle-timeout'],
  'tcp-backlog': ['backlog'],
  'proto-max-bulk-len': ['max-value'],
  'client-query-buffer-limit': ['max-query-buffer'],
  'client-output-buffer-limit': ['output-limit-normal', 'output-limit-pubsub'],
  loglevel: ['log-level'],
  'slowlog-log-slower-than': ['slowlog-threshold'],
  'slowlog-max-len': ['slowlog-max-entries'],
  'latency-monitor-threshold': ['latency-threshold'],
  'shutdown-timeout': ['stop-timeout'],
  'tls-port': ['port'],
  'tls-cert-file': ['tls-cert'],
  'tls-key-file': ['tls-key'],
  'tls-ca-cert-file': ['tls-ca'],
  'tls-auth-clients': ['tls-clients'],
  'cluster-enabled': ['cluster'],
  'cluster-port': ['bus-port'],
  'cluster-announce-ip': ['announce-host'],
  'cluster-announce-hostname': ['announce-host'],
  'cluster-config-file': ['data'],
  dir: ['data'],
  replicaof: ['join'],
  slaveof: ['join'],
};

const IN_MEMORY = 'keys are kept only in memory';
const FOREGROUND = 'a node always runs in the foreground';

/** The options of redis-server that are often set and have no equivalent, each with the reason. */
const reasons: Readonly<Record<string, string>> = {
  save: IN_MEMORY,
  appendonly: IN_MEMORY,
  appendfsync: IN_MEMORY,
  dbfilename: IN_MEMORY,
  daemonize: FOREGROUND,
  supervised: FOREGROUND,
  pidfile: FOREGROUND,
  logfile: 'the log is written to standard output',
  'maxmemory-policy': 'the policy is always allkeys-lru',
  'protected-mode': 'clients on other machines always need a password',
  databases: 'a standalone node always has 16 databases',
  unixsocket: 'a node listens only on TCP',
  'io-threads': 'a node uses one core, and `nuthatch up` starts a node for each',
  'cluster-node-timeout': 'a failover always takes about two seconds',
  'notify-keyspace-events': 'it is set with CONFIG SET while the node runs',
};

/** The flags of redis-cli, and what to do in their place. */
const cliAdvice: Readonly<Record<string, string>> = {
  '--pass': 'Use -a or --password instead',
  '--user': 'Put the user into the URL instead: -u redis://USER:PASSWORD@HOST',
  '--cacert': 'Use --tls-ca instead',
  '--cert': 'Use --tls-cert instead',
  '--key': 'Use --tls-key instead',
  '--no-auth-warning': 'Leave it out, since there is no such warning',
  '-2': 'Use --resp 2 instead',
  '-3': 'Use --resp 3 instead',
  '-c': 'Leave it out, since redirections are always followed',
  '-e': 'Leave it out, since an error reply always sets the exit code',
};

/**
 * Returns the rest of a sentence that begins with the name of an option of redis-server, or undefined for any other
 * name. `spell` turns one of our option names into a flag or a variable.
 */
export function redisOptionAdvice(
  name: string,
  spell: (option: string) => string = String,
): string | undefined {
  if (Object.hasOwn(equivalents, name))
    return `is an option of Redis: use ${equivalents[name].map(spell).join(' or ')} instead`;
  if (Object.hasOwn(reasons, name)) return `is an option of Redis: leave it out, since ${reasons[name]}`;
  return undefined;
}

/** Returns a message if the flag belongs to redis-server. */
export function redisServerFlagAdvice(flag: string): string | undefined {
  const advice = redisOptionAdvice(flag.replace(/^--/, ''), (option) => `--${option}`);
  return advice && `${flag} ${advice}`;
}

/** Returns a message if the flag belongs to redis-cli. */
export function redisCliFlagAdvice(flag: string): string | undefined {
  return Object.hasOwn(cliAdvice, flag) ? `${flag} is an option of redis-cli. ${cliAdvice[flag]}` : undefined;
}
