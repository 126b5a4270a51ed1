/**
 * Replies to deletes wait for clients that keep the key near: those that confirm invalidations by LEASE.PUSHES. Only the
 * test moves the clock.
 */
import assert from 'node:assert/strict';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'vitest';
import { DEFAULT_READ_LEASE_MS } from '../../base/index.js';
import { fixSeeds } from '../fixed-seeds.testkit.js';
import { eventually, resp3, type TestClient } from '../test-client.testkit.js';
import {
  ALL_INVALID,
  GRACE_MS,
  invalid,
  OK,
  reads,
  unleased,
  type World,
  waits,
  withWorld,
} from './read-leases.testkit.js';

test('a delete is answered when all clients that may have the key have confirmed it, and delays nobody else', async () => {
  await withWorld(async (world) => {
    const [a, b] = [await world.holder(), await world.holder()];
    const [writer, other] = [await world.connect(), await world.connect()];
    await reads(world, a, 'k');
    await b.exchange('GET k', '$1\r\n1\r\n');
    await waits(world, writer, 'DEL k');
    for (const one of [a, b]) await one.expect(invalid('k'));
    await other.exchange('GET k', '$-1\r\n');
    await other.exchange('DEL another', ':0\r\n');
    await a.exchange('LEASE.PUSHES 1', ':1\r\n');
    await b.exchange('LEASE.PUSHES 0', ':1\r\n');
    assert.equal(world.inside.acks.held.sessionCount, 1, 'one of them has not read it');
    await b.exchange('LEASE.PUSHES 1', ':1\r\n');
    await writer.expect(':1\r\n');
    await writer.exchange('DEL k', ':0\r\n');
  });
});

test('who confirms nothing is waited for until its lease is over, and then no more', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await world.holder(), await world.connect()];
    await reads(world, a, 'k');
    world.pass(100);
    await waits(world, writer, 'DEL k');
    world.pass(GRACE_MS - 101);
    await waits(world, writer, 'PING');
    world.pass(1);
    await writer.expect(':1\r\n', '+PONG\r\n');
    await a.expect(invalid('k'));
    await reads(world, a, 'k');
    await writer.exchange('DEL k', ':1\r\n');
    await a.expect(invalid('k'));
  });
});

test('a client that asks but does not read delays two deletes of its keys at most, until it reads again', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await world.holder(), await world.connect()];
    const deletes = async (isLate: boolean): Promise<void> => {
      await reads(world, a, 'k');
      if (isLate) await waits(world, writer, 'DEL k');
      else writer.send('DEL', 'k');
      await a.expect(invalid('k'));
      if (isLate) world.pass(GRACE_MS);
      await writer.expect(':1\r\n');
    };
    await deletes(true);
    await a.exchange('LEASE.PUSHES 0', ':1\r\n');
    await deletes(true);
    await a.exchange('LEASE.PUSHES 0', '_\r\n');
    await deletes(false);
    await a.exchange('LEASE.PUSHES 1', ':3\r\n');
    await deletes(true);
  });
});

test('clients that send no number are told, and nothing waits for them', async () => {
  await withWorld(async (world) => {
    const [old, writer] = [await world.connect(), await world.connect()];
    await resp3(old);
    await old.exchange('CLIENT TRACKING ON', OK);
    await old.exchange('LEASE.PUSHES', ':0\r\n');
    await reads(world, old, 'k');
    await writer.exchange('DEL k', ':1\r\n');
    await old.expect(invalid('k'));
  });
});

const changes: Readonly<Record<string, (world: World, writer: TestClient) => Promise<unknown> | undefined>> =
  {
    'another delete': (world, writer) => waits(world, writer, 'DEL k'),
    'a write': (world, writer) => waits(world, writer, 'SET k 2'),
    'its expiry': (world, writer) => {
      world.pass(301);
      return writer.exchange('GET k', '$-1\r\n');
    },
    'a full tracking table': ({ inside }) => {
      inside.beginEvent(undefined);
      inside.tracking.table.maxKeys = 0;
      inside.tracking.table.evictSurplus();
      inside.endEvent();
      return undefined;
    },
    FLUSHALL: (world, writer) => waits(world, writer, 'FLUSHALL'),
  };
for (const [what, change] of Object.entries(changes)) {
  test(`a delete also waits for clients that were told of the key by ${what}`, async () => {
    await withWorld(async (world) => {
      const [a, writer, deleter] = [await world.holder(), await world.connect(), await world.connect()];
      await writer.exchange('SET k 1 PX 300', OK);
      await a.exchange('GET k', '$1\r\n1\r\n');
      await change(world, writer);
      await a.expect(what === 'FLUSHALL' ? ALL_INVALID : invalid('k'));
      const { held } = world.inside.acks;
      const before = held.sessionCount;
      deleter.send('DEL', 'k');
      await eventually(() => held.sessionCount === before + 1, 'its reply waits');
      await a.exchange('LEASE.PUSHES 1', ':1\r\n');
      assert.equal(held.sessionCount, 0);
      assert.equal(typeof (await deleter.reply()), 'number');
    });
  });
}

