/** What the comparison with Redis in test/differential cannot show: limits, eviction and chance. */
import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { verifyStore } from '../../../store/store-checks.testkit.js';
import { newIncarnation } from '../../../topology/index.js';
import { p, q, r, twoShards, withMember } from '../../cluster/cluster-member.testkit.js';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';
import type { NodeRuntime } from '../../node-runtime.js';
import { withNode } from '../../test-client.testkit.js';

const MIB = 2 ** 20;
const SMALL = { maxMemoryBytes: 2 * MIB, eviction: 'lru' } as const;
const [self, other, replica] = [p, q, r].map((node) => ({ ...node, incarnation: newIncarnation(1, 0) }));
const topology = twoShards({}, 1, [self, other, replica]);

type Send = (...commands: string[]) => string;

/** Each call uses a new client, and returns the lines of all replies, separated by spaces. */
function sender(node: NodeRuntime): Send {
  return (...commands) =>
    new DirectClient(node)
      .send(encodeAll(...commands.map((command) => command.split(' '))))
      .replaceAll('\r\n', ' ')
      .trim();
}

function withSender(
  options: Parameters<typeof withNode>[0],
  body: (send: Send, node: NodeRuntime) => void,
): Promise<void> {
  // While the clock stands still, the node executes a whole pipeline in one turn.
  return withNode({ ...options, clock: slowClock() }, async ({ inside }) => {
    body(sender(inside), inside);
    verifyStore(inside.store);
  });
}

function list(count: number, item = (i: number) => `m${i}`): string[] {
  return Array.from({ length: count }, (_, i) => item(i));
}

/** Each reading advances this clock by `stepMs`, as if all work were slow. */
function slowClock() {
  let nowMs = 0;
  const clock = { stepMs: 0, wallMs: () => 1_800_000_000_000, monotonicMs: () => (nowMs += clock.stepMs) };
  return clock;
}

test('a write beyond the size limit names the limit, and changes nothing', () =>
  withSender(SMALL, (send) => {
    const [x, y] = ['x'.repeat(270_000), 'y'.repeat(270_000)];
    assert.equal(send(`HSET h a 1 b ${x}`, `SADD s ${x}`, `SADD t ${y}`, `ZADD z 1 a 2 ${x}`), ':2 :1 :1 :2');
    for (const write of [
      `HSET h a 2 c ${y}`,
      `HSET h a ${y}`,
      `HSETNX h c ${y}`,
      `SADD s a ${y}`,
      `SADD new ${x} ${y}`,
      `SMOVE t s ${y}`,
      'SUNIONSTORE h s t',
      `ZADD z 5 a 3 ${y}`,
      `ZINCRBY z 1 ${y}`,
    ]) {
      assert.match(
        send(write),
        /^-ERR the collection would have 540\d+ bytes, but the limit is \d+\. .*--max-memory\.$/,
      );
      assert.equal(
        send('HLEN h', 'HGET h a', 'SCARD s', 'SCARD t', 'ZCARD z', 'ZSCORE z a', 'DBSIZE'),
        ':2 $1 1 :1 :1 :2 $1 1 :4',
      );
    }
    assert.ok(send('SUNION s t').startsWith('*2 '));
  }));

test('a write that finds no memory changes nothing', () =>
  withSender({ maxMemoryBytes: 16 * MIB }, (send, { store }) => {
    const contents = (): string =>
      send('HGETALL h', 'SMEMBERS s', 'SMEMBERS t', 'ZRANGE z 0 -1 WITHSCORES', 'DBSIZE');
    const large = 'x'.repeat(100);
    send('HSET h a 1', 'SADD s a', `SADD t ${large}`, 'ZADD z 1 a');
    const before = contents();
    const assertRefused = (write: string): void => {
      assert.match(send(write), /^-OOM /, write.slice(0, 20));
      assert.equal(contents(), before);
    };
    store.setExternalBytes(15.5 * MIB);
    const huge = 'x'.repeat(MIB);
    for (const write of [
      'HSET h a',
      'HSET h a 2 b',
      'SADD s b c d e',
      'SADD new',
      'ZADD z 2 a 3',
      'ZINCRBY z 1',
    ])
      assertRefused(`${write} ${huge}`);
    // These commands add only what the store already holds, so its refusal has to be simulated.
    for (const method of ['resizeValue', 'set'] as const) vi.spyOn(store, method).mockReturnValue(0);
    for (const write of [`SMOVE t s ${large}`, `SMOVE t new ${large}`, 'SUNIONSTORE h s t'])
      assertRefused(write);
  }));

