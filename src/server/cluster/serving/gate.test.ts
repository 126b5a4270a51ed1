import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { encode, eventually, resp3, type TestClient } from '../../test-client.testkit.js';
import {
  error,
  inSync,
  lifeOf,
  moved,
  OK,
  p,
  q,
  r,
  tracker,
  twoShards,
  withMember,
} from '../cluster-member.testkit.js';
import { clusterErrors } from './cluster-errors.js';

describe('which commands are served', () => {
  test('keys of this shard are served, other keys are redirected, and no command can use several slots', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('SET bar 1', OK);
      await client.exchange('GET bar', '$1\r\n1\r\n');
      await client.exchange('GET foo', moved(12182, q.port));
      await client.exchange('SET foo 1', moved(12182, q.port));
      await client.exchange('MGET bar hello', error(clusterErrors.crossSlot.text));
      await client.exchange('MGET foo bar', error(clusterErrors.crossSlot.text));
      await client.exchange('MSET {bar}1 1 {bar}2 2', OK);
      await client.exchange('MEMORY USAGE foo', moved(12182, q.port));
      await client.exchange('SSUBSCRIBE foo', moved(12182, q.port));
      await client.exchange('WATCH foo', moved(12182, q.port));
      await client.exchange('DBSIZE', ':3\r\n');
    });
  });

  test('with one shard, the primary serves all slots, and its replica redirects with the slot of the key', async () => {
    const two = twoShards();
    const topology = { ...two, shards: two.shards.slice(0, 1), slots: [{ first: 0, last: 16383, shard: 1 }] };
    await withMember({ topology }, async ({ connect }) => {
      const client = await connect();
      await client.exchange('SET foo 1', OK);
      await client.exchange('MGET foo bar', error(clusterErrors.crossSlot.text));
    });
    await withMember({ topology, self: r }, async ({ connect }) => {
      await (await connect()).exchange('GET foo', moved(12182, p.port));
    });
  });

  test('a replica redirects, serves reads after READONLY, and refuses writes', async () => {
    await withMember({ self: r }, async (node) => {
      const client = await node.connect();
      await client.exchange('GET bar', moved(5061, p.port));
      await client.exchange('READONLY', OK);
      await client.exchange('GET bar', '$-1\r\n');
      await client.exchange('WATCH bar', OK);
      await client.exchange('SET bar 1', moved(5061, p.port));
      await client.exchange('GET foo', moved(12182, q.port));
      await client.exchange('SSUBSCRIBE bar', moved(5061, p.port));
      await client.exchange('FLUSHALL', error(clusterErrors.readOnlyReplica.text));
      await client.exchange('MULTI', OK);
      await client.exchange('GET bar', '+QUEUED\r\n');
      await client.exchange('EXEC', '*1\r\n$-1\r\n');
      await client.exchange('READWRITE', OK);
      await client.exchange('GET bar', moved(5061, p.port));
    });
  });

  test('clients are not redirected if the slot has no primary, or if its primary was an earlier process of this node', async () => {
    const lost = twoShards({ primary: undefined });
    await withMember({ self: r, topology: lost, role: 'none' }, async (node) => {
      const client = await node.connect();
      await client.exchange('GET bar', error(clusterErrors.notServed.text));
      await client.exchange('GET foo', moved(12182, q.port));
      await client.exchange('FLUSHALL', error(clusterErrors.noShard.text));
    });
    const former = twoShards({ primary: { node: p.node, incarnation: '0-z' } });
    await withMember({ topology: former, role: 'none' }, async (node) => {
      const client = await node.connect();
      await client.exchange('GET bar', error(clusterErrors.notServed.text));
    });
  });

  test('before the topology is known, only commands without keys are served', async () => {
    await withMember({ topology: undefined, role: 'none' }, async (node) => {
      const client = await node.connect();
      await client.exchange('GET bar', error(clusterErrors.noTopology.text));
      await client.exchange('FLUSHALL', error(clusterErrors.noTopology.text));
      await client.exchange('PING', '+PONG\r\n');
      await client.exchange('CLUSTER SLOTS', error(clusterErrors.noTopology.text));
      assert.match(String(await client.ask('CLUSTER', 'INFO')), /^cluster_state:fail/);
      assert.doesNotMatch(String(await client.ask('INFO', 'server')), /nuthatch_cluster_id/);
      node.member.become('primary', 1, twoShards());
      await client.exchange('SET bar 1', OK);
      assert.match(String(await client.ask('CLUSTER', 'INFO')), /^cluster_state:ok/);
      assert.match(String(await client.ask('INFO', 'server')), /^nuthatch_cluster_id:test\r$/m);
    });
  });

  test('after a restart, commands that need the topology wait for it', async () => {
    await withMember({ topology: undefined, role: 'none' }, async (node) => {
      node.inside.gate?.expectChange(100_000);
      const clients = [await node.connect(), await node.connect(), await node.connect()];
      const [reader, discoverer, other] = clients as [TestClient, TestClient, TestClient];
      for (const command of ['PING', 'GET foo', 'PING']) reader.send(...command.split(' '));
      await reader.expect('+PONG\r\n');
      discoverer.send('CLUSTER', 'SLOTS');
      other.send('FLUSHALL');
      await eventually(() => node.inside.pauses.waitingCount === 3, 'both commands wait');
      node.member.become('primary', 1, twoShards());
      await reader.expect(moved(12182, q.port), '+PONG\r\n');
      await discoverer.expect('*2\r\n*4\r\n:0\r\n');
      await other.expect(OK);
    });
  });

  test('writes wait while the backlog is full, also the last ones of a client that has ended its side; reads do not wait', async () => {
    await withMember({}, async (node) => {
      node.member.isFull = true;
      const [writer, last, exec, reader] = [1, 2, 3, 4].map(() => node.connect());
      (await writer).send('SET', 'bar', '1');
      (await last).write(encode(['SET', '{bar}2', '2']) + encode(['PING']));
      (await last).socket.end();
      await (await exec).exchange('MULTI', OK);
      await eventually(() => node.inside.pauses.waitingCount === 2, 'both writes wait');
      await (await reader).exchange('GET bar', '$-1\r\n');
      node.member.hasSilentReplicas = true;
      (await reader).send('SET', 'bar', '0');
      await eventually(
        () => node.inside.pauses.waitingCount === 3,
        'a write also waits if the replicas have been late for long',
      );
      node.member.hasSilentReplicas = false;
      node.member.isFull = false;
      node.member.listener.hasRoom();
      await (await reader).expect(OK);
      await (await writer).expect(OK);
      assert.equal(await (await last).closed(), `${OK}+PONG\r\n`);
      await (await exec).exchange('SET bar 3', '+QUEUED\r\n');
      node.member.isFull = true;
      (await exec).send('EXEC');
      await eventually(() => node.inside.pauses.waitingCount === 1, 'EXEC waits');
      node.member.isFull = false;
      node.member.listener.hasRoom();
      await (await exec).expect(`*1\r\n${OK}`);
    });
  });

  test('on a connection of the library, only large writes wait while the backlog is full', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await resp3(client);
      await client.exchange('LEASE.ACKS PUSH', OK);
      node.member.isFull = true;
      await client.exchange('SET bar 1', OK);
      await client.exchange('GET bar', '$1\r\n1\r\n');
      client.send('SET', 'bar', 'x'.repeat(2 ** 20));
      await eventually(() => node.inside.pauses.waitingCount === 1, 'the large write waits');
      node.member.isFull = false;
      node.member.listener.hasRoom();
      await client.expect(OK);
    });
  });

  test('on shutdown, clients that wait for the topology get an error', async () => {
    await withMember({ topology: undefined, role: 'none' }, async (node) => {
      node.inside.gate?.expectChange(200);
      const client = await node.connect();
      client.send('GET', 'bar');
      await eventually(() => node.inside.pauses.waitingCount === 1, 'the client waits');
      const drained = node.running.drain();
      await client.expect(error(clusterErrors.noTopology.text));
      await drained;
    });
  });

  test('commands wait for the topology only for a limited time', async () => {
    await withMember({ topology: undefined, role: 'none' }, async (node) => {
      node.inside.gate?.expectChange(1);
      const client = await node.connect();
      await client.exchange('GET bar', error(clusterErrors.noTopology.text));
      await client.exchange('CLUSTER SLOTS', error(clusterErrors.noTopology.text));
    });
  });

  test('databases other than 0 are refused', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('SELECT 0', OK);
      await client.exchange('SELECT 1', error('ERR SELECT is not allowed in cluster mode'));
      await client.exchange('SWAPDB 0 1', error('ERR SWAPDB is not allowed in cluster mode'));
      await client.exchange('MOVE bar 1', error('ERR MOVE is not allowed in cluster mode'));
      await client.exchange(
        'COPY bar {bar}1 DB 1',
        error('ERR Copying to another database is not allowed in cluster mode'),
      );
      await client.exchange('REPLICAOF NO ONE', error('ERR REPLICAOF not allowed in cluster mode.'));
    });
  });
});

