import assert from 'node:assert/strict';
import { test } from 'vitest';
import { resp3, type TestClient } from '../test-client.testkit.js';
import { invalid, OK, unleased, type World, waits, withWorld } from './read-leases.testkit.js';

const PONG = '+PONG\r\n';
const value = (text: string, tags = '*0\r\n'): string =>
  `>6\r\n$5\r\nvalue\r\n$1\r\nk\r\n$${text.length}\r\n${text}\r\n:-1\r\n:0\r\n${tags}`;

async function reader(world: World): Promise<TestClient> {
  const client = await world.connect();
  await resp3(client);
  await client.exchange('CLIENT TRACKING ON OPTIN NOLOOP', OK);
  await client.exchange('LEASE.PUSHES 0 0', '*2\r\n:0\r\n:0\r\n');
  return client;
}

test('the next fill is pushed once to each client that has asked, and a delete then waits for its read lease', async () => {
  await withWorld(async (world) => {
    const [a, b, writer] = [await reader(world), await reader(world), await world.connect()];
    for (const client of [a, a, b]) await client.exchange('LEASE.GET k NEXT', OK);
    await writer.exchange('LEASE.FILL k * new', ':1\r\n');
    for (const client of [a, b]) await client.expect(value('new'));
    await a.exchange('LEASE.PUSHES 0 100', '*2\r\n:0\r\n:100\r\n');
    await waits(world, writer, 'LEASE.FILL k * newer');
    await a.expect(invalid('k'));
    await b.expect(unleased('k'));
    await a.exchange('LEASE.PUSHES 1 0', '*2\r\n:1\r\n:0\r\n');
    await writer.expect(':1\r\n');
    for (const client of [a, b]) await client.exchange('PING', PONG);
  });
});

test('a value that is already there is pushed at once, and its tags are tracked', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    await writer.exchange('LEASE.FILL k * v TAGS 1 t', ':1\r\n');
    await a.exchange('LEASE.GET k NEXT', OK + value('v', '*1\r\n$1\r\nt\r\n'));
    await writer.ask('LEASE.DELTAG', 't');
    await a.expect(unleased('t'));
  });
});

test('a value that is deleted in the same event as its fill is not pushed', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    await a.exchange('LEASE.GET k NEXT', OK);
    for (const line of ['MULTI', 'LEASE.FILL k * old', 'DEL k', 'EXEC']) await writer.ask(...line.split(' '));
    await a.exchange('PING', PONG);
    await writer.exchange('LEASE.FILL k * new', ':1\r\n');
    await a.expect(value('new'));
  });
});

const unanswered: Record<string, (world: World, client: TestClient) => Promise<unknown>> = {
  'after a second': async (world) => {
    world.pass(1_000);
    await (await reader(world)).exchange('LEASE.GET other NEXT', OK);
  },
  'that has turned tracking off': (_world, client) => client.exchange('CLIENT TRACKING OFF', OK),
  'that has filled and kept the key itself': async (_world, client) => {
    await client.exchange('LEASE.FILL k * own KEEP', ':1\r\n');
    await client.exchange('DEL k', `:1\r\n${unleased('k')}`);
  },
};
for (const [when, prepare] of Object.entries(unanswered)) {
  test(`nothing is pushed to a client ${when}`, async () => {
    await withWorld(async (world) => {
      const [a, writer] = [await reader(world), await world.connect()];
      await a.exchange('LEASE.GET k NEXT', OK);
      await prepare(world, a);
      await writer.exchange('LEASE.FILL k * v', ':1\r\n');
      await a.exchange('PING', PONG);
    });
  });
}

test('a stale value, a large one and a collection are not pushed', async () => {
  await withWorld(async (world) => {
    const [a, writer] = [await reader(world), await world.connect()];
    assert.equal(await writer.ask('LEASE.FILL', 'large', '*', 'x'.repeat(65_537)), 1);
    for (const line of ['LEASE.FILL stale * v', 'LEASE.EXPIRE stale', 'SADD set member'])
      await writer.ask(...line.split(' '));
    for (const key of ['stale', 'large', 'set']) await a.exchange(`LEASE.GET ${key} NEXT`, OK);
    await a.exchange('PING', PONG);
    await a.exchange('LEASE.GET k NEXT NOLEASE', '-ERR syntax error\r\n');
  });
});