test('a collection above a lowered limit can still be changed, but cannot grow', () =>
  withSender({ maxMemoryBytes: 16 * MIB }, (send) => {
    send(`HSET h a 10 b 1 large ${'x'.repeat(MIB)}`, `CONFIG SET proto-max-bulk-len ${MIB}`);
    assert.match(send('HINCRBY h a 90'), /limit is 1048576\. .*--max-value\.$/);
    assert.equal(send('HINCRBY h a 1', 'HSET h a 1 b 2', 'HDEL h b'), ':11 :0 :1');
  }));

test('a collection keeps its members and its expiry while it grows and shrinks on a full node', () =>
  withSender(SMALL, (send) => {
    send(...list(300, (i) => `SET k${i} ${'v'.repeat(8000)}`), 'ZADD z 0 first', 'EXPIREAT z 99000000000');
    const members = list(300, (i) => String(i).padEnd(1000, 'x'));
    send(...members.map((member) => `ZADD z 1 ${member}`));
    assert.equal(send('ZCARD z', 'EXPIRETIME z'), ':301 :99000000000');
    send(...members.map((member) => `ZREM z ${member}`));
    assert.equal(send('ZRANGE z 0 -1', 'EXPIRETIME z'), '*1 $5 first :99000000000');
    assert.match(send('MEMORY USAGE z'), /^:\d{2,3}$/);
  }));

test('the destination is complete even if making room for it evicts the source', async () => {
  const member = 'x'.repeat(400_000);
  for (const write of [`SMOVE from to ${member}`, 'SUNIONSTORE to from', 'SDIFFSTORE to from none']) {
    await withSender(SMALL, (send) => {
      send(`SADD from a ${member}`, ...['b', 'c', 'd'].map((key) => `SADD ${key} ${'v'.repeat(430_000)}`));
      assert.equal(send('DBSIZE'), ':4');
      // The source remains the least recently used key.
      assert.match(send('CLIENT NO-TOUCH ON', write), /^\+OK :[12]$/);
      assert.equal(send('EXISTS from', `SISMEMBER to ${member}`), ':0 :1');
    });
  }
});

test('a command is one use of each of its keys, however many members it changes', () =>
  withSender({ eviction: 's3fifo' }, (send, { store }) => {
    // Each of these methods counts one use. The store does not reveal the count itself.
    const spies = (['read', 'touch', 'resizeValue'] as const).map((method) => vi.spyOn(store, method));
    const uses = () => spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);
    const members = list(100).join(' ');
    send('HSET h a 1', 'SADD s a', 'SADD t a', 'ZADD z 1 a 2 b');
    for (const command of [
      `HSET h ${members}`,
      'HSETNX h a 1',
      'HINCRBY h a 1',
      'HGETALL h',
      `HDEL h ${members}`,
      `SADD s ${members}`,
      'SADD s a',
      'SMOVE s t m1',
      'SPOP s 90',
      'ZADD z 3 a 4 b 5 c',
      'ZRANGE z 0 -1',
      'ZPOPMIN z 2',
    ]) {
      const before = uses();
      send(command);
      assert.equal(uses() - before, command.startsWith('SMOVE') ? 2 : 1, command);
    }
  }));

test('every member is equally likely to be chosen', () =>
  withSender({}, (send) => {
    const members = list(16);
    const fill = `SADD s ${members.join(' ')}`;
    send(fill, `HSET h ${members.join(' v ')} v`);
    for (const [command, count] of [
      ['SRANDMEMBER s', 2],
      ['HRANDFIELD h', -100],
      ['SPOP s', 8],
    ] as const) {
      const round = command.startsWith('SPOP') ? [fill, `${command} ${count}`] : [`${command} ${count}`];
      const chosen = send(...list(8000 / Math.abs(count)).flatMap(() => round)).split(' ');
      // The tolerance is more than seven standard deviations.
      for (const member of members)
        assert.ok(Math.abs(chosen.filter((word) => word === member).length - 500) < 160, command);
    }
    const popped = send(fill, 'SPOP s 2', 'SPOP s 9', 'SPOP s', 'SMEMBERS s').match(/m\d+/g);
    assert.deepEqual(popped?.sort(), members.sort());
  }));