describe('transactions', () => {
  test('an error while commands are queued discards the transaction', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('MULTI', OK);
      await client.exchange('SET foo 1', moved(12182, q.port));
      await client.exchange('SET bar 1', '+QUEUED\r\n');
      await client.exchange('EXEC', '-EXECABORT Transaction discarded because of previous errors.\r\n');
      await client.exchange('EXISTS bar', ':0\r\n');
    });
  });

  test('EXEC checks all keys again', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('MULTI', OK);
      await client.exchange('SET bar 1', '+QUEUED\r\n');
      await client.exchange('SET hello 1', '+QUEUED\r\n');
      await client.exchange('EXEC', error(clusterErrors.crossSlot.text));
      await client.exchange('MULTI', OK);
      await client.exchange('SET bar 1', '+QUEUED\r\n');
      node.member.become('replica', 2, twoShards({ epoch: 2, primary: lifeOf(r), replicas: [inSync(p)] }, 2));
      await client.exchange('EXEC', moved(5061, r.port));
      await client.exchange('EXEC', '-ERR EXEC without MULTI\r\n');
    });
  });

  for (const fault of ['silent replicas', 'a lost lease', 'a failover'])
    test(`after ${fault}, a transaction with WATCH is aborted without an error that clients retry`, async () => {
      await withMember({}, async ({ connect, member }) => {
        const [early, late] = [await connect(), await connect()];
        for (const client of [early, late]) {
          await client.exchange('READONLY', OK);
          await client.exchange('WATCH bar', OK);
          await client.exchange('MULTI', OK);
        }
        await early.exchange('SET bar 1', '+QUEUED\r\n');
        if (fault === 'silent replicas') member.hasSilentReplicas = true;
        else if (fault === 'a lost lease') member.loseLease();
        else
          member.become('replica', 2, twoShards({ epoch: 2, primary: lifeOf(r), replicas: [inSync(p)] }, 2));
        await late.exchange('SET bar 2', '+QUEUED\r\n');
        await late.exchange('UNWATCH', '+QUEUED\r\n');
        for (const client of [early, late]) await client.exchange('EXEC', '*-1\r\n');
        await early.exchange('EXISTS bar', ':0\r\n');
      });
    });

  test('a transaction with WATCH gets an error if its keys can never be served together', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('WATCH bar', OK);
      await client.exchange('MULTI', OK);
      await client.exchange('SET foo 1', moved(12182, q.port));
      await client.exchange('MSET bar 1 hello 1', error(clusterErrors.crossSlot.text));
    });
  });

  test('a node that became a replica refuses EXEC of a write without keys', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      await client.exchange('MULTI', OK);
      await client.exchange('FLUSHALL', '+QUEUED\r\n');
      node.member.become('replica', 2, twoShards({ epoch: 2, primary: lifeOf(r), replicas: [inSync(p)] }, 2));
      await client.exchange(
        'EXEC',
        error(`EXECABORT Transaction discarded because of: ${clusterErrors.readOnlyReplica.text}`),
      );
    });
  });
});

