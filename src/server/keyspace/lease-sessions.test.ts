import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ReplyPush } from '../../resp/index.js';
import { eventually, resp3, type TestClient, withNode } from '../test-client.testkit.js';

type Answer = (string | number | null)[];

async function get(client: TestClient, ...words: string[]): Promise<Answer> {
  const reply = await client.ask('LEASE.GET', ...words);
  assert.ok(Array.isArray(reply), `expected an array: ${JSON.stringify(reply)}`);
  return reply as Answer;
}

/** Takes the lease of a missing key. */
async function token(client: TestClient, ...words: string[]): Promise<string> {
  const [status, token] = await get(client, ...words);
  assert.equal(status, 'load');
  assert.equal(typeof token, 'string');
  return token as string;
}

async function pushed(client: TestClient): Promise<unknown[]> {
  const push = await client.reply();
  assert.ok(push instanceof ReplyPush, `expected a push: ${JSON.stringify(push)}`);
  return push.items;
}

test('one client loads, others wait, and all read the stored value', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    await resp3(b);
    const mine = await token(a, 'k');
    const [wait, left] = await get(b, 'k');
    assert.equal(wait, 'wait');
    assert.ok(Number(left) > 0 && Number(left) <= 5000);
    assert.equal(await a.ask('LEASE.FILL', 'k', mine, 'v', 'PX', '10000', 'FRESH', '8000', 'LOAD', '12'), 1);
    assert.deepEqual(await pushed(b), ['lease', 'k', 'filled']);
    const [status, value, fresh, load] = await get(b, 'k');
    assert.deepEqual([status, value, load], ['hit', 'v', 12]);
    assert.ok(
      Number(fresh) > 0 && Number(fresh) <= 8000,
      'the reply has the time until the value is stale, not until it expires',
    );
    assert.equal(await b.ask('GET', 'k'), 'v');
    assert.ok(Number(await b.ask('PTTL', 'k')) > 8000);
    assert.equal(await a.ask('LEASE.FILL', 'k', mine, 'again'), 0, 'a token can be used once');
    assert.equal(node.inside.leases.table.records.count, 0);
    assert.equal(node.inside.leases.table.records.usedBytes, 0);
  });
});

test('IFSAME stores a value only if the key has it with the same tags, and never lengthens its life', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    const large = 'x'.repeat(200_000);
    const changes = [
      ['DEL', 'k'],
      ['LEASE.DELTAG', 'old'],
      ['LEASE.EXPIRE', 'k'],
      ['LEASE.EXPIRETAG', 'old'],
      ['APPEND', 'k', 'y'],
      ['SETRANGE', 'k', '199999', 'y'],
    ];
    for (const change of changes) {
      await client.ask('LEASE.FILL', 'k', '*', large, 'TAGS', '1', 'old');
      await client.ask(...change);
      const before = await client.ask('GET', 'k');
      assert.equal(
        await client.ask('LEASE.FILL', 'k', '*', large, 'TAGS', '1', 'old', 'IFSAME'),
        0,
        change[0],
      );
      assert.equal(await client.ask('GET', 'k'), before, change[0]);
    }
    await client.ask('LEASE.FILL', 'k', '*', '', 'ABSENT');
    assert.equal(await client.ask('LEASE.FILL', 'k', '*', '', 'IFSAME'), 0);

    // The equal value may come from an earlier or a later write, with other tags and another TTL.
    const fill = (options: string) => client.ask('LEASE.FILL', 'k', '*', large, ...options.split(' '));
    await fill('TAGS 2 a b');
    for (const tags of ['', 'TAGS 1 a ', 'TAGS 2 a c ', 'TAGS 3 a b c '])
      assert.equal(await fill(`${tags}IFSAME`), 0, tags);
    for (const lifetime of ['PX 900000 FRESH 800000', 'PX 9000000 FRESH 8000000', 'LOAD 1']) {
      assert.equal(await fill(`${lifetime} TAGS 2 b a IFSAME`), 1);
      const expiresInMs = Number(await client.ask('PTTL', 'k'));
      const freshMs = Number(((await client.ask('LEASE.GET', 'k', 'NOLEASE')) as unknown[])[2]);
      assert.ok(freshMs > 0 && freshMs <= 800_000 && expiresInMs > 0 && expiresInMs <= 900_000, lifetime);
    }
    await client.ask('LEASE.DELTAG', 'b');
    assert.equal(await client.ask('GET', 'k'), null);
    await client.exchange(`LEASE.FILL k ${await token(client, 'k')} v IFSAME`, '-ERR syntax error\r\n');
  });
});

