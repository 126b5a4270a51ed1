/** Runs every command that has a key against every type of value. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../../base/index.js';
import { allCommandSpecs, type Reply, ReplyError } from '../../resp/index.js';
import { EntryFacts } from '../../store/index.js';
import { withNode } from '../test-client.testkit.js';
import { errors } from './errors.js';
import { bulk, type Player, withPlayer } from './player.testkit.js';
import { wordsOf } from './transcript.testkit.js';

const collections = { hash: 'HSET k f 1', set: 'SADD k f', zset: 'ZADD k 1 f' };
const creations = { ...collections, string: 'SET k 1', tag: 'LEASE.FILL tagged * 1 TAGS 1 k' };

/** The requests that need the key `k` to have a certain type. */
const typed = {
  string:
    list(`GET k, SET k v GET, SET k v NX GET, SET k v IFEQ 1, GETSET k v, GETDEL k, GETEX k, GETEX k EX 9,
    DELIFEQ k 1, APPEND k v, STRLEN k, SUBSTR k 0 1, GETRANGE k -1 -2, SETRANGE k 0 v, SETRANGE k 0 "", INCR k, DECR k,
    INCRBY k 1, DECRBY k 1, INCRBYFLOAT k 1, LCS k o, LCS o k, SETBIT k 0 1, GETBIT k 0, BITCOUNT k, BITPOS k 1,
    BITOP NOT o k, BITOP OR o s k, BITFIELD k, BITFIELD k SET u8 0 9, BITFIELD_RO k GET u8 0, LEASE.GET k,
    LEASE.GET k NOLEASE, LEASE.GET k COPY, LEASE.GET k EARLY, LEASE.GET k NESTED, LEASE.GET k WAIT 9, LEASE.INCR k 1,
    LEASE.EXPIRE k, LEASE.EXPIRE s k, LEASE.FORCE k 9`),
  hash: list(`HSET k f 2, HSETNX k g 2, HMSET k f 2, HGET k f, HMGET k f, HGETALL k, HDEL k f, HEXISTS k f, HLEN k,
    HKEYS k, HVALS k, HSTRLEN k f, HINCRBY k f 1, HINCRBYFLOAT k f 1, HRANDFIELD k, HRANDFIELD k 0, HSCAN k 0,
    HTTL k FIELDS 1 f, HPTTL k FIELDS 1 f`),
  set: list(`SADD k g, SREM k f, SMEMBERS k, SISMEMBER k f, SMISMEMBER k f, SCARD k, SSCAN k 0, SPOP k, SPOP k 0,
    SRANDMEMBER k, SMOVE k o f, SUNION o k, SINTER o k, SDIFF o k, SUNIONSTORE s k, SINTERSTORE s k, SDIFFSTORE s k,
    SINTERCARD 2 o k`),
  zset: list(`ZADD k 2 f, ZINCRBY k 1 f, ZREM k f, ZSCORE k f, ZMSCORE k f, ZCARD k, ZCOUNT k 0 1, ZRANK k f,
    ZREVRANK k f, ZRANGE k 0 1, ZREVRANGE k 0 1, ZRANGEBYSCORE k 0 1, ZREVRANGEBYSCORE k 1 0, ZREMRANGEBYSCORE k 0 1,
    ZREMRANGEBYRANK k 0 1, ZPOPMIN k, ZPOPMAX k, ZSCAN k 0`),
};

/** The requests that accept any type, by what they leave under `k`. */
const untyped = {
  string:
    list(`SET k v, SET k v XX, SET k v KEEPTTL, SETEX k 9 v, PSETEX k 9 v, MSET k v, BITOP NOT k s, RENAME s k,
    COPY s k REPLACE, LEASE.FILL k * v, LEASE.FILL k * v FRESH 9 TAGS 1 t`),
  none: list(`DEL k, UNLINK k, EXPIREAT k 1, PEXPIREAT k 1, RENAME k o, RENAMENX k o, MOVE k 1, BITOP NOT k o,
    SUNIONSTORE k o, LEASE.GET k WRITE`),
  same: list(`SET k v NX, SETNX k v, MSETNX k v, MGET k, EXISTS k, EXPIRE k 9, PEXPIRE k 9, EXPIRETIME k, PEXPIRETIME k,
    TTL k, PTTL k, PERSIST k, TYPE k, COPY k o, TOUCH k, OBJECT ENCODING k, OBJECT FREQ k, OBJECT IDLETIME k,
    OBJECT REFCOUNT k, MEMORY USAGE k, WATCH k, LEASE.FILL k token v, LEASE.FILL k * v IFSAME, LEASE.FAIL k token,
    LEASE.RENEW k token, LEASE.DEL k token, LEASE.RESTORE k token, LEASE.BARRIERAGE k 1, LEASE.MARK k 1`),
};
const WRONG_TYPE = new ReplyError(errors.wrongType);

test('the requests of this file cover every command that has a key', () => {
  const requests = [...Object.values(typed), ...Object.values(untyped)].flat();
  const missing = allCommandSpecs
    .filter(({ keys, group }) => keys?.length && group !== 'pubsub' && group !== 'scripting')
    .map(({ name }) => `${name.toUpperCase().replace('|', ' ')} `)
    .filter((name) => !requests.some((request) => request.startsWith(name)));
  assert.deepEqual(missing, []);
});

