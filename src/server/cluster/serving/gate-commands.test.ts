/** Load leases, WAIT and ROLE on a node of a cluster. */
import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { eventually } from '../../test-client.testkit.js';
import {
  error,
  inSync,
  lifeOf,
  moved,
  OK,
  p,
  r,
  tracker,
  twoShards,
  withMember,
} from '../cluster-member.testkit.js';
import { clusterErrors } from './cluster-errors.js';

describe('load leases', () => {
  test('LEASE.PUSHES answers nil without the write lease, and on a replica', async () => {
    await withMember({}, async (node) => {
      const client = await tracker(await node.connect());
      await client.exchange('LEASE.PUSHES', ':0\r\n');
      await client.exchange('LEASE.PUSHES 0 0', '*2\r\n:0\r\n:0\r\n');
      node.member.loseLease();
      for (const form of ['', ' 0', ' 0 0', ' 0 100']) await client.exchange(`LEASE.PUSHES${form}`, '_\r\n');
      assert.equal(node.inside.readLeases.hasHolders, false);
    });
    await withMember({ self: r }, async (node) => {
      const client = await tracker(await node.connect());
      for (const form of ['', ' 0 100']) await client.exchange(`LEASE.PUSHES${form}`, '_\r\n');
    });
  });

  test('tokens contain the epoch, and are void in the next one', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      const [, token] = (await client.ask('LEASE.GET', 'bar')) as string[];
      assert.match(token, /^[0-9a-f]{12}\.1\.1\./);
      node.member.become('primary', 2, twoShards({ epoch: 2 }, 2));
      await client.exchange(`LEASE.FILL bar ${token} old`, ':0\r\n');
      const [status, another] = (await client.ask('LEASE.GET', 'bar')) as string[];
      assert.equal(status, 'load');
      assert.match(another, /^[0-9a-f]{12}\.1\.2\./);
      await client.exchange(`LEASE.FILL bar ${another} new`, ':1\r\n');
    });
  });

  test('a replica with a read lease answers hits of COPY as its primary does', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('SET bar v', OK);
      const replicas = [{ node: p.node, incarnation: p.incarnation, isInSync: true }];
      node.member.become('replica', 2, twoShards({ epoch: 2, primary: r, replicas }, 2));
      node.member.isStaleForMs = 7.5;
      await client.exchange('READONLY', OK);
      assert.deepEqual(await client.ask('LEASE.GET', 'bar', 'COPY'), ['hit', 'v', -1, 0, 8]);
      node.member.mayReadExactly = true;
      assert.deepEqual(await client.ask('LEASE.GET', 'bar', 'COPY'), ['hit', 'v', -1, 0]);
      assert.deepEqual(await client.ask('LEASE.GET', 'none-in-slot-of{bar}', 'COPY'), ['miss', 8]);
      // Plain writes of other keys do not wait for replicas.
      assert.deepEqual(await client.ask('LEASE.GET', 'bar'), ['hit', 'v', -1, 0, 8]);
    });
  });

  test('a replica serves reads, but grants no load leases', async () => {
    await withMember({ self: r }, async (node) => {
      const client = await node.connect();
      await client.exchange('LEASE.GET bar', moved(5061, p.port));
      await client.exchange('READONLY', OK);
      node.member.isStaleForMs = 7.5;
      assert.deepEqual(await client.ask('LEASE.GET', 'bar'), ['miss', 8]);
      assert.deepEqual(await client.ask('LEASE.GET', 'bar', 'WAIT', '1000'), ['miss', 8]);
      await client.exchange('LEASE.FILL bar * v', moved(5061, p.port));
      await client.exchange('LEASE.RENEW bar x', moved(5061, p.port));
      node.member.isStaleForMs = 30_001;
      await client.exchange('LEASE.GET bar', error(clusterErrors.stale.text));
    });
  });

  test('a primary without its write lease lets clients load and reports the staleness, but stores nothing', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('SET {bar}hit v', OK);
      assert.deepEqual(await client.ask('LEASE.GET', '{bar}hit'), ['hit', 'v', -1, 0]);
      node.member.loseLease();
      node.member.isStaleForMs = 250;
      assert.deepEqual(await client.ask('LEASE.GET', '{bar}hit'), ['hit', 'v', -1, 0, 250]);
      const load = (await client.ask('LEASE.GET', 'bar')) as [string, string, number, number];
      assert.deepEqual([load[0], load.length, load[3]], ['load', 4, 250]);
      const another = await node.connect();
      const wait = (await another.ask('LEASE.GET', 'bar')) as [string, number, number];
      assert.deepEqual([wait[0], wait.length, wait[2]], ['wait', 3, 250]);
      await client.exchange(`LEASE.RENEW bar ${load[1]}`, ':1\r\n');
      await client.exchange(`LEASE.FILL bar ${load[1]} v`, error(clusterErrors.fillRefused.text));
      // That ends the load, and the next client may load.
      const again = (await another.ask('LEASE.GET', 'bar')) as [string, string, number, number];
      assert.equal(again[0], 'load');
      // The error is shared, but the node cannot confirm that it is still current.
      await another.exchange(`LEASE.FAIL bar ${again[1]} broken`, ':0\r\n');
      assert.deepEqual(await client.ask('LEASE.GET', 'bar'), ['failed', 'broken', 250]);
    });
  });
});