test('deletes, also of missing keys, writes and flushes make a token void; expiry and eviction do not', async () => {
  const time = { wallMs: 1_800_000_000_000 };
  const clock = { wallMs: () => time.wallMs, monotonicMs: () => performance.now() };
  await withNode({ clock }, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    const voids: string[][] = [
      ['DEL', 'k'],
      ['UNLINK', 'k'],
      ['GETDEL', 'k'],
      ['EXPIRE', 'k', '0'],
      ['PEXPIREAT', 'k', '1'],
      ['SET', 'k', 'x'],
      ['SET', 'k', 'x', 'NX'],
      ['APPEND', 'k', 'x'],
      ['LEASE.FILL', 'k', '*', 'x'],
      ['LEASE.EXPIRE', 'k'],
      ['LEASE.GET', 'k', 'WRITE'],
      ['FLUSHDB'],
      ['FLUSHALL'],
      ['SWAPDB', '0', '1'],
    ];
    for (const command of voids) {
      await a.ask('FLUSHALL');
      const mine = await token(a, 'k');
      await b.ask(...command);
      assert.equal(
        await a.ask('LEASE.FILL', 'k', mine, 'old'),
        0,
        `${command.join(' ')} makes the token void`,
      );
      assert.notEqual(await a.ask('GET', 'k'), 'old');
      await b.ask('RESET');
    }
    for (const command of [
      ['DEL', 'other'],
      ['GET', 'k'],
      ['TOUCH', 'k'],
      ['EXPIRE', 'k', '5'],
      ['FLUSHDB'],
    ]) {
      await a.ask('FLUSHALL');
      const mine = await token(a, 'k');
      if (command[0] === 'FLUSHDB') await b.ask('SELECT', '3');
      await b.ask(...command);
      assert.equal(
        await a.ask('LEASE.FILL', 'k', mine, 'v'),
        1,
        `after ${command.join(' ')} the token is still valid`,
      );
    }
    await a.ask('LEASE.FILL', 'k', '*', 'v', 'PX', '5000');
    const early = (await get(a, 'k', 'EARLY'))[4];
    time.wallMs += 5_001;
    assert.equal(await a.ask('GET', 'k'), null);
    assert.equal(
      await a.ask('LEASE.FILL', 'k', String(early), 'v'),
      1,
      'after expiry the token is still valid',
    );
    const refresh = (await get(a, 'k', 'EARLY'))[4];
    const large = 'x'.repeat(2 ** 20);
    for (let i = 0; i < 16; i++) await a.ask('SET', `large:${i}`, large);
    assert.equal(await a.ask('EXISTS', 'k'), 0, 'the key was evicted');
    assert.equal(
      await a.ask('LEASE.FILL', 'k', String(refresh), 'v'),
      1,
      'after eviction the token is still valid',
    );
  });
});

test('LEASE.VOID makes all tokens of keys with a prefix void, and notifies waiting clients', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    await resp3(b);
    const tokens = new Map<string, string>();
    for (const key of ['t:1', 't:2', 'u:1']) tokens.set(key, await token(a, key));
    const fill = (key: string) => a.ask('LEASE.FILL', key, String(tokens.get(key)), 'v');
    await get(b, 't:1');
    await a.ask('SELECT', '1');
    assert.equal(await a.ask('LEASE.VOID', ''), 0, 'leases in other databases stay');
    await a.ask('SELECT', '0');
    assert.equal(await a.ask('LEASE.VOID', 't:'), 2);
    assert.deepEqual(await pushed(b), ['lease', 't:1', 'freed']);
    assert.deepEqual([await fill('t:1'), await fill('t:2'), await fill('u:1')], [0, 0, 1]);
    await token(a, 'x');
    assert.equal(await a.ask('LEASE.VOID', ''), 1);
  });
});

