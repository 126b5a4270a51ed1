import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { error, moved, q, twoShards, withMember } from '../cluster/cluster-member.testkit.js';
import { clusterErrors } from '../cluster/serving/cluster-errors.js';
import { startCacheNode } from '../node.js';
import { encode } from '../test-client.testkit.js';
import { DirectClient, encodeAll } from './direct-client.testkit.js';

const START_MS = 1_800_000_000_000;
const maxMemoryBytes = 64 * 2 ** 20;
/** So that no turn ends on a busy machine. */
const stoppedClock = { wallMs: () => START_MS, monotonicMs: () => 1000 };

test('a client that is closed by its own GET leaves no replies to others', async (t) => {
  const time = { wallMs: START_MS };
  const clock = { wallMs: () => time.wallMs, monotonicMs: () => 1000 };
  const { running, inside } = await startCacheNode({ port: 0, maxMemoryBytes, clock });
  t.onTestFinished(() => running.stop());
  const admin = new DirectClient(inside);
  admin.send(encodeAll(['SET', 'big', 'x'.repeat(1_500_000)], ['SET', 'k', 'v', 'PX', '10']));

  const tracker = new DirectClient(inside);
  tracker.send(
    encodeAll(['HELLO', '3'], ['CLIENT', 'TRACKING', 'ON'], ['SUBSCRIBE', 'channel'], ['GET', 'k']),
  );
  const client = new DirectClient(inside);
  for (const slow of [tracker, client]) {
    slow.takes = false;
    slow.send(encode(['GET', 'big']));
  }
  // The invalidation of k exceeds the first limit, and then the second one is checked.
  const limits = [
    ['client-output-buffer-limit', 'pubsub 1mb 0 0'],
    ['maxmemory-clients', '1mb'],
  ];
  admin.send(encodeAll(...limits.map((limit) => ['CONFIG', 'SET', ...limit])));
  time.wallMs += 1000;
  const { hits } = inside.store.stats;
  client.send(encodeAll(['GET', 'k'], ['GET', 'a'], ['GET', 'a']));
  assert.ok(tracker.session.closed && client.session.closed);
  assert.equal(inside.store.stats.hits, hits, 'nothing more was executed');

  const others = Array.from({ length: 4 }, () => {
    const other = new DirectClient(inside);
    // So that it keeps its buffer, and the next one gets another.
    other.takes = false;
    return other.send(encode(['PING']));
  });
  assert.deepEqual(others, Array(4).fill('+PONG\r\n'));
});

test('the entries of all usual commands are loaded together, also for a client that tracks keys', async (t) => {
  const { running, inside } = await startCacheNode({ port: 0, maxMemoryBytes, clock: stoppedClock });
  t.onTestFinished(() => running.stop());
  const client = new DirectClient(inside);
  const loads = vi.spyOn(inside.store, 'load');
  const usual = [
    'SET a 1',
    'SET b 2 EX 9',
    'GET a',
    'EXISTS a',
    'EXPIRE a 9',
    'INCR a',
    'LEASE.GET a',
    'DEL a b',
  ];
  for (const before of [['PING'], ['CLIENT', 'TRACKING', 'ON']]) {
    loads.mockClear();
    client.send(encodeAll(before, ...usual.map((command) => command.split(' '))));
    assert.deepEqual(
      loads.mock.calls.map(([, count]) => count),
      [usual.length],
    );
  }
});

test('requests of a client with much unsent output are scanned once', async (t) => {
  const { running, inside } = await startCacheNode({ port: 0, maxMemoryBytes, clock: stoppedClock });
  t.onTestFinished(() => running.stop());
  const client = new DirectClient(inside);
  client.takes = false;
  client.send(encodeAll(['SET', 'big', 'v'.repeat(300_000)], ['GET', 'big'], ['GET', 'big']));
  const hashes = vi.spyOn(inside.store, 'hashOf');
  client.send(encode(['GET', 'a']).repeat(100));
  assert.equal(hashes.mock.calls.length, 100);
});

test('a client without the password has its lower limit in a batch, too', async (t) => {
  const { running, inside } = await startCacheNode({ port: 0, maxMemoryBytes, password: 'secret' });
  t.onTestFinished(() => running.stop());
  const reply = new DirectClient(inside).send(encode(['SET', 'k', 'v'.repeat(20_000)]));
  assert.equal(reply, '-ERR Protocol error: unauthenticated bulk length\r\n');
});