test('a huge count is refused, and a huge reply closes only its client', () =>
  withSender({ maxMemoryBytes: 64 * MIB }, (send) => {
    const large = 'x'.repeat(2 * MIB);
    send(`HSET h f ${large}`, `SADD s ${large}`, `ZADD z 1 ${large}`, 'SADD t a b', 'ZADD y 1 a 2 b');
    assert.match(send('SRANDMEMBER s -9223372036854775807'), /^-ERR .* the limit is -1000000\./);
    send(`CONFIG SET maxmemory-clients ${MIB}`);
    for (const read of [
      'HGETALL h',
      'HVALS h',
      'HMGET h f f',
      'HRANDFIELD h -9999 WITHVALUES',
      'SMEMBERS s',
      'SSCAN s 0',
      'ZRANGE z 0 0',
    ])
      assert.equal(send(read).length, 0, read);
    // A transaction makes all of its changes, even after its client has been closed.
    assert.doesNotMatch(send('MULTI', 'SMEMBERS s', 'SPOP t', 'ZPOPMIN y', 'EXEC'), /\*3/);
    assert.equal(send('SCARD t', 'ZCARD y', 'HKEYS h'), ':1 :1 *1 $1 f');
  }));

test('a cluster node stops a slow command before it changes anything', () => {
  const clock = slowClock();
  return withMember({ clock, self, topology }, async ({ inside }) => {
    const send = sender(inside);
    send(`SADD {bar}s ${list(6000).join(' ')}`, `SADD {bar}long ${'a'.repeat(MIB)}`, 'SADD bar a');
    assert.match(send(`SSCAN {bar}long 0 MATCH *${'a?'.repeat(20_000)}b*`), /^-ERR SSCAN was stopped/);
    assert.match(send(`SREM bar${' a'.repeat(MIB)}`), /^-ERR .* the limit in a cluster is 1048576\./);
    clock.stepMs = 1000;
    for (const command of [
      'SUNION',
      'SINTERCARD 1',
      'SUNIONSTORE bar',
      'SINTERSTORE bar',
      'SDIFFSTORE bar',
    ]) {
      assert.match(send(`${command} {bar}s`), /^-ERR \w+ was stopped, .* smaller sets\.$/);
    }
    assert.equal(send('SINTERCARD 1 {bar}s LIMIT 5'), ':5');
    clock.stepMs = 0;
    assert.equal(send('SMEMBERS bar'), '*1 $1 a');
  });
});

test('the commands of a transaction share the time of a cluster node', () => {
  const clock = slowClock();
  return withMember({ clock, self, topology }, async ({ inside }) => {
    sender(inside)(`ZADD bar 1 ${list(200).join(' 1 ')}`, 'SADD {bar}s a');
    for (const command of [
      'ZSCAN bar 0 MATCH none',
      'ZRANGE bar 0 0',
      'ZINCRBY bar 1 a',
      'SRANDMEMBER {bar}s -2',
    ]) {
      const client = new DirectClient(inside);
      client.send(encodeAll(['MULTI'], ...list(40).map(() => command.split(' ')), ['SCARD', '{bar}s']));
      clock.stepMs = 200;
      assert.match(
        client.send(encodeAll(['EXEC'])),
        /^\*41\r\n[^-]+(-ERR \w+ was stopped.*\r\n)+:1\r\n$/,
        command,
      );
      clock.stepMs = 0;
    }
  });
});