test('a lease ends when its connection closes or is reset, when it is given back, and when it expires', async () => {
  const time = { passedMs: 0 };
  const clock = { wallMs: () => Date.now(), monotonicMs: () => performance.now() + time.passedMs };
  await withNode({ clock }, async (node) => {
    const b = await node.connect();
    await resp3(b);
    const ends: ((a: TestClient, token: string) => unknown)[] = [
      (a) => a.close(),
      (a) => a.send('RESET'),
      (a, mine) => a.send('LEASE.FAIL', 'k', mine),
      (a) => a.send('QUIT'),
    ];
    for (const end of ends) {
      const a = await node.connect();
      const mine = await token(a, 'k');
      assert.equal((await get(b, 'k'))[0], 'wait');
      end(a, mine);
      assert.deepEqual(await pushed(b), ['lease', 'k', 'freed']);
      const next = await token(b, 'k');
      assert.notEqual(next, mine);
      assert.equal(await b.ask('LEASE.FAIL', 'k', next), 1);
    }
    const a = await node.connect();
    await token(a, 'k', 'LEASE', '20000');
    assert.equal((await get(b, 'k'))[0], 'wait');
    time.passedMs = 20_001;
    assert.deepEqual(await pushed(b), ['lease', 'k', 'freed'], 'the lease has expired without a renewal');
  });
});

test('a lease can be renewed', async () => {
  await withNode({}, async (node) => {
    const a = await node.connect();
    const mine = await token(a, 'k', 'LEASE', '60000');
    assert.equal(await a.ask('LEASE.RENEW', 'k', mine), 1);
    assert.equal(await a.ask('LEASE.RENEW', 'k', mine, 'LEASE', '10'), 1);
    await eventually(() => node.inside.leases.table.records.count === 0, 'the lease has expired');
    assert.equal(await a.ask('LEASE.RENEW', 'k', mine), 0);
    assert.equal(await a.ask('LEASE.FILL', 'k', mine, 'v'), 0);
  });
});

test('an error is shared for a short time', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    await resp3(b);
    const mine = await token(a, 'k');
    assert.equal((await get(b, 'k'))[0], 'wait');
    assert.equal(await a.ask('LEASE.FAIL', 'k', mine, 'no database', 'PX', '60000'), 1);
    assert.deepEqual(await pushed(b), ['lease', 'k', 'failed']);
    assert.deepEqual(await get(b, 'k'), ['failed', 'no database']);
    assert.deepEqual(await get(a, 'k'), ['failed', 'no database']);
    assert.equal(await a.ask('DEL', 'k'), 0);
    const next = await token(b, 'k');
    assert.equal(await b.ask('LEASE.FAIL', 'k', next, 'brief', 'PX', '5'), 1);
    await eventually(() => node.inside.leases.table.records.count === 0, 'the error has expired');
    await token(b, 'k');
  });
});

test('a stale value is served while one client refreshes it', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    assert.equal(await a.ask('LEASE.FILL', 'k', '*', 'old', 'PX', '60000', 'FRESH', '50000', 'LOAD', '7'), 1);
    assert.equal(await a.ask('LEASE.EXPIRE', 'k', 'nothing'), 1);
    const [status, value, since, load, mine] = await get(a, 'k');
    assert.deepEqual([status, value, load], ['refresh', 'old', 7]);
    assert.ok(Number(since) >= 0);
    const [other, same, , , left] = await get(b, 'k');
    assert.deepEqual([other, same], ['stale', 'old']);
    assert.ok(Number(left) > 0);
    assert.equal(await b.ask('GET', 'k'), 'old', 'a plain GET returns the stale value, too');
    assert.equal(await a.ask('LEASE.FAIL', 'k', String(mine), 'down', 'PX', '60000'), 1);
    const failed = await get(b, 'k');
    assert.deepEqual([failed[0], failed[1], failed[2], failed[4]], ['failed', 'down', 'old', 7]);
    assert.deepEqual((await get(b, 'k', 'NOLEASE')).slice(0, 2), ['stale', 'old']);
  });
});

test('a value written by SET is fresh until it expires, and can be marked as stale', async () => {
  await withNode({}, async (node) => {
    const a = await node.connect();
    await a.ask('SET', 'k', 'v');
    assert.deepEqual(await get(a, 'k'), ['hit', 'v', -1, 0]);
    await a.ask('PEXPIRE', 'k', '60000');
    const [, , left] = await get(a, 'k');
    assert.ok(Number(left) > 50_000 && Number(left) <= 60_000);
    assert.equal(await a.ask('LEASE.EXPIRE', 'k'), 1);
    assert.equal((await get(a, 'k'))[0], 'refresh');
    assert.ok(Number(await a.ask('PTTL', 'k')) > 50_000);
    await a.ask('SET', 'k', 'w');
    assert.deepEqual(await get(a, 'k'), ['hit', 'w', -1, 0], 'after SET the value is fresh again');
  });
});