test('a closed connection counts until its lease is over, for the keys that it has read, and for FLUSHALL', async () => {
  for (const line of ['DEL k', 'FLUSHALL']) {
    await withWorld(async (world) => {
      const [a, writer] = [await world.holder(), await world.connect()];
      await reads(world, a, 'k');
      a.close();
      await eventually(() => world.inside.tracking.clientCount === 0, 'it is closed');
      await writer.exchange('DEL other', ':0\r\n');
      await waits(world, writer, line);
      world.pass(GRACE_MS);
      assert.notEqual(await writer.reply(), undefined);
      await eventually(() => world.inside.tracking.usedBytes === 0, 'nothing is remembered');
      await eventually(() => world.inside.modes === 0, 'requests take the shortest way again');
    });
  }
});

test('a client that stops tracking has no lease any more', async () => {
  for (const line of ['CLIENT TRACKING OFF', 'RESET']) {
    await withWorld(async (world) => {
      const [a, writer] = [await world.holder(), await world.connect()];
      await reads(world, a, 'k');
      await waits(world, writer, 'DEL k');
      await a.expect(invalid('k'));
      await a.ask(...line.split(' '));
      await writer.expect(':1\r\n');
    });
  }
});

const removing = [
  'DEL other k',
  'UNLINK k',
  'GETDEL k',
  'PEXPIRE k 100000',
  'GETEX k PX 100000',
  'RENAME k other',
  'LEASE.EXPIRE k',
  'LEASE.FILL k * v',
  'LEASE.GET k WRITE',
  'LEASE.DELTAG tag',
  'LEASE.EXPIRETAG tag',
  'FLUSHALL',
  'EXEC',
];
for (const line of removing) {
  test(`the reply to ${line} waits for those who have the key`, async () => {
    await withWorld(async (world) => {
      const [a, writer] = [await world.holder(), await world.connect()];
      await writer.exchange('LEASE.FILL k * 1 TAGS 1 tag', ':1\r\n');
      await a.exchange('GET k', '$1\r\n1\r\n');
      if (line === 'EXEC')
        for (const one of ['MULTI', 'SET other 1', 'DEL k']) await writer.ask(...one.split(' '));
      await waits(world, writer, line);
      assert.notEqual(await a.reply(), undefined);
      await a.exchange('LEASE.PUSHES 1', ':1\r\n');
      assert.notEqual(await writer.reply(), undefined);
    });
  });
}

test('a delete of a key whose tag was just deleted waits for those who have the key', async () => {
  for (const line of ['LEASE.DELTAG tag', 'LEASE.EXPIRETAG tag']) {
    await withWorld(async (world) => {
      const [a, writer] = [await world.holder(), await world.connect()];
      await writer.exchange('LEASE.FILL k * 1 TAGS 1 tag', ':1\r\n');
      await a.exchange('GET k', '$1\r\n1\r\n');
      await waits(world, await world.connect(), line);
      writer.send('DEL', 'k');
      await eventually(() => world.inside.acks.held.sessionCount === 2, 'its reply waits');
    });
  }
});

test('the reply to LEASE.VOID waits for all invalidations, since no SCAN finds a key that has just expired', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await world.holder(), await world.connect()];
    await reads(world, a, 'k');
    await waits(world, await world.connect(), 'SET k 2');
    writer.send('LEASE.VOID', 'x');
    await eventually(() => world.inside.acks.held.sessionCount === 2, 'its reply waits');
    await a.expect(invalid('k'));
    await a.exchange('LEASE.PUSHES 1', ':1\r\n');
    await writer.expect(':0\r\n');
  });
});

test('the reply to a write waits for those who have the older value, but not to a fill with a token', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await world.holder(), await world.connect()];
    let read = 0;
    for (const line of ['SET k 1', 'INCR k', 'APPEND k 1', 'SETRANGE k 0 1', 'MSET other 1 k 2']) {
      await reads(world, a, 'k');
      await waits(world, writer, line);
      await a.expect(invalid('k'));
      await a.exchange(`LEASE.PUSHES ${++read}`, `:${read}\r\n`);
      assert.notEqual(await writer.reply(), undefined);
    }
    await reads(world, a, 'k');
    const [, , , , token] = (await writer.ask('LEASE.GET', 'k', 'EARLY')) as unknown[];
    await writer.exchange(`LEASE.FILL k ${token} v`, ':1\r\n');
    await a.expect(invalid('k'));
  });
});

