/** Clients that delay deletes appear in the log, in INFO and in the metrics. Only the test moves the clock. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'vitest';
import { READ_LEASE_GRACE_MS } from '../../cluster/index.js';
import { pageOf } from '../http/pages.testkit.js';
import { eventually, resp3, type TestClient, type TestNode, withNode } from '../test-client.testkit.js';

const OK = '+OK\r\n';
const MINUTE_MS = 60_000;
const invalidation = (key: string): string => `>2\r\n$10\r\ninvalidate\r\n*1\r\n$${key.length}\r\n${key}\r\n`;

/** A client that holds read leases. */
class Holder {
  readonly client: TestClient;
  readonly address: string;
  pushes = 0;

  constructor(client: TestClient) {
    this.client = client;
    this.address = `127.0.0.1:${client.socket.localPort}`;
  }

  /** Confirms this many invalidations, and renews the read lease. */
  confirm(count = this.pushes): Promise<void> {
    return this.client.exchange(`LEASE.PUSHES ${count}`, `:${this.pushes}\r\n`);
  }

  async read(key: string): Promise<void> {
    await this.client.exchange(`SET ${key} 1`, OK);
    await this.confirm();
    await this.client.exchange(`GET ${key}`, '$1\r\n1\r\n');
  }

  async receive(key: string): Promise<void> {
    await this.client.expect(invalidation(key));
    this.pushes++;
  }
}

class World {
  nowMs = 10_000;
  node!: TestNode;

  get warnings(): string[] {
    return this.node.logged.filter((line) => line.startsWith('Deletes are delayed'));
  }

  async holder(name = ''): Promise<Holder> {
    const client = await this.node.connect();
    await resp3(client);
    await client.ask('CLIENT', 'SETNAME', name);
    await client.exchange('CLIENT TRACKING ON', OK);
    return new Holder(client);
  }

  /** Lets time pass on a node that is running. */
  run(ms: number): void {
    const { deleteDelays } = this.node.inside;
    deleteDelays.look();
    for (let passed = 0; passed < ms; passed += 10) {
      this.nowMs += 10;
      deleteDelays.look();
    }
  }

  skip(ms: number): void {
    this.nowMs += ms;
    this.node.inside.cron.tick();
  }

  /** Starts the delete of a key that the holder has read, and resolves with the client that waits for the reply. */
  async startDelete(holder: Holder, key = 'k'): Promise<TestClient> {
    const writer = await this.node.connect();
    await holder.read(key);
    writer.send('DEL', key);
    await holder.receive(key);
    return writer;
  }

  /** Makes one delete wait for the holder for this long. */
  async delay(holder: Holder, ms: number): Promise<void> {
    const writer = await this.startDelete(holder);
    this.run(ms);
    await holder.confirm();
    await writer.expect(':1\r\n');
  }

  /** Resolves with the lines of INFO that are about delays. */
  async info(client?: TestClient): Promise<string[]> {
    const text = await (client ?? (await this.node.connect())).ask('INFO', 'stats', 'delays');
    return String(text).match(/^(delete_delays|delaying_client).*/gm) ?? [];
  }

  async metrics(): Promise<string[]> {
    this.skip(100);
    return (await pageOf(this.node, '/metrics')).match(/^nuthatch.*delete_delay.*/gm) ?? [];
  }
}

function withWorld(body: (world: World) => Promise<void>): Promise<void> {
  const world = new World();
  const clock = { wallMs: () => 1_700_000_000_000 + world.nowMs, monotonicMs: () => world.nowMs };
  return withNode({ clock, httpPort: 0 }, (node) => body(Object.assign(world, { node })));
}