describe('without a write lease', () => {
  test('writes are refused before anything is changed, and reads are served for up to max-stale', async () => {
    await withMember({ maxStaleMs: 5_000 }, async (node) => {
      const client = await node.connect();
      await client.exchange('SET bar 1', OK);
      node.member.loseLease();
      await client.exchange('SET bar 2', error(clusterErrors.noLease.text));
      await client.exchange('DEL bar', error(clusterErrors.noLease.text));
      await client.exchange('FLUSHALL', error(clusterErrors.noLease.text));
      await client.exchange('LEASE.GET bar WRITE', error(clusterErrors.noLease.text));
      node.member.isStaleForMs = 5_000;
      await client.exchange('GET bar', '$1\r\n1\r\n');
      node.member.isStaleForMs = 5_001;
      await client.exchange('GET bar', error(clusterErrors.stale.text));
      await client.exchange('CONFIG SET max-stale -1', OK);
      await client.exchange('GET bar', '$1\r\n1\r\n');
    });
  });

  test('max-stale 0 refuses all reads without a lease, and an incomplete copy is never read', async () => {
    await withMember({ self: r, maxStaleMs: 0 }, async (node) => {
      const client = await node.connect();
      await client.exchange('READONLY', OK);
      node.member.isStaleForMs = 1;
      await client.exchange('GET bar', error(clusterErrors.stale.text));
      await client.exchange('CONFIG SET max-stale -1', OK);
      await client.exchange('GET bar', '$-1\r\n');
      node.member.isStaleForMs = Number.POSITIVE_INFINITY;
      await client.exchange('GET bar', error(clusterErrors.incompleteCopy.text));
      await client.exchange('LEASE.GET bar', error(clusterErrors.incompleteCopy.text));
      for (const request of ['DBSIZE', 'SCAN 0', 'KEYS *', 'RANDOMKEY'])
        await client.exchange(request, error(clusterErrors.incompleteCopy.text));
      await client.exchange('PING', '+PONG\r\n');
    });
  });

  test('when reads are refused, tracking clients are told to drop their cached values', async () => {
    await withMember({ maxStaleMs: 5_000 }, async (node) => {
      const client = await tracker(await node.connect());
      await client.exchange('GET bar', '_\r\n');
      node.member.loseLease();
      node.member.isStaleForMs = 5_000;
      node.inside.cron.tick();
      await client.quiet();
      node.member.isStaleForMs = 5_001;
      node.inside.cron.tick();
      await client.expect('>2\r\n$10\r\ninvalidate\r\n_\r\n');
      node.inside.cron.tick();
      await client.quiet();
    });
  });

  test('writes are also refused while in-sync replicas are silent', async () => {
    await withMember({}, async (node) => {
      const client = await node.connect();
      node.member.hasSilentReplicas = true;
      await client.exchange('SET bar 1', error(clusterErrors.silentReplicas.text));
      await client.exchange('GET bar', '$-1\r\n');
      node.member.hasSilentReplicas = false;
      await client.exchange('SET bar 1', OK);
    });
  });
});

