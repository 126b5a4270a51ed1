import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../../../base/index.js';
import { READ_LEASE_GRACE_MS } from '../../../cluster/index.js';
import { newIncarnation, type Topology } from '../../../topology/index.js';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';
import { eventually } from '../../test-client.testkit.js';
import { error, FakeMember, moved, OK, p, q, twoShards } from '../cluster-member.testkit.js';
import { nodeOf, put } from '../replication/stores.testkit.js';
import { clusterErrors } from './cluster-errors.js';

const FOO_SLOT = 12_182;
const BAR_SLOT = 5_061;

/** A topology in which shard 1 owns the slots up to `last`. */
function ownsUpTo(last: number, epoch: number): Topology {
  const slots = [
    { first: 0, last, shard: 1 },
    { first: last + 1, last: 16_383, shard: 2 },
  ];
  return { ...twoShards({ epoch }, 2), slots };
}

/** The primary of shard 1, with a clock that the test advances. It has the keys `bar` and, hidden, `foo`. */
function primary() {
  const time = { ms: 0 };
  const node = nodeOf(2 ** 22, { clock: { wallMs: () => 1_800_000_000_000, monotonicMs: () => time.ms } });
  const member = new FakeMember(node, p, twoShards());
  node.enterCluster(member);
  for (const key of ['foo', 'bar']) put(node.store, key, 'v');
  const connect = () => {
    const client = new DirectClient(node);
    const replies = async (): Promise<string> => {
      let text = '';
      await eventually(() => {
        text += client.takeWrites().join('');
        return text !== '';
      });
      return text;
    };
    return { send: (line: string) => client.send(encodeAll(line.split(' '))), replies };
  };
  const subscriber = connect();
  subscriber.send('HELLO 3');
  subscriber.send('CLUSTER TOPOLOGY PUSH');
  return { node, member, time, client: connect(), subscriber };
}

test('commands that list keys show neither tags nor the keys of other slots', () => {
  const { node, client } = primary();
  node.store.keepTag(0, Block.of('{bar}tag'), 0);
  assert.equal(client.send('SCAN 0 COUNT 1000'), '*2\r\n$1\r\n0\r\n*1\r\n$3\r\nbar\r\n');
  assert.equal(client.send('KEYS *'), '*1\r\n$3\r\nbar\r\n');
  for (let i = 0; i < 30; i++) assert.equal(client.send('RANDOMKEY'), '$3\r\nbar\r\n');
  assert.equal(client.send(`CLUSTER COUNTKEYSINSLOT ${BAR_SLOT}`), ':1\r\n');
  assert.equal(client.send(`CLUSTER GETKEYSINSLOT ${FOO_SLOT} 5`), '*0\r\n');
});

test('the eviction or expiry of a hidden key causes no keyspace notification', async () => {
  const { node, client } = primary();
  assert.equal(client.send('CONFIG SET notify-keyspace-events Ee'), OK);
  client.send('SUBSCRIBE __keyevent@0__:evicted');
  node.beginEvent(undefined);
  node.store.evictOne();
  node.store.evictOne();
  node.endEvent();
  assert.deepEqual((await client.replies()).match(/foo|bar/g), ['bar']);
});

test('a request for an arriving slot waits, and is served once the move is known', async () => {
  const { member, client, subscriber } = primary();
  member.arriving = [{ first: FOO_SLOT, last: FOO_SLOT }];
  assert.equal(client.send('GET a'), moved(15_495, q.port));
  assert.equal(client.send('GET foo'), '');
  assert.equal(subscriber.send('SCAN 0'), error(clusterErrors.scanDuringMove.text));
  member.arriving = undefined;
  member.become('primary', 1, ownsUpTo(FOO_SLOT, 1));
  assert.equal(await client.replies(), '$1\r\nv\r\n');
});

test('a request for an arriving slot is redirected if the move has failed', async () => {
  const { member, client } = primary();
  member.arriving = [{ first: FOO_SLOT, last: FOO_SLOT }];
  assert.equal(client.send('GET foo'), '');
  member.arriving = undefined;
  assert.equal(await client.replies(), moved(FOO_SLOT, q.port));
});

test('a primary that has gained slots acknowledges no write until the read leases of the source have expired', async () => {
  const { member, time, client } = primary();
  member.become('primary', 1, ownsUpTo(FOO_SLOT, 1));
  assert.equal(client.send('SET foo w'), '');
  time.ms += READ_LEASE_GRACE_MS / 2;
  assert.equal(await client.replies(), OK);
  assert.equal(client.send('DEL foo'), '');
  time.ms += READ_LEASE_GRACE_MS;
  assert.equal(await client.replies(), ':1\r\n');
});

test('after giving slots away, a primary answers no scan until its clients know of the move', async () => {
  const { member, time, client, subscriber } = primary();
  member.become('primary', 2, ownsUpTo(BAR_SLOT - 1, 2));
  assert.equal(subscriber.send('SCAN 0'), error(clusterErrors.scanDuringMove.text));
  assert.equal(client.send('SCAN 0 COUNT 1000'), '');
  time.ms += READ_LEASE_GRACE_MS;
  assert.equal(await client.replies(), '*2\r\n$1\r\n0\r\n*0\r\n');
});

test('a primary answers no scan while it is giving slots away', () => {
  const { member, subscriber } = primary();
  member.isGivingSlots = true;
  assert.equal(subscriber.send('SCAN 0'), error(clusterErrors.scanDuringMove.text));
});

test('a change of a tag counts as checked only if its client subscribes to the topology and raises barriers', () => {
  const { member, client, subscriber } = primary();
  subscriber.send('LEASE.DELTAG a');
  for (const each of [client, subscriber]) {
    each.send('LEASE.BARRIER prefix id 1500');
    each.send('LEASE.EXPIRETAG b');
  }
  assert.deepEqual(member.tagChanges, [
    { tag: 'a', kind: 'delete', isChecked: false },
    { tag: 'b', kind: 'expire', isChecked: false },
    { tag: 'b', kind: 'expire', isChecked: true },
  ]);
});

test('just after a shard has got its first slots, a client that may not know it is told to change its tag again', () => {
  const { member, time, client, subscriber } = primary();
  const topology = twoShards({ epoch: 1 }, 2);
  member.become('primary', 1, {
    ...topology,
    nodes: topology.nodes.map((node) => ({ ...node, incarnation: newIncarnation(1, 0) })),
    shards: topology.shards.map((shard) => ({ ...shard, vnodes: [2 * shard.id] })),
    slots: [{ first: 0, last: 16_383, shard: 1 }],
  });
  member.become('primary', 2, ownsUpTo(BAR_SLOT, 2));
  assert.equal(client.send('LEASE.DELTAG a'), error(clusterErrors.tagAfterMove.text));
  assert.doesNotMatch(subscriber.send('LEASE.DELTAG a'), /UNCERTAIN/);
  time.ms += READ_LEASE_GRACE_MS;
  assert.doesNotMatch(client.send('LEASE.DELTAG a'), /UNCERTAIN/);
});
