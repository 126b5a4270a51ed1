/** LEASE.PUSHES with a length, and the option KEEP of LEASE.GET and LEASE.FILL. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { resp3, type TestClient } from '../test-client.testkit.js';
import { invalid, OK, unleased, type World, waits, withWorld } from './read-leases.testkit.js';

/** The time for which the node counts a read lease of 100 ms. */
const SHORT_GRACE_MS = 131;
const HIT = '*4\r\n$3\r\nhit\r\n$1\r\nv\r\n:-1\r\n:0\r\n';
const SYNTAX_ERROR = '-ERR syntax error\r\n';
const NO_INTEGER = '-ERR value is not an integer or out of range\r\n';
const granted = (count: number, leaseMs: number): string => `*2\r\n:${count}\r\n:${leaseMs}\r\n`;

/** Returns a client that tracks keys as the library does, and holds no read lease yet. */
async function reader(world: World): Promise<TestClient> {
  const client = await world.connect();
  await resp3(client);
  await client.exchange('CLIENT TRACKING ON OPTIN NOLOOP', OK);
  return client;
}

async function keeps(client: TestClient, key: string): Promise<void> {
  await client.exchange(`LEASE.FILL ${key} * v KEEP`, ':1\r\n');
}

async function tokenFor(client: TestClient, line: string): Promise<string> {
  const [status, token] = (await client.ask(...line.split(' '))) as string[];
  assert.equal(status, 'load');
  return token;
}

test('a delete waits until the holder of a short read lease has confirmed it, which does not renew that', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    for (const key of ['k', 'later']) await keeps(a, key);
    await a.exchange('LEASE.PUSHES 0 100', granted(0, 100));
    await waits(world, writer, 'DEL k');
    await a.expect(invalid('k'));
    world.pass(10);
    await a.exchange('LEASE.PUSHES 1 0', granted(1, 0));
    await writer.expect(':1\r\n');
    world.pass(SHORT_GRACE_MS - 10);
    await writer.exchange('DEL later', ':1\r\n');
    await a.expect(unleased('later'));
  });
});

test('no delete waits for a client that has never asked for a read lease, or only for a length of 0', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    for (const count of [1, 2]) {
      await keeps(a, 'k');
      await writer.exchange('DEL k', ':1\r\n');
      await a.expect(unleased('k'));
      await a.exchange(`LEASE.PUSHES ${count} 0`, granted(count, 0));
    }
    assert.equal(world.inside.readLeases.hasHolders, false);
  });
});

test('a frozen client delays a delete by its own read lease, even beside a client with heartbeats, and is then paused', async () => {
  await withWorld(async (world) => {
    const [old, frozen, writer] = [await world.holder(), await reader(world), await world.connect()];
    await keeps(frozen, 'k');
    await old.exchange('GET k', '$1\r\nv\r\n');
    await frozen.exchange('LEASE.PUSHES 0 100', granted(0, 100));
    await waits(world, writer, 'DEL k');
    await old.expect(invalid('k'));
    await old.exchange('LEASE.PUSHES 1 0', granted(1, 0));
    world.pass(SHORT_GRACE_MS - 1);
    await waits(world, writer, 'PING');
    world.pass(1);
    await writer.expect(':1\r\n', '+PONG\r\n');
    await frozen.expect(invalid('k'));
    await frozen.exchange('LEASE.PUSHES 1 100', granted(1, 0));
    world.pass(1_000);
    await frozen.exchange('LEASE.PUSHES 1 100', granted(1, 100));
  });
});

test('a client with heartbeats gets its read lease back as soon as it has caught up, and its pushes never say nolease', async () => {
  await withWorld(async (world) => {
    const [old, writer] = [await world.holder(), await world.connect()];
    for (const key of ['k', 'later']) await old.exchange(`GET ${key}`, '_\r\n');
    await waits(world, writer, 'SET k v');
    world.pass(10_000);
    await writer.expect(OK);
    await writer.exchange('SET later v', OK);
    await old.expect(invalid('k'), invalid('later'));
    await old.exchange('LEASE.PUSHES 2', ':2\r\n');
  });
});

test('LEASE.PUSHES takes near hits after the length', async () => {
  await withWorld(async (world) => {
    await (await reader(world)).exchange('LEASE.PUSHES 0 500 k 3 other -4', granted(0, 500));
    assert.equal(world.inside.stats.nearCacheHits, 7);
  });
});

