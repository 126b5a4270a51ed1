import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { Block } from '../../base/index.js';
import { type MemberNode, type p, r, twoShards, withMember } from '../cluster/cluster-member.testkit.js';
import type { NodeOptions } from '../config/options.js';
import { encode, eventually, resp3, type TestClient } from '../test-client.testkit.js';

const OK = '+OK\r\n';
const UNCERTAIN =
  '-UNCERTAIN the write was done here, but this node lost its lease before its replicas confirmed it: it may or may not last\r\n';

const PAUSES_EARLY = { outputPauseBytes: 64 * 1024 };

/** Nothing is confirmed until the test says so. */
function withReplica(body: (node: MemberNode) => Promise<void>, options: NodeOptions = {}): Promise<void> {
  return withMember(options, async (node) => {
    node.member.confirmedUpTo = 0;
    await body(node);
  });
}

/** Sends requests at once, and waits until they are executed and their turn has ended. */
async function pipeline(node: MemberNode, client: TestClient, ...requests: readonly string[]): Promise<void> {
  const before = node.inside.commandCount;
  client.write(requests.map((line) => encode(line.split(' '))).join(''));
  await eventually(() => node.inside.commandCount >= before + requests.length, 'all commands are executed');
  node.inside.flush();
}

describe('replies to deletes', () => {
  test('are sent when all replicas have them, and later replies on the connection follow', async () => {
    await withReplica(async (node) => {
      const one = await node.connect();
      const other = await node.connect();
      await pipeline(node, one, 'SET bar 1', 'GET bar', 'DEL bar', 'GET bar', 'PING');
      await one.expect(OK, '$1\r\n1\r\n');
      // Others continue, also with the same key.
      await other.exchange('GET bar', '$-1\r\n');
      assert.equal(node.inside.gate?.held.sessionCount, 1);
      node.member.confirm();
      await one.expect(':1\r\n', '$-1\r\n', '+PONG\r\n');
      assert.equal(node.inside.gate?.held.sessionCount, 0);
    });
  });

  test('also reach a client that has ended its side, which is then closed', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await pipeline(node, client, 'DEL bar', 'PING');
      client.socket.end();
      const { sessions } = node.inside;
      await eventually(
        () => [...sessions.all()].some((one) => one.closeAfterReply),
        "the server has seen the end of the client's side",
      );
      node.member.confirm();
      assert.equal(await client.closed(), ':0\r\n+PONG\r\n');
    });
  });

  test('are each sent when their own offset is confirmed', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await pipeline(node, client, 'DEL bar', 'PING', 'SET bar 1', 'DEL bar', 'PING', 'DEL bar');
      node.member.confirm(1);
      await client.expect(':0\r\n', '+PONG\r\n', OK);
      node.member.confirm(3);
      await client.expect(':1\r\n', '+PONG\r\n');
      node.member.confirm(4);
      await client.expect(':0\r\n');
    });
  });

  const takers = [
    'DEL bar',
    'UNLINK bar',
    'GETDEL bar',
    'DELIFEQ bar 1',
    'RENAME bar {bar}2',
    'RENAMENX bar {bar}2',
    'EXPIRE bar 100',
    'PEXPIRE bar 100000',
    'EXPIREAT bar 33333333333',
    'PEXPIREAT bar 33333333333333',
    'GETEX bar EX 100',
    'BITOP AND bar {bar}nothing',
    'FLUSHALL',
    'FLUSHDB',
    'LEASE.EXPIRE bar',
    'LEASE.FORCE bar 1000',
    'LEASE.FILL bar * v',
    'LEASE.FILL bar * 1 IFSAME',
    'LEASE.VOID b',
    'LEASE.GET bar WRITE',
    'DEL {bar}nothing',
    'GETDEL {bar}nothing',
  ] as const;
  for (const taker of takers) {
    test(`the reply to ${taker} waits`, async () => {
      await withReplica(async (node) => {
        const client = await node.connect();
        await client.exchange('SET bar 1', OK);
        await pipeline(node, client, taker);
        assert.equal(node.inside.gate?.held.sessionCount, 1);
        node.member.confirm(node.member.offset - 1);
        assert.equal(node.inside.gate?.held.sessionCount, 1);
        node.member.confirm();
        assert.equal(node.inside.gate?.held.sessionCount, 0);
        assert.notEqual(await client.reply(), undefined);
      });
    });
  }

  test('replies to writes that replace or add a value do not wait, nor do errors', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await client.exchange('SET bar 1', OK);
      await client.exchange('INCR bar', ':2\r\n');
      await client.exchange('PERSIST bar', ':0\r\n');
      await client.exchange('GETEX bar', '$1\r\n2\r\n');
      const [status] = (await client.ask('LEASE.GET', '{bar}1')) as string[];
      assert.equal(status, 'load');
      await client.exchange('RENAME {bar}none {bar}2', '-ERR no such key\r\n');
      await client.exchange('EXPIRE bar x', '-ERR value is not an integer or out of range\r\n');
    });
  });

  const overwrites = [
    'SET bar 2',
    'SET bar 2 KEEPTTL',
    'MSET {bar}1 2 bar 2',
    'INCR bar',
    'APPEND bar 2',
    'SETBIT bar 1 1',
    'COPY {bar}1 bar REPLACE',
    'LEASE.INCR bar 1',
    'DEL bar',
    'RENAME bar {bar}2',
    'FLUSHALL',
  ];
  for (const overwrite of overwrites) {
    test(`the reply to ${overwrite} waits if it changes a loaded value, which replicas may serve`, async () => {
      await withReplica(async (node) => {
        const [one, other] = [await node.connect(), await node.connect()];
        const [, token] = (await one.ask('LEASE.GET', 'bar')) as string[];
        await one.exchange(`LEASE.FILL bar ${token} 1 LOAD 5 FRESH 60000`, ':1\r\n');
        await one.exchange('SET {bar}1 1', OK);
        await pipeline(node, one, overwrite);
        await pipeline(node, other, 'SET bar 3 KEEPTTL');
        assert.equal(node.inside.gate?.held.sessionCount, 2, 'the next write of the key waits too');
        node.member.confirm(node.member.offset);
        await one.reply();
        await other.expect(OK);
        await one.exchange('INCR bar', ':4\r\n');
      });
    });
  }

  test('a plain write waits if the replicas may still have a loaded value that has been evicted', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      const [, token] = (await client.ask('LEASE.GET', 'bar')) as string[];
      await client.exchange(`LEASE.FILL bar ${token} 1 LOAD 5 FRESH 60000`, ':1\r\n');
      const { store } = node.inside;
      const filler = Block.ofLength(10_000);
      for (let key = 0; store.loadedValueChanges === 0; key++) {
        filler.view.setUint32(0, key);
        store.set(0, filler, 0, 4, filler, 0, filler.bytes.length, 0);
      }
      await client.exchange('EXISTS bar', ':0\r\n');
      await pipeline(node, client, 'SET bar 2');
      assert.equal(node.inside.gate?.held.sessionCount, 1);
      node.member.confirm();
      await client.expect(OK);
    });
  });

  test('ack-writes replica: replies to all writes wait, except to fills', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await client.exchange('CONFIG SET ack-writes replica', OK);
      await client.exchange('CONFIG GET ack-writes', '*2\r\n$10\r\nack-writes\r\n$7\r\nreplica\r\n');
      const [, token] = (await client.ask('LEASE.GET', 'bar')) as string[];
      await client.exchange(`LEASE.FILL bar ${token} v`, ':1\r\n');
      await pipeline(node, client, 'SET bar 1');
      assert.equal(node.inside.gate?.held.sessionCount, 1);
      node.member.confirm();
      await client.expect(OK);
    });
  });

  test('a session whose replies were held when the lease ended continues', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      const text = 'x'.repeat(PAUSES_EARLY.outputPauseBytes);
      await client.exchange(`SET bar ${text}`, OK);
      const isHeldUp = () => [...node.inside.sessions.all()].some(({ holds }) => holds !== 0);
      node.member.holdsLease = () => !isHeldUp();
      client.write(encode(['DEL', '{bar}1']) + encode(['GET', 'bar']) + encode(['PING']));
      await client.expect(UNCERTAIN, `$${text.length}\r\n${text}\r\n`, '+PONG\r\n');
    }, PAUSES_EARLY);
  });

  test('sessions that wait for a later offset are not processed when an earlier one is confirmed', async () => {
    await withReplica(async (node) => {
      const [one, other] = [await node.connect(), await node.connect()];
      await pipeline(node, one, 'DEL bar');
      const { offset } = node.member;
      await pipeline(node, other, 'DEL bar');
      const before = node.member.leaseChecks;
      node.member.confirm(offset);
      assert.equal(node.member.leaseChecks, before + 1);
      await one.expect(':0\r\n');
      node.member.confirm();
      await other.expect(':0\r\n');
    });
  });

  test('the reply to a transaction with a delete waits as a whole', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await pipeline(node, client, 'MULTI', 'SET bar 1', 'DEL bar', 'EXEC', 'PING');
      await client.expect(OK, '+QUEUED\r\n'.repeat(2));
      assert.equal(node.inside.gate?.held.sessionCount, 1);
      node.member.confirm();
      await client.expect('*2\r\n', OK, ':1\r\n', '+PONG\r\n');
      await client.exchange('MULTI', OK);
      await client.exchange('SET bar 1', '+QUEUED\r\n');
      await client.exchange('EXEC', '*1\r\n', OK);
    });
  });

  test('replies that are switched off by CLIENT REPLY do not delay later ones', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      client.send('CLIENT', 'REPLY', 'SKIP');
      client.send('DEL', 'bar');
      await client.exchange('PING', '+PONG\r\n');
      client.send('CLIENT', 'REPLY', 'OFF');
      client.send('DEL', 'bar');
      client.send('DEL', 'bar');
      await client.exchange('CLIENT REPLY ON', OK);
    });
  });

  test('a session continues after a push has sent all replies that were held', async () => {
    await withMember({ outputPauseBytes: 1_000 }, async (node) => {
      node.member.confirmedUpTo = 0;
      const client = await node.connect();
      await resp3(client);
      await client.exchange('SUBSCRIBE news', '>3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n');
      const text = 'x'.repeat(600);
      await client.exchange(`SET bar ${text}`, OK);
      await pipeline(node, client, 'DEL {bar}1', 'GET bar', 'GET bar');
      client.write(encode(['GET', 'bar']));
      const other = await node.connect();
      // It is confirmed, but something else happens before anyone is notified.
      node.member.confirmedUpTo = node.member.offset;
      await other.exchange('PUBLISH news hello', ':1\r\n');
      node.member.confirm();
      const value = `$600\r\n${text}\r\n`;
      await client.expect(':0\r\n', value, value);
      await client.expect('>3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n', value);
    });
  });

  test('a session that continues in another epoch can get load leases', async () => {
    await withMember({ outputPauseBytes: 1_000 }, async (node) => {
      node.member.confirmedUpTo = 0;
      const client = await node.connect();
      const text = 'x'.repeat(600);
      await client.exchange(`SET bar ${text}`, OK);
      await pipeline(node, client, 'DEL {bar}1', 'GET bar', 'GET bar');
      client.send('LEASE.GET', '{bar}2');
      // It waits for its turn of output.
      const other = await node.connect();
      await other.exchange('PING', '+PONG\r\n');
      node.member.become('primary', 2);
      const value = `$600\r\n${text}\r\n`;
      await client.expect(UNCERTAIN, value, value);
      const [status, token] = (await client.reply()) as string[];
      assert.equal(status, 'load');
      await client.exchange(`LEASE.FILL {bar}2 ${token} v`, ':1\r\n');
    });
  });

  test('pushes stay behind the replies that were held before them', async () => {
    await withReplica(async (node) => {
      const one = await node.connect();
      await resp3(one);
      await one.exchange('CLIENT TRACKING ON', OK);
      await one.exchange('SUBSCRIBE news', '>3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n');
      const other = await node.connect();
      await pipeline(node, one, 'DEL {bar}gone', 'GET bar');
      await other.exchange('SET bar 2', OK);
      await other.exchange('PUBLISH news hello', ':1\r\n');
      node.member.confirm();
      await one.expect(
        ':0\r\n',
        '_\r\n',
        '>2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nbar\r\n',
        '>3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n',
      );
    });
  });

  test('a client with too much held output executes nothing until the output is sent', async () => {
    await withMember({ outputPauseBytes: 1_000 }, async (node) => {
      node.member.confirmedUpTo = 0;
      const client = await node.connect();
      const text = 'x'.repeat(400);
      await client.exchange(`SET bar ${text}`, OK);
      await pipeline(node, client, 'DEL {bar}1', 'GET bar', 'GET bar', 'GET bar');
      client.write(encode(['SET', 'bar', 'later']) + encode(['GET', 'bar']));
      const other = await node.connect();
      await other.exchange('PING', '+PONG\r\n');
      await other.exchange('STRLEN bar', ':400\r\n');
      node.member.confirm();
      await client.expect(':0\r\n', `$400\r\n${text}\r\n`.repeat(3), OK, '$5\r\nlater\r\n');
    });
  });

  test('nothing is kept for a client that disconnects or sends QUIT', async () => {
    await withReplica(async (node) => {
      const gone = await node.connect();
      await pipeline(node, gone, 'DEL bar');
      gone.socket.resetAndDestroy();
      await eventually(() => node.inside.gate?.held.sessionCount === 0, 'no reply is held for the client');
      const quitting = await node.connect();
      await pipeline(node, quitting, 'DEL bar', 'QUIT');
      node.member.confirm();
      assert.equal(await quitting.closed(), `:0\r\n${OK}`);
    });
  });
});

