/** The Redis commands that Nuthatch does not support, with the reason that the error reply gives for each. */

const absent: Readonly<Record<string, string>> = {
  'Nuthatch has no lists':
    'lpush rpush lpushx rpushx lpop rpop lrange llen lindex lset linsert lrem ltrim lpos lmove lmpop rpoplpush blpop brpop blmove blmpop brpoplpush',
  'Nuthatch has no hashes':
    'hset hget hmset hmget hgetall hdel hexists hkeys hvals hlen hstrlen hsetnx hincrby hincrbyfloat hrandfield hscan ' +
    'hexpire hpexpire hexpireat hpexpireat httl hpttl hexpiretime hpexpiretime hpersist hgetex hsetex hgetdel',
  'Nuthatch has no sets':
    'sadd srem smembers sismember smismember scard spop srandmember smove sscan sinter sinterstore sintercard sunion sunionstore sdiff sdiffstore',
  'Nuthatch has no sorted sets':
    'zadd zrem zscore zmscore zincrby zcard zcount zlexcount zrank zrevrank zrange zrangebyscore zrangebylex zrangestore zrevrange zrevrangebyscore ' +
    'zrevrangebylex zremrangebyrank zremrangebyscore zremrangebylex zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop zrandmember zscan zunion ' +
    'zunionstore zinter zinterstore zintercard zdiff zdiffstore',
  'Nuthatch has no lists, sets or sorted sets': 'sort sort_ro',
  'Nuthatch has no streams':
    'xadd xdel xlen xrange xrevrange xread xreadgroup xack xclaim xautoclaim xpending xtrim xsetid xgroup xinfo',
  'Nuthatch has no geospatial indexes':
    'geoadd geodist geohash geopos geosearch geosearchstore georadius georadius_ro georadiusbymember georadiusbymember_ro',
  'Nuthatch has no HyperLogLogs': 'pfadd pfcount pfmerge pfdebug pfselftest',
  'Nuthatch has no functions; use EVAL':
    'fcall fcall_ro function|load function|delete function|dump function|restore function|kill',
  'Nuthatch has no modules': 'module',
  'Nuthatch keeps nothing on disk': 'save bgsave lastsave bgrewriteaof waitaof',
  'Nuthatch does not serialize values': 'dump restore restore-asking migrate',
  'Nuthatch copies data only between the nodes of its own cluster': 'psync sync replconf',
  'Nuthatch has no debugging commands': 'debug script|debug',
  'Nuthatch users are managed in the ACL file': 'acl|setuser acl|deluser acl|dryrun acl|save acl|genpass',
  'Nuthatch nodes arrange their cluster by themselves':
    'cluster|meet cluster|forget cluster|replicate cluster|reset cluster|addslots cluster|addslotsrange cluster|delslots cluster|delslotsrange ' +
    'cluster|flushslots cluster|setslot cluster|bumpepoch cluster|set-config-epoch cluster|saveconfig cluster|count-failure-reports',
};

const MODULE_COMMAND = /^(json|ft|ts|bf|cf|cms|topk|tdigest|graph)\./;

const reasons = new Map(
  Object.entries(absent).flatMap(([reason, names]) =>
    names.split(' ').map((name) => [name, reason] as const),
  ),
);

/** In parentheses; '' if Redis has no such command either. A subcommand is given as `parent|sub`. */
export function absenceOf(name: string): string {
  const lower = name.toLowerCase();
  const reason = reasons.get(MODULE_COMMAND.test(lower) ? 'module' : lower);
  return reason === undefined ? '' : `(${reason})`;
}