test('slow GETs of one client end after a turn of 10 ms', async (t) => {
  const time = { ms: 1000 };
  const clock = { wallMs: () => START_MS + time.ms, monotonicMs: () => time.ms };
  const { running, inside } = await startCacheNode({ port: 0, maxMemoryBytes, clock });
  t.onTestFinished(() => running.stop());
  const client = new DirectClient(inside);
  const { store } = inside;
  const find = store.find.bind(store);
  vi.spyOn(store, 'find').mockImplementation((...key: Parameters<typeof find>) => {
    time.ms += 0.1;
    return find(...key);
  });
  client.send(encode(['GET', 'a']).repeat(3000));
  // The clock is read after each batch of 3.2 ms, so the first and the last batch come on top.
  assert.ok(time.ms < 1017, `the turn took ${time.ms - 1000} ms`);
});

test('a cluster node reads its own slots in batches, while its data is fresh', async () => {
  await withMember(
    { clock: stoppedClock, maxStaleMs: 100, ackWrites: 'replica' },
    async ({ inside, member }) => {
      const loads = vi.spyOn(inside.store, 'load');
      const client = new DirectClient(inside);
      client.send(encode(['SET', 'bar', '1']));
      const reads = encodeAll(
        ['GET', 'bar'],
        ['GET', 'bar'],
        ['GET', 'foo'],
        ['SET', 'bar', '2'],
        ['GET', 'bar'],
      );
      assert.equal(client.send(reads), `$1\r\n1\r\n$1\r\n1\r\n${moved(12182, q.port)}+OK\r\n$1\r\n2\r\n`);
      assert.ok(loads.mock.calls.length > 0, 'batches were used');
      member.confirmedUpTo = member.offset;
      assert.equal(client.send(encode(['SET', 'bar', '3'])), '', 'the reply waits for the replica');
      member.confirm();
      member.isStaleForMs = 200;
      assert.equal(client.send(encode(['GET', 'bar'])), error(clusterErrors.stale.text));
      member.isStaleForMs = 0;
      member.become('replica', 2, twoShards({ primary: { node: q.node, incarnation: q.incarnation } }));
      assert.equal(client.send(encode(['GET', 'bar'])), moved(5061, q.port));
    },
  );
});

test('a cluster node acknowledges a lock only when its replicas have it, also in a pipeline', async () => {
  const time = { ms: 1000 };
  const clock = { wallMs: () => START_MS + time.ms, monotonicMs: () => time.ms };
  await withMember({ clock }, async ({ inside, member }) => {
    const client = new DirectClient(inside);
    time.ms += 10_000;
    inside.cron.tick();
    const waits = (line: string): boolean => {
      member.confirmedUpTo = member.offset;
      const replies = client.send(
        encodeAll(...['a', 'b'].map((key) => line.replace('KEY', `{bar}${key}${member.offset}`).split(' '))),
      );
      member.confirm();
      return replies === '';
    };
    const locks = ['SET KEY 1 NX', 'set KEY 1 px 900 nx', 'SET KEY 1 NX EX 9', 'SETNX KEY 1', 'MSETNX KEY 1'];
    assert.deepEqual(locks.filter(waits), locks);
    assert.deepEqual(['SET KEY nx', 'SET KEY 1 EX 9', 'INCR KEY'].filter(waits), []);
  });
});

test('a cluster node executes SETs of its own slots in batches, and their replies wait as others do', async () => {
  const time = { ms: 1000 };
  const clock = { wallMs: () => START_MS + time.ms, monotonicMs: () => time.ms };
  await withMember({ clock }, async ({ inside, member }) => {
    const loads = vi.spyOn(inside.store, 'load');
    const client = new DirectClient(inside);
    const writes = encodeAll(['SET', 'bar', '1'], ['SET', 'bar', '2'], ['SET', 'foo', '1']);
    const before = loads.mock.calls.length;
    assert.equal(client.send(writes), `+OK\r\n+OK\r\n${moved(12182, q.port)}`);
    assert.equal(loads.mock.calls.length, before + 1, 'batches were used');

    const set = encode(['SET', 'bar', '3']);
    const waitsForReplicas = (why: string): void => {
      member.confirmedUpTo = member.offset;
      assert.equal(client.send(set), '', why);
      member.confirm();
    };
    inside.config.ackWrites = 'replica';
    waitsForReplicas('by its configuration');
    inside.config.ackWrites = 'primary';
    member.become('primary', 2, twoShards({ epoch: 2 }, 2));
    // Later than near caches may have values of the former primary.
    time.ms += 1000;
    inside.cron.tick();
    waitsForReplicas('clients may read hot keys of the former primary from replicas');
    time.ms += 5000;
    inside.cron.tick();
    member.confirmedUpTo = member.offset;
    assert.equal(client.send(set), '+OK\r\n');

    member.isFull = true;
    assert.equal(client.send(set), '', 'replicas have to catch up');
    member.isFull = false;
    member.listener.hasRoom();

    const store = inside.store.set.bind(inside.store);
    vi.spyOn(inside.store, 'set').mockImplementation((...value: Parameters<typeof store>) => {
      member.hasLease = false;
      return store(...value);
    });
    assert.match(client.send(set), /^-UNCERTAIN /);
  });
});
