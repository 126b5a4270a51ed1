/** Whoever has to be told of SET and DEL is told of those in a batch, too. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withMember } from '../cluster/cluster-member.testkit.js';
import { ShardStore } from '../cluster/replication/shard-store.js';
import { resp3, type TestClient, type TestNode, withNode } from '../test-client.testkit.js';
import { DirectClient, encodeAll } from './direct-client.testkit.js';

const stoppedClock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 1000 };
const set = ['SET', 'bar', 'v'];
const setWithLifetime = ['SET', 'bar', 'v', 'PX', '1000'];
const del = ['DEL', 'bar'];

/** `change` executes commands as one batch. */
function listens(
  title: string,
  body: (listener: TestClient, change: (...commands: string[][]) => string) => Promise<void>,
): void {
  const run = async ({ connect, inside }: TestNode) => {
    const client = new DirectClient(inside);
    await body(await connect(), (...commands) => client.send(encodeAll(...commands)));
  };
  test(title, () => withNode({ clock: stoppedClock }, run));
  test(`${title}, on a primary`, () =>
    withMember({ clock: stoppedClock }, async (node) => {
      new ShardStore(node.inside, 0).setRole(() => {});
      await run(node);
    }));
}

listens('SET and DEL void loads under way, also of missing keys', async (listener, change) => {
  for (const commands of [[set, del], [setWithLifetime, del], [del]]) {
    const [, token] = (await listener.ask('LEASE.GET', 'bar')) as string[];
    change(...commands);
    assert.equal(await listener.ask('LEASE.FILL', 'bar', token, 'old'), 0, JSON.stringify(commands));
  }
});

listens('clients that track keys are told of SET and DEL', async (listener, change) => {
  await resp3(listener);
  await listener.exchange('CLIENT TRACKING ON', '+OK\r\n');
  for (const command of [set, setWithLifetime, del]) {
    await listener.ask('GET', 'bar');
    change(command);
    await listener.expect('>2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nbar\r\n');
  }
});

listens('subscribers of keyspace events are told of GET, SET and DEL', async (listener, change) => {
  await listener.exchange('CONFIG SET notify-keyspace-events KAm', '+OK\r\n');
  await listener.ask('SUBSCRIBE', '__keyspace@0__:bar');
  change(setWithLifetime, del, ['GET', 'bar']);
  for (const event of ['set', 'expire', 'del', 'keymiss'])
    assert.equal(((await listener.reply()) as string[])[2], event);
});

listens('MONITOR shows GET, SET and DEL', async (listener, change) => {
  await listener.exchange('MONITOR', '+OK\r\n');
  change(set, ['GET', 'bar'], del);
  for (const shown of ['"SET" "bar" "v"', '"GET" "bar"', '"DEL" "bar"'])
    assert.equal(String(await listener.reply()).replace(/^.*\] /, ''), shown);
});

listens('replies to SET and DEL wait for near caches that have the key', async (listener, change) => {
  await resp3(listener);
  await listener.exchange('CLIENT TRACKING ON', '+OK\r\n');
  for (const [confirmed, command] of [set, setWithLifetime, del].entries()) {
    await listener.exchange(`LEASE.PUSHES ${confirmed}`, `:${confirmed}\r\n`);
    await listener.ask('GET', 'bar');
    assert.equal(change(command), '', command.join(' '));
    await listener.expect('>2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nbar\r\n');
  }
});