test('a write that rewrites a large collection is followed by a check of the write lease, and ends a long turn', () => {
  let nowMs = 0;
  const clock = { wallMs: () => 1_800_000_000_000 + nowMs, monotonicMs: () => nowMs };
  return withMember({ clock, self, topology }, async ({ inside, member }) => {
    const send = sender(inside);
    // The fourth member does not fit into the index.
    for (const key of ['{bar}1', '{bar}2'])
      send(`SADD ${key} a`, `SADD ${key} ${'x'.repeat(100_000)}`, `SADD ${key} b`);
    const { editor } = inside.collections;
    const compact = editor.compact.bind(editor);
    const duringNextWrite = (happen: () => void): void => {
      vi.spyOn(editor, 'compact').mockImplementationOnce(() => {
        happen();
        compact();
      });
    };
    duringNextWrite(() => {
      nowMs += 2;
      member.hasLease = false;
    });
    send('SADD {bar}1 c', 'SADD {bar}1 d');
    member.hasLease = true;
    assert.equal(send('SMISMEMBER {bar}1 c d'), '*2 :1 :0');
    duringNextWrite(() => {
      nowMs += 100;
    });
    assert.equal(send('SADD {bar}2 c', 'SADD {bar}2 d'), ':1');
  });
});

test('a cluster node refuses a ZADD with too many members or bytes, even if it repeats one member', () =>
  withMember({ clock: slowClock(), self, topology, maxMemoryBytes: 2048 * MIB }, async ({ inside }) => {
    const send = sender(inside);
    for (const pairs of [' 1 a'.repeat(2 ** 17 + 1), ` 1 ${'x'.repeat(MIB)}`.repeat(64)])
      assert.match(send(`ZADD bar${pairs}`), /^-ERR .* the limits in a cluster are 131072 and 67108864\./);
    assert.equal(send('EXISTS bar'), ':0');
  }));

test.each(['SUNIONSTORE s s t', 'SINTERSTORE s t', 'SDIFFSTORE s s none', 'RENAME t s', 'COPY t s REPLACE'])(
  'a scan misses no member if its key is replaced by %s',
  (write) =>
    withSender({}, (send, { collections }) => {
      const members = list(1000);
      Object.assign(collections, { seed: 1 });
      send(`SADD s ${members.join(' ')}`);
      // After a failover, the node has another seed than the collections that it has received.
      Object.assign(collections, { seed: 2 });
      send(`SADD t ${members.join(' ')}`);
      const first = send('SSCAN s 0 COUNT 500');
      assert.doesNotMatch(send(write), /^-/);
      const second = send(`SSCAN s ${first.split(' ')[2]} COUNT 2000`);
      assert.deepEqual(new Set(`${first} ${second}`.match(/m\d+/g)), new Set(members));
    }),
);

test('a scan continues if a key of the same node replaces its key, and its cursor survives as a number of Lua', () =>
  withSender({}, (send) => {
    const members = list(1000);
    send(`SADD s ${members.join(' ')}`);
    const first = send('SSCAN s 0 COUNT 500');
    const script = "return(redis.call('SSCAN','s',tostring(tonumber(ARGV[1])),'COUNT',2000))";
    const second = send('SUNIONSTORE s s', `EVAL ${script} 0 ${first.split(' ')[2]}`);
    assert.deepEqual(`${first} ${second}`.match(/m\d+/g)?.sort(), members.sort());
  }));

test('a scan returns up to 512 members at once', () =>
  withSender({}, (send) => {
    send(`HSET h ${list(512).join(' v ')} v`, `SADD s ${list(512, String).join(' ')}`);
    assert.match(send('HSCAN h 0 COUNT 1'), /^\*2 \$1 0 \*1024 /);
    assert.match(send('SSCAN s 0 COUNT 1'), /^\*2 \$1 0 \*512 /);
    assert.match(send('SADD s 512', 'SSCAN s 0 COUNT 1'), /^:1 \*2 \$\d+ [1-9]/);
  }));

test('a page of a scan ends when its time is over, even if it has found no member', () => {
  const clock = slowClock();
  return withNode({ clock }, async ({ inside }) => {
    const send = sender(inside);
    send(`SADD s ${list(21_000).join(' ')}`);
    send(`SREM s ${send('SSCAN s 0 COUNT 5000').match(/m\d+/g)?.join(' ')}`);
    clock.stepMs = 1000;
    assert.match(send('SSCAN s 0'), /^\*2 \$\d+ [1-9]\d* \*0$/);
  });
});

