/** Advice for users who pass options of redis-server or redis-cli. It tells them what to use instead. */

/** The options of redis-server that have an equivalent in `nuthatch start`. */
const equivalents: Readonly<Record<string, readonly string[]>> = {
  bind: ['host'],
  requirepass: ['password', 'password-file'],
  masterauth: ['cluster-secret'],
  maxmemory: ['max-memory'],
  'maxmemory-policy': ['eviction'],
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
  aclfile: ['acl-file'],
  user: ['acl-file'],
  'tls-port': ['port'],
  'tls-cert-file': ['tls-cert'],
  'tls-key-file': ['tls-key'],
  'tls-ca-cert-file': ['tls-ca'],
  'tls-auth-clients': ['tls-clients'],
  'tls-cluster': ['bus-tls'],
  'tls-replication': ['bus-tls'],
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

/** Common options of redis-server that have no equivalent, each with the reason why. */
const reasons: Readonly<Record<string, string>> = {
  save: IN_MEMORY,
  appendonly: IN_MEMORY,
  appendfsync: IN_MEMORY,
  dbfilename: IN_MEMORY,
  daemonize: FOREGROUND,
  supervised: FOREGROUND,
  pidfile: FOREGROUND,
  logfile: 'the log is written to standard output',
  'protected-mode': 'clients on other machines always need a password',
  databases: 'a standalone node always has 16 databases',
  unixsocket: 'a node listens only on TCP',
  'io-threads': 'a node uses one core (`nuthatch up` starts a shard for each core)',
  'cluster-node-timeout':
    'the time that a failover takes follows the write lease, which `nuthatch cluster init --write-lease` sets',
};

/** The flags of redis-cli that `nuthatch call` does not have, each with advice on what to do instead. */
const cliAdvice: Readonly<Record<string, string>> = {
  '--pass': 'Use -a or --password instead',
  '--cacert': 'Use --tls-ca instead',
  '--cert': 'Use --tls-cert instead',
  '--key': 'Use --tls-key instead',
  '--no-auth-warning': 'Remove it, because Nuthatch does not print that warning',
  '-2': 'Use --resp 2 instead',
  '-3': 'Use --resp 3 instead',
  '-c': 'Remove it, because Nuthatch always follows cluster redirections',
  '-e': 'Remove it, because an error reply always sets the exit code',
};

/**
 * Returns advice about an option of redis-server, or undefined if `name` is not one. The caller prepends the name of
 * the option to complete the sentence.
 *
 * @param spell Turns the name of a Nuthatch option into a flag or an environment variable.
 */
export function redisOptionAdvice(
  name: string,
  spell: (option: string) => string = String,
): string | undefined {
  if (Object.hasOwn(equivalents, name))
    return `is a Redis option. Use ${equivalents[name].map(spell).join(' or ')} instead.`;
  if (Object.hasOwn(reasons, name))
    return `is a Redis option that Nuthatch does not have, because ${reasons[name]}. Remove it.`;
  return undefined;
}

/** Returns a message if the flag belongs to redis-server. */
export function redisServerFlagAdvice(flag: string): string | undefined {
  const advice = redisOptionAdvice(flag.replace(/^--/, ''), (option) => `--${option}`);
  return advice && `${flag} ${advice}`;
}

/** Returns a message if the flag belongs to redis-cli. */
export function redisCliFlagAdvice(flag: string): string | undefined {
  return Object.hasOwn(cliAdvice, flag)
    ? `${flag} is an option of redis-cli. ${cliAdvice[flag]}.`
    : undefined;
}