test("a client with NOLOOP is told of its own deletes, so that others' deletes wait for it, but not of its fills", async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await world.holder(' NOLOOP'), await world.connect()];
    await reads(world, a, 'k');
    // Its own near cache does not delay it.
    await a.exchange('DEL k', ':1\r\n', invalid('k'));
    await waits(world, writer, 'DEL k');
    await a.exchange('LEASE.PUSHES 1', ':1\r\n');
    await writer.expect(':0\r\n');
    await a.exchange('LEASE.FILL k * v', ':1\r\n');
    await a.quiet();
    // Nothing is left of the key, so the next delete would tell nobody.
    assert.deepEqual(((await a.ask('LEASE.GET', 'k', 'WRITE')) as unknown[])[0], 'load');
    await a.expect(invalid('k'));
    await waits(world, writer, 'DEL k');
    await a.exchange('LEASE.PUSHES 2', ':2\r\n');
    await writer.expect(':0\r\n');
  });
});

test('a node that had its port before may have granted leases, so at first all writes wait, and deletes for longer', async () => {
  const { port } = await new Promise<AddressInfo>((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const address = server.address() as AddressInfo;
      server.close(() => resolve(address));
    });
  });
  const atPort = async (world: World): Promise<void> => {
    const writer = await world.connect();
    const a = await world.holder();
    await waits(world, writer, 'SET other 1');
    world.pass(2 * DEFAULT_READ_LEASE_MS);
    await writer.expect(OK);
    await reads(world, a, 'k');
    await waits(world, writer, 'SET k 2');
    await a.expect(invalid('k'));
    await a.exchange('LEASE.PUSHES 1', ':1\r\n');
    await writer.expect(OK);
    await waits(world, writer, 'DEL k');
    world.pass(GRACE_MS);
    await writer.expect(':1\r\n');
    await writer.exchange('DEL k', ':0\r\n');
  };
  await withWorld(atPort, { port });
});

test('a client finds by LEASE.PUSHES that it has missed what it let another client receive', async () => {
  await withWorld(async (world) => {
    const [a, other, writer] = [await world.holder(), await world.connect(), await world.connect()];
    await reads(world, a, 'k');
    await resp3(other);
    await a.exchange(`CLIENT TRACKING ON REDIRECT ${await other.ask('CLIENT', 'ID')}`, OK);
    await waits(world, writer, 'DEL k');
    await other.expect(invalid('k'));
    world.pass(GRACE_MS);
    await writer.expect(':1\r\n');
    await a.exchange('CLIENT TRACKING ON', OK);
    await a.exchange('LEASE.PUSHES 0', ':1\r\n');
  });
});

test('LEASE.PUSHES with a number is only for connections that get all invalidations in order', async () => {
  await withWorld(async (world) => {
    const client = await world.connect();
    const refused =
      '-ERR LEASE.PUSHES with a number needs RESP3 and CLIENT TRACKING ON, without BCAST and REDIRECT\r\n';
    await client.exchange('LEASE.PUSHES 0', refused);
    await resp3(client);
    await client.exchange('LEASE.PUSHES 0', refused);
    await client.exchange('CLIENT TRACKING ON BCAST', OK);
    await client.exchange('LEASE.PUSHES 0', refused);
    await client.exchange('CLIENT TRACKING OFF', OK);
    await client.exchange('CLIENT TRACKING ON', OK);
    const most = 'this connection was sent 0 invalidations, and cannot have read';
    await client.exchange('LEASE.PUSHES 1', `-ERR ${most} 1\r\n`);
    await client.exchange('LEASE.PUSHES -1', `-ERR ${most} -1\r\n`);
    await client.exchange('LEASE.PUSHES x', '-ERR value is not an integer or out of range\r\n');
    await client.exchange('LEASE.PUSHES 0 k', '-ERR value is not an integer or out of range\r\n');
    await client.exchange('LEASE.PUSHES 0', ':0\r\n');
  });
});