test('small fields beside a large one rarely cause a rewrite, and random fields take few attempts', () =>
  withSender({ maxMemoryBytes: 16 * MIB }, (send, { collections }) => {
    send('HSET h large 1', `HSET h large ${'x'.repeat(MIB)}`);
    const writes = vi.spyOn(collections.editor.collection.bytes, 'write');
    send(...list(300).flatMap((name) => [`HSET h ${name} 1`, `HDEL h ${name}`]));
    assert.equal(writes.mock.calls.filter(([, , , length]) => length > MIB).length, 1);
    const reads = vi.spyOn(collections.reader.bytes, 'int32');
    assert.equal(send('HRANDFIELD h -100'), `*100${' $5 large'.repeat(100)}`);
    assert.ok(reads.mock.calls.length < 500);
  }));

test('the slow log has each slow write to a large collection once, with its own duration', () => {
  let nowMs = 0;
  const clock = { wallMs: () => 1_800_000_000_000 + nowMs, monotonicMs: () => nowMs };
  return withNode({ clock }, async ({ inside }) => {
    const send = sender(inside);
    const members = list(100, (i) => `${i}`.padEnd(1000, 'x'));
    send(`SADD s ${members.join(' ')}`, `HSET h ${members.join(' ')}`, `ZADD z 1 ${members.join(' 1 ')}`);
    vi.spyOn(inside.collections.editor, 'compact').mockImplementation(() => {
      nowMs += 20;
    });
    for (const write of ['SPOP s 2', 'ZPOPMIN z 2', 'ZPOPMAX z', 'HSET h a 1', 'ZREMRANGEBYRANK z 0 0']) {
      send('SLOWLOG RESET', 'MULTI', write, write, write, 'GET none', 'EXEC');
      assert.equal(send('SLOWLOG LEN'), ':3', write);
      assert.equal(send('SLOWLOG GET').match(/ :20000 /g)?.length, 3, write);
    }
  });
});

test('SINTERCARD reads no further members once it has reached its limit', () =>
  withSender({}, (send, { collections }) => {
    send(`SADD s ${list(100).join(' ')}`);
    const reads = vi.spyOn(collections.reader.records, 'read');
    assert.equal(send('SINTERCARD 2 s s LIMIT 3'), ':3');
    assert.equal(reads.mock.calls.length, 3);
  }));

test('a name that a command repeats counts only once toward the size limit', () =>
  withSender({ maxMemoryBytes: 16 * MIB }, (send) => {
    send(`CONFIG SET proto-max-bulk-len ${MIB}`);
    const x = 'x'.repeat(600_000);
    assert.equal(send(`SADD s ${x} a ${x}`), ':2');
    assert.equal(send(`ZADD z GT CH 1 ${x} 3 ${x} 2 ${x}`, `ZSCORE z ${x}`), ':2 $1 3');
    for (const added of [2, 0])
      assert.equal(send(`HSET h a ${x} b 1 a ${x}y a 22`, 'HVALS h'), `:${added} *2 $2 22 $1 1`);
    assert.match(send(`HSET h a 1 a ${x} b ${x} b ${x}`), /^-ERR the collection would have 1200030 bytes/);
  }));

test.each([
  [1, 4_000],
  [1, 40_000],
  [20, 100],
  [500, 1_000],
])('a hash of %i fields of %i bytes keeps its size while their lengths change', (fields, length) =>
  withSender({ maxMemoryBytes: 16 * MIB }, (send) => {
    const write = (field: string, round: number) => `HSET h ${field} ${'x'.repeat(length - (round % 3))}`;
    const usedBytes = () => Number(send('MEMORY USAGE h').slice(1));
    send(...list(fields).map((field) => write(field, 0)));
    const before = usedBytes();
    for (let round = 1; round <= 4; round++)
      for (const field of list(fields)) {
        send(write(field, round));
        assert.ok(usedBytes() <= 1.2 * before, `${usedBytes()} bytes after ${before}`);
      }
  }),
);

test('a small hash keeps the order of its fields when their lengths change', () =>
  withSender({}, (send) => {
    const fields = list(128);
    send(
      `HSET h ${fields.join(' 9 ')} 9`,
      'HINCRBY h m0 1',
      `HSET h m5 ${'x'.repeat(200)} m7 abc`,
      'HSET h m5 y',
    );
    assert.deepEqual(send('HKEYS h').match(/m\d+/g), fields);
    assert.equal(send('HMGET h m0 m5 m7 m127'), '*4 $2 10 $1 y $3 abc $1 9');
  }));
