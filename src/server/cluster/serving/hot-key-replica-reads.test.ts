import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withAclFile } from '../../acl/acl.testkit.js';
import { eventually, resp3, type TestClient } from '../../test-client.testkit.js';
import {
  inSync,
  lifeOf,
  type MemberNode,
  OK,
  p,
  r,
  twoShards,
  withMember,
} from '../cluster-member.testkit.js';
import { CopyReads } from './hot-key-replica-reads.js';

const BAR = '>2\r\n$6\r\ncopies\r\n*1\r\n$3\r\nbar\r\n';
const NONE = '>2\r\n$6\r\ncopies\r\n*0\r\n';

/** A primary with a replica, where the test decides which keys are hot, and when. */
function copyReadsOf({ inside, member }: MemberNode) {
  member.followers = [{ node: r.node, offset: 0, lagMs: 0, isInSync: true }];
  const hotKeys = {
    copies: 1,
    keys: [] as string[],
    reads: 900,
    writes: 0,
    list: () => hotKeys.keys.map((key) => ({ db: 0, key, reads: hotKeys.reads, writes: hotKeys.writes })),
  };
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, wallMs: () => clock.nowMs };
  const { limits, outbox } = inside;
  const { subscribers } = inside.gate as NonNullable<typeof inside.gate>;
  const reads = new CopyReads({ limits, outbox, clock, hotKeys }, member, subscribers);
  const update = (): void => {
    inside.beginEvent(undefined);
    reads.update();
    inside.endEvent();
  };
  return { reads, hotKeys, clock, update };
}

/** A client that is told of topologies, and so of hot keys. */
async function subscribed({ connect }: MemberNode): Promise<TestClient> {
  const client = await connect();
  await resp3(client);
  await client.exchange('CLUSTER TOPOLOGY PUSH', ':1\r\n');
  return client;
}

test('clients may read a hot key from replicas when these have all earlier writes', async () => {
  await withMember({}, async (node) => {
    const client = await subscribed(node);
    const { hotKeys, clock, update } = copyReadsOf(node);
    node.member.confirm(0);
    await client.exchange('SET bar v', OK);
    hotKeys.keys = ['bar'];
    update();
    assert.equal(hotKeys.copies, 2);
    update();
    await client.exchange('PING', '+PONG\r\n');
    node.member.confirm();
    update();
    await client.expect(BAR);
    const later = await subscribed(node);
    update();
    await later.expect(BAR);
    hotKeys.keys = [];
    update();
    for (const one of [client, later]) await one.expect(NONE);
    clock.nowMs = 6_000;
    update();
    await client.exchange('PING', '+PONG\r\n');
  });
});

test('after a failover writes wait for replicas, of which clients may still read the hot keys of the former primary', async () => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
  await withMember({ clock, self: r }, async ({ connect, member, inside }) => {
    const epoch = 2;
    member.become('primary', epoch, twoShards({ epoch, primary: lifeOf(r), replicas: [inSync(p)] }, 2));
    member.confirm(0);
    // By now, the write no longer has to wait for near caches.
    nowMs = 200;
    const client = await connect();
    client.send('SET', 'bar', 'v');
    await eventually(() => inside.acks.held.isWaiting, 'the reply is held');
    member.confirm();
    await client.expect(OK);
    nowMs = 6_000;
    inside.gate?.copyReads.update();
    member.confirm(0);
    await client.exchange('SET bar v', OK);
  });
});

test('keys that are written more often than read are read from the primary alone', async () => {
  await withMember({}, async (node) => {
    const client = await subscribed(node);
    const { hotKeys, update } = copyReadsOf(node);
    hotKeys.keys = ['bar'];
    hotKeys.writes = 1_000;
    update();
    await client.exchange('PING', '+PONG\r\n');
    hotKeys.writes = 800;
    update();
    await client.expect(BAR);
    // The replica answers half of the reads.
    hotKeys.reads = 450;
    hotKeys.writes = 1_000;
    update();
    await client.exchange('PING', '+PONG\r\n');
    hotKeys.writes = 2_000;
    update();
    await client.expect(NONE);
  });
});

test('writes do not wait for replicas that no client reads', async () => {
  await withMember({}, async (node) => {
    const { hotKeys, update } = copyReadsOf(node);
    hotKeys.keys = ['bar'];
    update();
    assert.equal(hotKeys.copies, 1);
    const client = await subscribed(node);
    update();
    await client.expect(BAR);
    assert.equal(hotKeys.copies, 2);
  });
});

test('without a replica in sync, and on a replica, no key is read from copies', async () => {
  await withMember({}, async (node) => {
    const client = await subscribed(node);
    const { hotKeys, update } = copyReadsOf(node);
    hotKeys.keys = ['bar'];
    update();
    await client.expect(BAR);
    node.member.followers = [{ node: r.node, offset: 0, lagMs: 0, isInSync: false }];
    update();
    await client.expect(NONE);
    assert.equal(hotKeys.copies, 1);
  });
});

test('a client is notified only of the hot keys that its user may see', async () => {
  await withAclFile('user default on nopass ~b* +@all', (aclFile) =>
    withMember({ aclFile }, async (node) => {
      const client = await subscribed(node);
      const { hotKeys, update } = copyReadsOf(node);
      hotKeys.keys = ['secret', 'bar'];
      update();
      update();
      await client.expect(BAR);
    }),
  );
});