test('after LEASE.TAGS ON, a hit lists its tags if it is tracked', async () => {
  await withWorld(async (world) => {
    const client = await world.holder(' OPTIN');
    const hit = '$3\r\nhit\r\n$1\r\nv\r\n:-1\r\n:0\r\n';
    const readTracked = async (key: string, reply: string): Promise<void> => {
      await client.exchange('CLIENT CACHING YES', OK);
      await client.exchange(`LEASE.GET ${key}`, reply);
    };
    await client.exchange('LEASE.FILL tagged * v TAGS 2 a bc', ':1\r\n');
    await client.exchange('SET plain v', OK);
    await readTracked('tagged', `*4\r\n${hit}`);
    await client.exchange('LEASE.TAGS OFF', '-ERR syntax error\r\n');
    await client.exchange('LEASE.TAGS ON', OK);
    await readTracked('tagged', `*6\r\n${hit}_\r\n*2\r\n$1\r\na\r\n$2\r\nbc\r\n`);
    await readTracked('plain', `*6\r\n${hit}_\r\n*0\r\n`);
    await client.exchange('LEASE.GET tagged', `*4\r\n${hit}`);
    await client.exchange('RESET', '+RESET\r\n');
    await resp3(client);
    await client.exchange('CLIENT TRACKING ON', OK);
    await client.exchange('LEASE.GET tagged', `*4\r\n${hit}`);
  });
});

for (const eviction of ['lru', 's3fifo'] as const) {
  test(`under ${eviction}, a key that a near cache reports as used is not evicted, and neither is its tag`, async (t) => {
    t.onTestFinished(fixSeeds(1));
    const body = async (world: World): Promise<void> => {
      const [holder, writer] = [await world.holder(), await world.connect()];
      const value = 'x'.repeat(8_000);
      const replaceAll = async (prefix: string): Promise<void> => {
        for (let n = 0; n < 1_500; n++) {
          if (n % 10 === 0) await holder.exchange('LEASE.PUSHES 0 used 0 missing 0', ':0\r\n');
          await writer.exchange(`SET ${prefix}${n} ${value}`, OK);
        }
      };
      await replaceAll('before');
      for (const key of ['used', 'idle'])
        await writer.exchange(`LEASE.FILL ${key} * ${value} TAGS 1 tag-${key}`, ':1\r\n');
      await replaceAll('after');
      await writer.exchange('EXISTS used', ':1\r\n');
      await writer.exchange('EXISTS idle', ':0\r\n');
    };
    await withWorld(body, { maxMemoryBytes: 8 * 2 ** 20, eviction });
  });
}

test('no delete waits for a key that was read after CLIENT CACHING NOLEASE, even if its reader is gone', async () => {
  await withWorld(async (world) => {
    const [holder, writer] = [await world.holder(' OPTIN'), await world.connect()];
    for (const key of ['k', 'later']) {
      await holder.exchange('CLIENT CACHING NOLEASE', OK);
      await reads(world, holder, key);
    }
    await writer.exchange('DEL k', ':1\r\n');
    await holder.expect(unleased('k'));
    await holder.exchange('LEASE.PUSHES', ':1\r\n');
    const { sessions } = world.inside;
    const before = sessions.size;
    holder.close();
    await eventually(() => sessions.size < before, 'the node has noticed');
    await writer.exchange('DEL later', ':1\r\n');
  });
});

test('a key that was read both with and without the read lease is pushed once, and its delete waits', async () => {
  for (const order of [
    ['YES', 'NOLEASE'],
    ['NOLEASE', 'YES'],
  ]) {
    await withWorld(async (world) => {
      const [holder, writer] = [await world.holder(' OPTIN'), await world.connect()];
      await writer.exchange('SET k 1', OK);
      for (const how of order) {
        await holder.exchange(`CLIENT CACHING ${how}`, OK);
        await holder.exchange('GET k', '$1\r\n1\r\n');
      }
      await waits(world, writer, 'DEL k');
      await holder.expect(invalid('k'));
      await holder.exchange('LEASE.PUSHES 1', ':1\r\n');
      await writer.expect(':1\r\n');
    });
  }
});

test('NOLOOP does not hide the own change of a key without a read lease', async () => {
  await withWorld(async (world) => {
    const client = await world.connect();
    await resp3(client);
    await client.exchange('CLIENT TRACKING ON OPTIN NOLOOP', OK);
    await client.exchange('CLIENT CACHING NOLEASE', OK);
    await reads(world, client, 'k');
    await client.exchange('DEL k', `:1\r\n${unleased('k')}`);
  });
});

test('LEASE.PUSHES NOLEASE reports hits without granting a read lease', async () => {
  await withWorld(async (world) => {
    const client = await world.connect();
    await resp3(client);
    await client.exchange('CLIENT TRACKING ON', OK);
    await client.exchange('LEASE.PUSHES NOLEASE k -7', ':0\r\n');
    assert.equal(world.inside.stats.nearCacheHits, 7);
    assert.equal(world.inside.readLeases.hasHolders, false);
    await client.exchange('LEASE.PUSHES NOLEASE k', '-ERR syntax error\r\n');
    await client.exchange(
      'CLIENT CACHING NOLEASE',
      '-ERR CLIENT CACHING NOLEASE is only valid when tracking is enabled in OPTIN mode.\r\n',
    );
  });
});