test('LEASE.PUSHES grants nothing if its arguments are wrong, inside MULTI, or without tracking', async () => {
  await withWorld(async (world) => {
    const [a, untracked] = [await reader(world), await world.connect()];
    for (const ms of [-1, 501])
      await a.exchange(`LEASE.PUSHES 0 ${ms}`, `-ERR ${ms} ms is out of range: it must be from 0 to 500\r\n`);
    for (const rest of ['0 1.5', 'x 100', '0 100 k x']) await a.exchange(`LEASE.PUSHES ${rest}`, NO_INTEGER);
    await a.exchange('LEASE.PUSHES NOLEASE 100', SYNTAX_ERROR);
    await a.exchange(
      'LEASE.PUSHES 1 100',
      '-ERR this connection was sent 0 invalidations, and cannot have read 1\r\n',
    );
    await a.exchange('MULTI', OK);
    await a.exchange('LEASE.PUSHES 0 100', '-ERR Command not allowed inside a transaction\r\n');
    await resp3(untracked);
    await untracked.exchange(
      'LEASE.PUSHES 0 100',
      '-ERR LEASE.PUSHES with a number needs RESP3 and CLIENT TRACKING ON, without BCAST and REDIRECT\r\n',
    );
    assert.equal(world.inside.readLeases.hasHolders, false);
  });
});

test('LEASE.GET with KEEP tracks a hit, but neither a miss nor the next read', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    await writer.exchange('MSET kept v next v', OK);
    await tokenFor(a, 'LEASE.GET missing KEEP');
    await a.exchange('LEASE.GET kept NOLEASE KEEP', HIT);
    await a.exchange('LEASE.GET next', HIT);
    await writer.exchange('MSET missing 2 next 2 kept 2', OK);
    await a.expect(unleased('kept'));
    await a.exchange('LEASE.PUSHES 1 0', granted(1, 0));
  });
});

test('LEASE.FILL with KEEP tracks the key only if the fill is accepted', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    const [late, valid] = [await tokenFor(a, 'LEASE.GET refused'), await tokenFor(a, 'LEASE.GET k')];
    await writer.exchange('DEL refused', ':0\r\n');
    await a.exchange(`LEASE.FILL refused ${late} v KEEP`, ':0\r\n');
    await a.exchange(`LEASE.FILL k ${valid} v KEEP PX 1000`, ':1\r\n');
    await a.exchange('LEASE.PUSHES 0 100', granted(0, 100));
    await writer.exchange('SET refused 2', OK);
    await waits(world, writer, 'DEL k');
    await a.expect(invalid('k'));
  });
});

test('KEEP also tracks the tags of a value, and lists them after LEASE.TAGS ON', async () => {
  await withWorld(async (world) => {
    const [filler, getter, writer] = [await reader(world), await reader(world), await world.connect()];
    await filler.exchange('LEASE.FILL k * v TAGS 1 tag KEEP', ':1\r\n');
    await getter.exchange('LEASE.TAGS ON', OK);
    await getter.exchange('LEASE.GET k KEEP', `*6${HIT.slice(2)}_\r\n*1\r\n$3\r\ntag\r\n`);
    for (const one of [filler, getter]) await one.exchange('LEASE.PUSHES 0 100', granted(0, 100));
    await waits(world, writer, 'LEASE.DELTAG tag');
    for (const one of [filler, getter]) {
      await one.expect(invalid('tag'));
      await one.exchange('LEASE.PUSHES 1 0', granted(1, 0));
    }
    await writer.expect(':1\r\n');
  });
});

test('in a transaction, KEEP applies only to its own command', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    await writer.exchange('MSET kept v next v', OK);
    const lines = ['MULTI', 'LEASE.GET kept KEEP', 'GET next', 'LEASE.GET missing KEEP', 'EXEC'];
    for (const line of lines) await a.ask(...line.split(' '));
    await writer.exchange('MSET missing 2 next 2 kept 2', OK);
    await a.expect(unleased('kept'));
    await a.exchange('LEASE.PUSHES 1 0', granted(1, 0));
  });
});

test('NOLOOP hides the kept fills of a client, but not its deletes, even before its first LEASE.PUSHES', async () => {
  await withWorld(async (world) => {
    const a = await reader(world);
    await keeps(a, 'k');
    await keeps(a, 'k');
    await a.exchange('DEL k', ':1\r\n', unleased('k'));
    await keeps(a, 'k');
    await a.exchange('LEASE.FILL k * other', ':1\r\n', unleased('k'));
  });
});

test('KEEP cannot be combined with WAIT or WRITE', async () => {
  await withWorld(async (world) => {
    const a = await reader(world);
    await keeps(a, 'k');
    for (const options of ['KEEP WAIT 10', 'WAIT 10 KEEP', 'KEEP WRITE', 'WRITE KEEP'])
      await a.exchange(`LEASE.GET k ${options}`, SYNTAX_ERROR);
    await a.exchange('LEASE.GET k', HIT);
  });
});

test('KEEP has no effect on a connection without tracking', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await world.connect(), await world.connect()];
    await resp3(a);
    await keeps(a, 'k');
    await a.exchange('LEASE.GET k KEEP', HIT);
    await writer.exchange('DEL k', ':1\r\n');
    await a.exchange('LEASE.PUSHES', ':0\r\n');
  });
});
