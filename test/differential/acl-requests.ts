/**
 * Valid requests for every command and subcommand. `K` stands for the key under test, `O` for another key that the user
 * may read and write, `T` for a tag, `P` for a prefix, and `C` for a channel.
 */
import { allCommandSpecs } from '#layers/resp';

const written = `
  GET K ; SET K v ; SET K v GET ; SET K v IFEQ 7 ; SETNX K v ; SETEX K 9 v ; PSETEX K 9000 v ; GETSET K v ; GETDEL K
  GETEX K PERSIST ; DELIFEQ K 7 ; MGET O K ; MSET O v K v ; MSETNX K v ; APPEND K v ; STRLEN K ; SUBSTR K 0 -1
  GETRANGE K 0 -1 ; SETRANGE K 0 v ; INCR K ; DECR K ; INCRBY K 2 ; DECRBY K 2 ; INCRBYFLOAT K 1.5 ; LCS K O ; LCS O K
  SETBIT K 0 1 ; GETBIT K 2 ; BITCOUNT K ; BITPOS K 1 ; BITOP NOT K O ; BITOP OR O O K ; BITFIELD K GET u8 0
  BITFIELD K SET u8 0 1 ; BITFIELD_RO K GET u8 0 ; DEL O K ; UNLINK O K ; EXISTS O K ; EXPIRE K 9 ; PEXPIRE K 9000
  EXPIREAT K 9 ; PEXPIREAT K 9 ; EXPIRETIME K ; PEXPIRETIME K ; TTL K ; PTTL K ; PERSIST K ; TYPE K ; KEYS *
  SCAN 0 COUNT 1000 ; RENAME K O ; RENAME O K ; RENAMENX K O ; RENAMENX O K ; COPY K O REPLACE ; COPY O K REPLACE
  MOVE K 1 ; TOUCH O K ; OBJECT ENCODING K ; OBJECT FREQ K ; OBJECT IDLETIME K ; OBJECT REFCOUNT K ; MEMORY USAGE K
  HSET K f v ; HSETNX K f v ; HMSET K f v ; HGET K f ; HMGET K f ; HGETALL K ; HDEL K f ; HEXISTS K f ; HLEN K ; HKEYS K
  HVALS K ; HSTRLEN K f ; HINCRBY K f 1 ; HINCRBYFLOAT K f 1.5 ; HRANDFIELD K ; HSCAN K 0 ; HTTL K FIELDS 1 f
  HPTTL K FIELDS 1 f ; SADD K v ; SREM K v ; SMEMBERS K ; SISMEMBER K v ; SMISMEMBER K v ; SCARD K ; SSCAN K 0 ; SPOP K
  SRANDMEMBER K ; SMOVE K O v ; SMOVE O K v ; SUNION O K ; SINTER O K ; SDIFF O K ; SINTERCARD 2 O K ; SUNIONSTORE K O
  SUNIONSTORE O O K ; SINTERSTORE K O ; SINTERSTORE O O K ; SDIFFSTORE K O ; SDIFFSTORE O O K ; ZADD K 1 v ; ZINCRBY K 1 v
  ZREM K v ; ZSCORE K v ; ZMSCORE K v ; ZCARD K ; ZCOUNT K 0 1 ; ZRANK K v ; ZREVRANK K v ; ZRANGE K 0 1 ; ZREVRANGE K 0 1
  ZRANGEBYSCORE K 0 1 ; ZREVRANGEBYSCORE K 1 0 ; ZREMRANGEBYSCORE K 0 1 ; ZREMRANGEBYRANK K 0 1 ; ZPOPMIN K ; ZPOPMAX K
  ZSCAN K 0
  WATCH O K ; WAIT 0 1 ; SWAPDB 0 1 ; SELECT 1 ; ECHO v ; AUTH nobody v
  LEASE.GET K ; LEASE.GET K NOLEASE ; LEASE.GET K COPY ; LEASE.GET K EARLY ; LEASE.GET K WRITE ; LEASE.FILL K * v
  LEASE.FILL O * v TAGS 1 T ; LEASE.FAIL K v ; LEASE.RENEW K v ; LEASE.INCR K 1 ; LEASE.INCR O 1 TAGS 1 T
  LEASE.FORCE K 1 ; LEASE.RESTORE K v ; LEASE.DEL K v ; LEASE.EXPIRE O K ; LEASE.VOID P ; LEASE.BARRIER P v 1 ; LEASE.BARRIERAGE K 0 ; LEASE.MARK K 1 ; LEASE.DELTAG T ; LEASE.EXPIRETAG T ; LEASE.ACKS PUSH ; LEASE.TAGS ON ; LEASE.MARKS v ; LEASE.MARKSRESET 1
  EVAL return(redis.call('GETSET',KEYS[1],'v')) 1 K ; EVAL return(redis.call('GETSET',ARGV[1],'v')) 0 K
  EVAL_RO return(redis.call('GET',ARGV[1])) 0 K ; EVALSHA v 1 K ; EVALSHA_RO v 1 K ; SCRIPT EXISTS v ; SCRIPT LOAD return
  SUBSCRIBE C ; PSUBSCRIBE C ; SSUBSCRIBE C ; PUBLISH C v ; SPUBLISH C v ; UNSUBSCRIBE C ; SUNSUBSCRIBE C
  CLIENT CACHING yes ; CLIENT KILL ID 999999 ; CLIENT NO-EVICT on ; CLIENT NO-TOUCH on ; CLIENT PAUSE 0 ; CLIENT REPLY on
  CLIENT SETINFO lib-name v ; CLIENT SETNAME v ; CLIENT TRACKING off ; CLIENT UNBLOCK 999999 ; ACL GETUSER default
  COMMAND GETKEYS GET O ; COMMAND GETKEYSANDFLAGS GET O ; CONFIG GET * ; CONFIG SET timeout 0 ; INFO everything
  REPLICAOF no one ; SLAVEOF no one ; SHUTDOWN ABORT ; HOTKEYS START METRICS 1 CPU ; LATENCY GRAPH v ; LATENCY HISTORY v
  SLOWLOG GET -1 ; CLUSTER COUNTKEYSINSLOT SLOT ; CLUSTER GETKEYSINSLOT SLOT 9 ; CLUSTER KEYSLOT O ; CLUSTER REPLICAS v
  CLUSTER SLAVES v ; CLUSTER INIT 1 0 v ; CLUSTER ADDSHARDS 1 ; CLUSTER REMOVESHARDS 1 ; CLUSTER REMOVENODE v
  CLUSTER RECOVER v`
  .split(/[;\n]/)
  .map((request) => request.trim().split(' '));

export interface SampleRequest {
  /** The name of the command, as in an ACL rule. */
  readonly name: string;
  readonly words: readonly string[];
}

/** A command that is not listed above is sent without arguments, so a new command that needs some fails here. */
export const sampleRequests: readonly SampleRequest[] = allCommandSpecs
  .filter(({ name, subcommands }) => subcommands === undefined || name === 'command')
  .flatMap(({ name, arity }) => {
    const parts = name.toUpperCase().split('|');
    const isOwn = (words: string[]): boolean =>
      name !== 'command' && parts.every((part, i) => words[i] === part);
    const own = written.filter(isOwn);
    if (own.length === 0 && Math.abs(arity) > parts.length) throw new Error(`Add a request for ${name}.`);
    return (own.length === 0 ? [parts] : own).map((words) => ({ name, words }));
  });

export function fillIn(words: readonly string[], values: Readonly<Record<string, string>>): string[] {
  return words.map((word) => (Object.hasOwn(values, word) ? values[word] : word));
}