test('one client refreshes a value early; the others get hits', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    await a.ask('LEASE.FILL', 'k', '*', 'v', 'PX', '60000');
    const [status, value, since, , mine] = await get(a, 'k', 'EARLY');
    assert.deepEqual([status, value, since], ['refresh', 'v', 0]);
    assert.equal((await get(b, 'k', 'EARLY'))[0], 'hit');
    assert.equal((await get(b, 'k'))[0], 'hit');
    assert.equal(await a.ask('LEASE.FILL', 'k', String(mine), 'w'), 1);
  });
});

test('LEASE.FILL can store that there is no value', async () => {
  await withNode({}, async (node) => {
    const a = await node.connect();
    await a.ask('LEASE.FILL', 'k', await token(a, 'k'), 'null', 'PX', '60000', 'ABSENT');
    assert.deepEqual((await get(a, 'k')).slice(0, 2), ['hit', null]);
    assert.equal(await a.ask('GET', 'k'), 'null', 'a plain GET returns the stored text');
    assert.equal(await a.ask('APPEND', 'k', 'able'), 8);
    assert.deepEqual(
      (await get(a, 'k')).slice(0, 2),
      ['hit', 'nullable'],
      'after other writes the key has a value again',
    );
    await a.ask('LEASE.FILL', 'k', '*', 'null', 'PX', '60000', 'ABSENT');
    await a.ask('SETRANGE', 'k', '0', 'f');
    assert.deepEqual((await get(a, 'k')).slice(0, 2), ['hit', 'full']);
  });
});

test('LEASE.GET WRITE deletes the key and makes readers wait, and of overlapping writers none can store', async () => {
  await withNode({}, async (node) => {
    const [a, b, c] = [await node.connect(), await node.connect(), await node.connect()];
    await a.ask('SET', 'k', 'old');
    const first = await token(a, 'k', 'WRITE');
    assert.equal(await c.ask('GET', 'k'), null);
    assert.equal((await get(c, 'k'))[0], 'wait');
    assert.equal(await a.ask('LEASE.FILL', 'k', first, 'new'), 1);
    assert.equal(await c.ask('GET', 'k'), 'new');

    const [one, two] = [await token(a, 'k', 'WRITE'), await token(b, 'k', 'WRITE')];
    assert.equal(await b.ask('LEASE.FILL', 'k', two, 'two'), 0);
    const three = await token(c, 'k', 'WRITE');
    assert.equal(await c.ask('LEASE.FILL', 'k', three, 'three'), 0, 'the first writer has not ended yet');
    assert.equal(await a.ask('LEASE.FILL', 'k', one, 'one'), 0);
    assert.equal(await a.ask('GET', 'k'), null);
    assert.equal(node.inside.leases.table.records.count, 0);
    const alone = await token(b, 'k', 'WRITE');
    assert.equal(await c.ask('DEL', 'k'), 0);
    assert.equal(await b.ask('LEASE.FILL', 'k', alone, 'v'), 0, 'the key was deleted during the write');
  });
});

test('LEASE.GET ... WAIT is answered when the load has ended, on any connection', async () => {
  await withNode({}, async (node) => {
    const [a, b, c] = [await node.connect(), await node.connect(), await node.connect()];
    const mine = await token(a, 'k');
    b.send('LEASE.GET', 'k', 'WAIT', '60000');
    c.send('LEASE.GET', 'k', 'WAIT', '60000');
    await eventually(() => node.inside.waits.count === 2, 'both clients wait');
    await a.ask('LEASE.FILL', 'k', mine, 'v');
    assert.deepEqual(((await b.reply()) as Answer).slice(0, 2), ['hit', 'v']);
    assert.deepEqual(((await c.reply()) as Answer).slice(0, 2), ['hit', 'v']);
    await a.ask('DEL', 'k');
    await token(a, 'k');
    b.send('LEASE.GET', 'k', 'WAIT', '60000');
    c.send('LEASE.GET', 'k', 'WAIT', '60000');
    await eventually(() => node.inside.waits.count === 2, 'both clients wait again');
    a.close();
    const [status, next] = (await b.reply()) as Answer;
    assert.equal(status, 'load', 'one of the clients is told to load');
    await b.ask('LEASE.FILL', 'k', String(next), 'w');
    assert.deepEqual(((await c.reply()) as Answer).slice(0, 2), ['hit', 'w']);
    await token(b, 'x');
    assert.equal((await get(c, 'x', 'WAIT', '1'))[0], 'wait', 'the wait has timed out');
    await c.quiet();
    assert.equal(node.inside.waits.count, 0);
  });
});