describe('when slots move away', () => {
  test('tracking, watching, blocked and subscribed clients are notified', async () => {
    await withMember({}, async (node) => {
      const tracking = await tracker(await node.connect());
      await tracking.exchange('GET bar', '_\r\n');
      const watching = await node.connect();
      await watching.exchange('WATCH bar', OK);
      const subscribed = await node.connect();
      await subscribed.exchange('SSUBSCRIBE bar', '*3\r\n$10\r\nssubscribe\r\n$3\r\nbar\r\n:1\r\n');
      const holder = await node.connect();
      await holder.ask('LEASE.GET', '{bar}1');
      const blocked = await node.connect();
      blocked.send('LEASE.GET', '{bar}1', 'WAIT', '100000');
      await eventually(() => node.inside.waits.count === 1, 'the client is blocked');
      const pushed = await node.connect();
      await resp3(pushed);
      assert.equal(((await pushed.ask('LEASE.GET', '{bar}1')) as string[])[0], 'wait');

      node.member.become('replica', 2, twoShards({ epoch: 2, primary: lifeOf(r), replicas: [inSync(p)] }, 2));
      await tracking.expect('>2\r\n$10\r\ninvalidate\r\n_\r\n');
      await subscribed.expect('*3\r\n$12\r\nsunsubscribe\r\n$3\r\nbar\r\n:0\r\n');
      await blocked.expect(moved(5061, r.port));
      await pushed.expect('>3\r\n$5\r\nlease\r\n$6\r\n{bar}1\r\n$5\r\nfreed\r\n');
      await watching.exchange('MULTI', OK);
      await watching.exchange('PING', '+QUEUED\r\n');
      await watching.exchange('EXEC', '*-1\r\n');
    });
  });

  test('a client stays subscribed to a shard channel until its slot is listed elsewhere', async () => {
    const lost = (version: number, replica = p) =>
      twoShards({ epoch: version, primary: undefined, replicas: [inSync(replica)] }, version);
    await withMember({ topology: lost(2), role: 'replica' }, async (node) => {
      const client = await node.connect();
      await client.exchange('SSUBSCRIBE bar', '*3\r\n$10\r\nssubscribe\r\n$3\r\nbar\r\n:1\r\n');
      node.member.become('primary', 3, twoShards({ epoch: 3, primary: lifeOf(p), replicas: [inSync(r)] }, 3));
      await (await node.connect()).exchange('SPUBLISH bar x', ':1\r\n');
      await client.expect('*3\r\n$8\r\nsmessage\r\n$3\r\nbar\r\n$1\r\nx\r\n');
      node.member.become('replica', 4, twoShards({ epoch: 4, primary: lifeOf(r), replicas: [inSync(p)] }, 4));
      await client.expect('*3\r\n$12\r\nsunsubscribe\r\n$3\r\nbar\r\n:0\r\n');
    });
  });

  test('a topology without local changes does not affect clients', async () => {
    await withMember({}, async (node) => {
      const tracking = await tracker(await node.connect());
      await tracking.exchange('GET bar', '_\r\n');
      node.member.become('primary', 1, twoShards({ syncVersion: 2 }, 2));
      await tracking.exchange('PING', '+PONG\r\n');
    });
  });

  test('clients are also notified if the node keeps some of its slots', async () => {
    await withMember({}, async (node) => {
      const tracking = await tracker(await node.connect());
      await tracking.exchange('GET bar', '_\r\n');
      const fewer = {
        ...twoShards({}, 2),
        slots: [
          { first: 0, last: 99, shard: 1 },
          { first: 100, last: 16383, shard: 2 },
        ],
      };
      node.member.become('primary', 1, fewer);
      await tracking.expect('>2\r\n$10\r\ninvalidate\r\n_\r\n');
      await tracking.exchange('GET bar', moved(5061, q.port));
    });
  });
});