for (const [type, creation] of Object.entries(creations)) {
  test(`commands for other types fail on a ${type}, and change nothing`, () =>
    withPlayer(async (player) => {
      for (const [wanted, request] of directlyAndByScript(typed)) {
        await play(player, 'FLUSHALL', 'SET s 1', creation);
        const state = () => ['k', 's', 'o'].map((key) => entryOf(player, key));
        const before = state();
        const [reply] = await play(player, request);
        if (wanted === type) assert.ok(!(reply instanceof ReplyError), request);
        // String commands treat the entry of a tag as a string.
        if (wanted === (type === 'tag' ? 'string' : type)) continue;
        assert.deepEqual(
          reply,
          request.includes('LCS') ? new ReplyError(errors.lcsNotStrings) : WRONG_TYPE,
          request,
        );
        assert.deepEqual(state(), before, request);
      }
      player.verify();
    }));

  test(`commands for any type replace, delete or keep a ${type}`, () =>
    withPlayer(async (player) => {
      for (const [left, request] of directlyAndByScript(untyped)) {
        await play(player, 'FLUSHALL', 'SET s 1', creation);
        const before = entryOf(player, 'k');
        const [reply, typeAfter] = await play(player, request, 'TYPE k');
        assert.notDeepEqual(reply, WRONG_TYPE, request);
        if (left === 'same') assert.deepEqual(entryOf(player, 'k'), before, request);
        else assert.equal(typeAfter, left, request);
      }
      player.verify();
    }));
}

for (const [type, creation] of Object.entries(collections)) {
  test(`creating a ${type} voids the leases of its key`, () =>
    withPlayer(async (player) => {
      for (const request of ['LEASE.GET k', 'LEASE.GET k WRITE']) {
        const [, answer] = await play(player, 'DEL k', request, creation);
        const token = Buffer.from((answer as Uint8Array[])[1]).toString();
        const replies = await play(player, `LEASE.DEL k ${token}`, `LEASE.FILL k ${token} v`, 'TYPE k');
        assert.deepEqual(replies, [0, 0, type]);
      }
    }));
}

test('a client that waits for a load gets WRONGTYPE when the key becomes a collection', () =>
  withNode({}, async (node) => {
    const [loader, waiter] = [await node.connect(), await node.connect()];
    await loader.ask('LEASE.GET', 'k', 'LEASE', '60000');
    const waiting = waiter.exchange('LEASE.GET k WAIT 60000', `-${errors.wrongType}\r\n`);
    while (node.inside.stats.leaseWaits === 0) await loader.ask('PING');
    await loader.ask('SADD', 'k', 'f');
    await waiting;
  }));

test('MGET returns nil for a collection', () =>
  withPlayer(async (player) => {
    const replies = await play(player, 'SET s 1', 'SADD k f', 'MGET k s');
    assert.deepEqual(replies[2], [null, bulk('1')]);
  }));

test('a collection never gets attributes or tags', () =>
  withPlayer(async (player) => {
    const { store } = player.node;
    for (const request of ['SUNIONSTORE k o', 'COPY o k REPLACE', 'RENAME o k']) {
      await play(player, 'SADD o f', 'LEASE.FILL k * v FRESH 9 TAGS 1 t', request, 'LEASE.DELTAG t');
      store.setFreshUntil(store.find(0, Block.of('k'), 0, 1), 1);
      assert.equal(entryOf(player, 'k')?.isAttributed, false, request);
    }
    const sameBytes = entryOf(player, 'k')?.value ?? '';
    assert.deepEqual(await player.play([['LEASE.FILL', 'k', '*', sameBytes, 'IFSAME']]), [0]);
  }));

test('a collection that replaces a tag deletes its values, and does not act as a tag', () =>
  withPlayer(async (player) => {
    await play(player, creations.tag, 'GET tagged', 'SADD o f', 'SUNIONSTORE k o');
    const requests = list(
      `GET tagged, ${creations.tag}, LEASE.INCR n 1 TAGS 1 k, LEASE.EXPIRETAG k, LEASE.DELTAG k, SCARD k`,
    );
    assert.deepEqual(await play(player, ...requests), [null, WRONG_TYPE, WRONG_TYPE, 0, 0, 1]);
  }));

function list(requests: string): string[] {
  return requests.split(/,\s+/);
}

/** Yields each request with the name of its group, and again as a script if scripts may call the command. */
function* directlyAndByScript(groups: Record<string, string[]>): Iterable<[string, string]> {
  for (const [group, requests] of Object.entries(groups)) {
    for (const request of requests) {
      yield [group, request];
      const command = request.split(' ')[0].toLowerCase();
      if (!allCommandSpecs.find(({ name }) => name === command)?.flags.includes('noscript'))
        yield [group, `EVAL "return redis.pcall(unpack(ARGV))" 3 k s o ${request}`];
    }
  }
}

function play(player: Player, ...requests: string[]): Promise<Reply[]> {
  return player.play(requests.map(wordsOf));
}

function entryOf({ node: { store } }: Player, key: string) {
  const ref = store.find(0, Block.of(key), 0, key.length);
  if (ref === 0) return undefined;
  const [facts, value] = [new EntryFacts(), Buffer.alloc(store.valueLength(ref))];
  store.readFacts(ref, facts);
  store.copyValue(ref, 0, value.length, new Block(value), 0);
  return { type: store.type(ref), isAttributed: facts.isAttributed, value: value.toString('latin1') };
}