test('LEASE.GET ... SHARE passes its lease to one waiting client, for which the others then wait', async () => {
  await withNode({}, async (node) => {
    const [a, b, c] = [await node.connect(), await node.connect(), await node.connect()];
    const [, first] = await get(a, 'k', 'LEASE', '60000', 'SHARE', '200');
    b.send('LEASE.GET', 'k', 'WAIT', '600000', 'LEASE', '60000');
    await eventually(
      () => node.inside.waits.count === 1 || node.inside.stats.leaseGrants === 2,
      'the client has asked',
    );
    c.send('LEASE.GET', 'k', 'WAIT', '600000', 'LEASE', '60000');
    const [status, second] = (await b.reply()) as Answer;
    assert.deepEqual([status, String(second).split('/')[0]], ['load', first]);
    a.close();
    await eventually(() => node.inside.waits.count === 1, 'the other client is still waiting');
    assert.equal(await b.ask('LEASE.FILL', 'k', String(second), 'v'), 1);
    assert.deepEqual(((await c.reply()) as Answer).slice(0, 2), ['hit', 'v']);
  });
});

test('a client blocked for one key gets a push for another one', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    await resp3(b);
    const [one, other] = [await token(a, 'one'), await token(a, 'other')];
    assert.equal((await get(b, 'one'))[0], 'wait');
    b.send('LEASE.GET', 'other', 'WAIT', '60000');
    await eventually(() => node.inside.waits.count === 1, 'the client waits');
    await a.ask('LEASE.FILL', 'one', one, 'v');
    assert.deepEqual(await pushed(b), ['lease', 'one', 'filled']);
    await a.ask('LEASE.FILL', 'other', other, 'w');
    assert.deepEqual(((await b.reply()) as Answer).slice(0, 2), ['hit', 'w']);
  });
});

test('LEASE.FILL tracks the key for its client like a read, and invalidates it for others', async () => {
  await withNode({}, async (node) => {
    const [a, b, c] = [await node.connect(), await node.connect(), await node.connect()];
    for (const client of [a, b]) {
      await resp3(client);
      await client.ask('CLIENT', 'TRACKING', 'ON', 'NOLOOP');
    }
    const mine = await token(a, 'k');
    assert.equal((await get(b, 'k'))[0], 'wait');
    await a.ask('LEASE.FILL', 'k', mine, 'v');
    assert.deepEqual(await pushed(b), ['lease', 'k', 'filled']);
    assert.deepEqual(await pushed(b), ['invalidate', ['k']]);
    await get(b, 'k');
    await c.ask('DEL', 'k');
    assert.deepEqual(await pushed(a), ['invalidate', ['k']]);
    assert.deepEqual(await pushed(b), ['invalidate', ['k']]);
    b.send('LEASE.GET', 'w', 'WAIT', '60000');
    const other = ((await b.reply()) as Answer)[1];
    a.send('LEASE.GET', 'w', 'WAIT', '60000');
    await eventually(() => node.inside.waits.count === 1, 'the client waits');
    await b.ask('LEASE.FILL', 'w', String(other), 'v');
    const replies = [await a.reply(), await a.reply()];
    assert.ok(
      replies.some((reply) => Array.isArray(reply) && reply[0] === 'hit'),
      'the waiting client gets a reply',
    );
    await c.ask('DEL', 'w');
    assert.deepEqual(await pushed(a), ['invalidate', ['w']], 'the key is tracked for the client that waited');
  });
});

test('within a transaction nothing waits, and pushes follow the reply of EXEC', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await node.connect(), await node.connect()];
    await token(a, 'k');
    await resp3(b);
    await b.exchange('MULTI', '+OK\r\n');
    await b.exchange('LEASE.GET k WAIT 60000', '+QUEUED\r\n');
    const [answer] = (await b.ask('EXEC')) as Answer[];
    assert.equal(answer?.[0], 'wait');
    a.close();
    assert.deepEqual(await pushed(b), ['lease', 'k', 'freed']);
  });
});