describe('WAIT and ROLE', () => {
  test('WAIT counts the replicas that have the write', async () => {
    await withMember({}, async (node) => {
      const { member } = node;
      const follower = (offset: number) => [{ node: r.node, offset, lagMs: 0, isInSync: true }];
      member.followers = follower(0);
      const client = await node.connect();
      await client.exchange('SET bar 1', OK);
      await client.exchange('WAIT 0 0', ':0\r\n');
      await client.exchange('WAIT 1 1', ':0\r\n');
      client.send('WAIT', '1', '100000');
      await eventually(() => node.inside.waits.count === 1, 'the client waits for two replicas');
      member.followers = follower(member.offset);
      member.listener.confirmed();
      await client.expect(':1\r\n');
      await client.exchange('WAIT 1 0', ':1\r\n');
      client.send('WAIT', '2', '0');
      await eventually(() => node.inside.waits.count === 1, 'the client waits for two replicas');
      member.become('replica', 2, twoShards({ epoch: 2, primary: lifeOf(r), replicas: [inSync(p)] }, 2));
      await client.expect(error(clusterErrors.roleChanged.text));
      client.send('WAIT', '1', '1');
      await client.expect('-ERR WAIT cannot be used with replica instances.');
      client.close();
    });
  });

  test('WAIT also waits for replicas after CLIENT REPLY OFF', async () => {
    await withMember({}, async (node) => {
      const { member } = node;
      const follower = (offset: number) => [{ node: r.node, offset, lagMs: 0, isInSync: true }];
      member.followers = follower(0);
      const client = await node.connect();
      client.send('CLIENT', 'REPLY', 'OFF');
      client.send('SET', 'bar', '1');
      client.send('WAIT', '1', '0');
      await eventually(() => node.inside.waits.count === 1, 'the client waits for a replica');
      member.listener.confirmed();
      assert.equal(node.inside.waits.count, 1, 'no replica has the write yet');
      member.followers = follower(member.offset);
      member.listener.confirmed();
      assert.equal(node.inside.waits.count, 0);
      await client.exchange('CLIENT REPLY ON', OK);
    });
  });

  test('ROLE, HELLO and INFO show the role and the offsets', async () => {
    await withMember({}, async (node) => {
      node.member.followers = [{ node: r.node, offset: 1, lagMs: 1200, isInSync: true }];
      const client = await node.connect();
      await client.exchange('SET bar 1', OK);
      assert.deepEqual(await client.ask('ROLE'), ['master', 1, [['127.0.0.1', '7003', '1']]]);
      const info = String(await client.ask('INFO'));
      assert.match(info, /redis_mode:cluster/);
      assert.match(info, /cluster_enabled:1/);
      assert.match(
        info,
        /role:master\r\nconnected_slaves:1\r\nslave0:ip=127.0.0.1,port=7003,state=online,offset=1,lag=1\r\n/,
      );
    });
    await withMember({ self: r }, async (node) => {
      const client = await node.connect();
      assert.deepEqual(await client.ask('ROLE'), ['slave', '127.0.0.1', 7001, 'connected', 0]);
      node.member.isStaleForMs = 2_500;
      const info = String(await client.ask('INFO', 'replication'));
      assert.match(
        info,
        /role:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:7001\r\nmaster_link_status:down\r\nmaster_last_io_seconds_ago:2\r\n/,
      );
      const hello = (await client.ask('HELLO', '2')) as (string | number)[];
      assert.equal(hello[hello.indexOf('mode') + 1], 'cluster');
      assert.equal(hello[hello.indexOf('role') + 1], 'replica');
    });
  });

  for (const holdsData of [false, true]) {
    test(`a ${holdsData ? 'spare' : 'witness'} reports neither master nor replica`, async () => {
      const self = { ...p, node: 'n-0000000000aa', holdsData };
      await withMember({ self, role: 'none' }, async (node) => {
        const client = await node.connect();
        assert.deepEqual(await client.ask('ROLE'), ['sentinel', []]);
        assert.match(
          String(await client.ask('INFO', 'replication')),
          /^# Replication\r\nrole:sentinel\r\nconnected_slaves:0\r\n/,
        );
        const hello = (await client.ask('HELLO', '2')) as (string | number)[];
        assert.equal(hello[hello.indexOf('role') + 1], 'sentinel');
      });
    });
  }
});