describe('when the write lease is lost', () => {
  test('held replies are replaced by UNCERTAIN errors', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await client.exchange('SET bar 1', OK);
      await pipeline(
        node,
        client,
        'DEL bar',
        'GET bar',
        'SET bar 2',
        'GET bar',
        'MULTI',
        'GET bar',
        'DEL bar',
        'EXEC',
        'PING',
      );
      node.member.loseLease();
      await client.expect(
        UNCERTAIN,
        '$-1\r\n',
        UNCERTAIN,
        '$1\r\n2\r\n',
        OK,
        '+QUEUED\r\n+QUEUED\r\n',
        UNCERTAIN,
        '+PONG\r\n',
      );
    });
  });

  test('a new epoch does not confirm writes of the previous one', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await pipeline(node, client, 'DEL bar');
      node.member.confirmedUpTo = undefined;
      node.member.become('primary', 2, twoShards({ epoch: 2 }, 2));
      await client.expect(UNCERTAIN);
      await client.exchange('DEL bar', ':0\r\n');
    });
  });

  test('the regular tick notices a lost lease, even without a notification', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await pipeline(node, client, 'DEL bar');
      node.member.hasLease = false;
      node.inside.cron.tick();
      await client.expect(UNCERTAIN);
    });
  });

  test('a write is also uncertain if the lease ends just before its reply is sent', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      const { member } = node;
      // The lease is valid when the write begins, but not when its reply is sent.
      const held = member.holdsLease.bind(member);
      let questions = 0;
      member.holdsLease = () => held() && questions++ === 0;
      client.write(encode(['SET', 'bar', '1']) + encode(['GET', 'bar']) + encode(['INCR', 'bar']));
      await client.expect(UNCERTAIN, '$1\r\n1\r\n', UNCERTAIN);
      member.holdsLease = held;
      await client.exchange('GET bar', '$1\r\n2\r\n');
      const errors = String(await client.ask('INFO', 'errorstats'));
      assert.match(errors, /errorstat_UNCERTAIN:count=2/);
    });
  });

  test('pushes that a transaction causes for its own client arrive, whatever happens to its reply', async () => {
    await withReplica(async (node) => {
      const client = await node.connect();
      await resp3(client);
      client.send('SUBSCRIBE', 'c');
      await client.expect('>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n');
      await client.exchange('MULTI', OK);
      for (const command of ['DEL bar', 'PUBLISH c hello']) await client.exchange(command, '+QUEUED\r\n');
      await pipeline(node, client, 'EXEC');
      node.member.loseLease();
      node.inside.cron.tick();
      await client.expect(UNCERTAIN, '>3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$5\r\nhello\r\n');
    });
  });

  test('a client that is unblocked by its own write gets its reply', async () => {
    await withReplica(async (node) => {
      const holder = await node.connect();
      await holder.ask('LEASE.GET', 'bar');
      const client = await node.connect();
      await resp3(client);
      await client.ask('LEASE.GET', 'bar');
      await pipeline(node, client, 'DEL bar');
      node.member.become('replica', 2, twoShards({ epoch: 2, primary: lifeOf(r), replicas: [] }, 2));
      await client.expect(UNCERTAIN, '>3\r\n$5\r\nlease\r\n$3\r\nbar\r\n$5\r\nfreed\r\n');
    });
  });
});

const lifeOf = ({ node, incarnation }: typeof p) => ({ node, incarnation });