describe('a client that delays deletes', { concurrent: true }, () => {
  test('is named in the log once a minute, and in INFO and the metrics for 5 minutes', () =>
    withWorld(async (world) => {
      const slow = await world.holder('a"},\\b');
      await world.delay(slow, 400);
      await world.delay(slow, 200);
      assert.deepEqual(world.warnings, [
        `Deletes are delayed by the client "a\\"},\\\\b" at ${slow.address}, which has taken more than 50 ms to drop a key from its near cache. In that process, do not block the event loop, call \`close()\` before exiting, or set \`near: false\`.`,
      ]);
      world.skip(MINUTE_MS);
      await world.delay(slow, 100);
      assert.equal(world.warnings.length, 2);
      world.skip(5 * MINUTE_MS - 1000);
      assert.deepEqual(await world.info(), [
        'delete_delays:3',
        `delaying_client_0:delays=3,total_ms=700,seconds_ago=299,connected=1,addr=${slow.address},name=a"},\\b`,
      ]);
      assert.deepEqual(await world.metrics(), [
        `nuthatch_node_client_delete_delay_seconds{client="a\\"},\\\\b",address="${slow.address}"} 0.7`,
        'nuthatch_node_delete_delays_total 3',
      ]);
      world.skip(1000);
      assert.deepEqual(await world.info(), ['delete_delays:3']);
      assert.deepEqual(await world.metrics(), ['nuthatch_node_delete_delays_total 3']);
    }));

  test('is named if it freezes under a read lease of the default length', () =>
    withWorld(async (world) => {
      const [{ client }, writer] = [await world.holder('frozen'), await world.node.connect()];
      await client.exchange('SET k 1', OK);
      await client.ask('LEASE.PUSHES', '0', '100');
      await client.exchange('GET k', '$1\r\n1\r\n');
      world.run(50);
      writer.send('DEL', 'k');
      await eventually(() => world.node.inside.acks.held.isWaiting, 'the delete waits');
      world.run(100);
      await writer.expect(':1\r\n');
      assert.match(world.warnings.join(), /the client "frozen"/);
    }));

  test('is named after its connection has closed', () =>
    withWorld(async (world) => {
      const { inside } = world.node;
      const [killed, writer] = [await world.holder(), await world.node.connect()];
      await killed.read('k');
      killed.client.close();
      await eventually(() => inside.sessions.size === 1, 'the connection is closed');
      world.skip(100);
      writer.send('DEL', 'k');
      await eventually(() => inside.acks.held.isWaiting, 'the delete waits');
      world.run(READ_LEASE_GRACE_MS);
      await writer.expect(':1\r\n');
      world.skip(1000);
      assert.match(
        world.warnings.join(),
        new RegExp(`an unnamed client at ${killed.address}, which has disconnected .*connection.clientName`),
      );
      assert.equal(
        (await world.info())[1],
        `delaying_client_0:delays=1,total_ms=470,seconds_ago=1,connected=0,addr=${killed.address},name=`,
      );
    }));

  test('is found if it keeps confirming but lags behind, unlike one that keeps up', () =>
    withWorld(async (world) => {
      for (const [name, behind] of [
        ['prompt', 1],
        ['lagging', 4],
      ] as const) {
        const holder = await world.holder(name);
        const writer = await world.node.connect();
        for (let i = 0; i < 10; i++) await holder.read(`${name}${i}`);
        for (let i = 0; i < 10; i++) {
          writer.send('DEL', `${name}${i}`);
          await holder.receive(`${name}${i}`);
          world.run(20);
          await holder.confirm(Math.max(0, holder.pushes - behind));
        }
        await holder.confirm();
      }
      assert.deepEqual(
        world.node.inside.deleteDelays.clients.map(({ name, delays }) => [name, delays]),
        [['lagging', 2]],
      );
    }));

  test('is anonymous to a user who may not list clients, and is forgotten by CONFIG RESETSTAT', (t) =>
    withWorld(async (world) => {
      const directory = mkdtempSync(join(tmpdir(), 'nuthatch-delays-'));
      t.onTestFinished(() => rmSync(directory, { recursive: true }));
      const aclFile = join(directory, 'users.acl');
      writeFileSync(aclFile, 'user app on >app ~* +@all -client|list\n', { mode: 0o600 });
      assert.deepEqual(
        world.node.inside.users.configure({ password: '', secondaryPassword: '', aclFile }),
        [],
      );
      await world.delay(await world.holder('web'), 200);
      const user = await world.node.connect();
      await user.exchange('AUTH app app', OK);
      assert.equal(
        (await world.info(user))[1],
        'delaying_client_0:delays=1,total_ms=200,seconds_ago=0,connected=1',
      );
      await user.exchange('CONFIG RESETSTAT', OK);
      assert.deepEqual(await world.info(), ['delete_delays:0']);
    }));

  test('is only counted while ten others have delayed deletes within a minute', () =>
    withWorld(async (world) => {
      const { deleteDelays, stats } = world.node.inside;
      const delayBy = async (name: string, ms: number): Promise<void> => {
        const holder = await world.holder(name);
        await world.delay(holder, ms);
        await holder.client.exchange('CLIENT TRACKING OFF', OK);
      };
      for (let i = 0; i < 12; i++) await delayBy(`web-${i}`, 300 - 10 * i);
      assert.deepEqual(
        [stats.deleteDelays, deleteDelays.clients.length, world.warnings.length],
        [12, 10, 10],
      );
      world.skip(MINUTE_MS);
      await delayBy('x'.repeat(1000), 400);
      assert.deepEqual(
        deleteDelays.clients.map(({ name }) => name),
        [`${'x'.repeat(100)}...`, ...Array.from({ length: 9 }, (_, i) => `web-${i}`)],
      );
    }));
});

describe('a client is not blamed', { concurrent: true }, () => {
  test('for short waits, however many there are', () =>
    withWorld(async (world) => {
      const holder = await world.holder();
      for (let i = 0; i < 5; i++) await world.delay(holder, 40);
      assert.deepEqual(await world.info(), ['delete_delays:0']);
    }));

  test('for a pause of the node', () =>
    withWorld(async (world) => {
      await world.startDelete(await world.holder());
      world.run(10);
      world.nowMs += 400;
      world.run(10);
      assert.deepEqual(await world.info(), ['delete_delays:0']);
    }));

  test('for a confirmation that CLIENT PAUSE postpones', () =>
    withWorld(async (world) => {
      const [holder, admin] = [await world.holder(), await world.node.connect()];
      await world.startDelete(holder);
      await admin.exchange('CLIENT PAUSE 1000 WRITE', OK);
      holder.client.send('SET', 'other', '1');
      holder.client.send('LEASE.PUSHES', '1');
      await eventually(() => world.node.inside.pauses.waitingCount === 1, 'the write is postponed');
      world.run(400);
      assert.deepEqual(await world.info(), ['delete_delays:0']);
    }));

  test('for an invalidation that no reply waits for, or that is held back because of another client', () =>
    withWorld(async (world) => {
      const { inside } = world.node;
      const [slow, idle, held] = [await world.holder('slow'), await world.holder(), await world.holder()];
      const writer = await world.node.connect();
      await idle.read('own');
      await idle.client.exchange('DEL own', ':1\r\n');
      await slow.read('a');
      await held.read('b');
      held.client.send('DEL', 'a');
      await slow.receive('a');
      writer.send('DEL', 'b');
      await eventually(() => inside.acks.held.sessionCount === 2, 'both deletes wait');
      world.run(400);
      assert.deepEqual(
        inside.deleteDelays.clients.map(({ name }) => name),
        ['slow'],
      );
    }));
});
