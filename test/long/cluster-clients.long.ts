/**
 * Real, unmodified cluster clients over a cluster of ours: ioredis, node-redis, Python's redis, redis-cli and redis-benchmark. They find the
 * nodes by themselves, find them again when a primary is gone, and follow slots that move to another shard.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { after, before, describe, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { Cluster, Redis } from 'ioredis';
import { createCluster, DisconnectsClientError } from 'redis';
import { startTestCluster, type TestCluster } from '#layers/testing';
import { eventually } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { python, pythonRedisMissing, runProgram } from '../harness/run-program.js';
import { missing } from '../harness/servers.js';

const PATIENCE_MS = 60_000;
const RETRY_MS = 10;
const KEYS = Array.from({ length: 40 }, (_, i) => `key:${i}`);

let cluster: TestCluster;

/** Has a primary killed, does it again until it succeeds, and has the primary back. */
async function throughFailover(use: () => Promise<unknown>): Promise<void> {
  const primary = cluster.primaryOf(KEYS[0] as string);
  await primary.kill();
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      await use();
      break;
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await setTimeout(RETRY_MS);
    }
  }
  await primary.start();
  await cluster.ready();
}

describe('unmodified cluster clients', () => {
  before(async () => {
    cluster = await startTestCluster({ shards: 2, replicas: 1 });
  });

  after(async () => {
    await cluster?.stop();
  });

  test('ioredis', async (t) => {
    const client = new Cluster([...cluster.urls]);
    client.on('error', () => {});
    t.after(() => client.disconnect());
    for (const key of KEYS) assert.equal(await client.set(key, `ioredis ${key}`), 'OK');
    for (const key of KEYS) assert.equal(await client.get(key), `ioredis ${key}`);
    assert.deepEqual(await client.mget('{tag}a', '{tag}b'), [null, null]);
    await assert.rejects(client.mget(...KEYS), /CROSSSLOT|same slot/i);
    const committed = await client.multi().set('{tag}a', '1').incr('{tag}a').exec();
    assert.deepEqual(
      committed?.map(([, value]) => value),
      ['OK', 2],
    );
    const replicas = new Cluster([...cluster.urls], { scaleReads: 'slave' });
    replicas.on('error', () => {});
    t.after(() => replicas.disconnect());
    // Everything before a delete that was acknowledged is at the replicas.
    for (const key of KEYS) await client.del(`${key}:gone`);
    for (const key of KEYS) assert.equal(await replicas.get(key), `ioredis ${key}`);
    await throughFailover(async () => {
      for (const key of KEYS) assert.equal(await client.set(key, 'again'), 'OK');
    });
    for (const key of KEYS) assert.equal(await client.get(key), 'again');
  });

  test('ioredis: messages published at any node reach the subscribers of all nodes, once and in order', async (t) => {
    const client = new Cluster([...cluster.urls]);
    client.on('error', () => {});
    t.after(() => client.disconnect());
    const heard = new Map<string, string[]>();
    for (const url of cluster.urls) {
      const subscriber = new Redis(url);
      subscriber.on('error', () => {});
      t.after(() => subscriber.disconnect());
      const messages: string[] = [];
      subscriber.on('message', (channel, message) => messages.push(`${channel} ${message}`));
      subscriber.on('pmessage', (pattern, channel, message) =>
        messages.push(`${pattern} ${channel} ${message}`),
      );
      await subscriber.subscribe('news');
      await subscriber.psubscribe('n?ws');
      heard.set(url, messages);
    }
    const all = [...heard.values()];
    const allHave = async (last: string, meanwhile: () => Promise<unknown>): Promise<void> => {
      const endMs = performance.now() + PATIENCE_MS;
      while (!all.every((messages) => messages.some((one) => one.endsWith(last)))) {
        if (performance.now() > endMs) assert.fail(`never: all have ${last}`);
        await meanwhile();
      }
    };
    assert.equal(client.nodes('all').length, cluster.urls.length);
    for (const [i, node] of client.nodes('all').entries()) {
      // Until the streams between the nodes stand a message may be lost.
      await allHave(`first of ${i}`, () => node.publish('news', `first of ${i}`));
      for (const messages of all) messages.length = 0;
      const numbers = Array.from({ length: 100 }, (_, number) => `${i}: ${number}`);
      // The channel's subscriber and the pattern's are one here, as its connection is.
      for (const number of numbers) assert.equal(await node.publish('news', number), 2);
      await allHave(numbers.at(-1) as string, () => node.ping());
      const expected = numbers.flatMap((number) => [`news ${number}`, `n?ws news ${number}`]);
      for (const messages of all)
        assert.deepEqual(
          messages.filter((one) => !one.includes('first')),
          expected,
        );
    }
    // By a transaction, whose node has the slot of its key.
    await allHave('by exec', () => client.multi().set('{tag}a', '1').publish('news', 'by exec').exec());
    const large = 'x'.repeat(3_000_000);
    await client.publish('news', large);
    await allHave(large, () => client.ping());
  });

  test('node-redis', async (t) => {
    const client = createCluster({ rootNodes: cluster.urls.map((url) => ({ url })), RESP: 3 });
    client.on('error', () => {});
    await client.connect();
    t.after(() => client.destroy());
    for (const key of KEYS) assert.equal(await client.set(key, `node-redis ${key}`), 'OK');
    for (const key of KEYS) assert.equal(await client.get(key), `node-redis ${key}`);
    assert.equal(await client.del(KEYS[0] as string), 1);
    assert.equal(await client.get(KEYS[0] as string), null);
    await throughFailover(async () => {
      for (const key of KEYS) assert.equal(await client.set(key, 'again'), 'OK');
    });
    for (const key of KEYS) assert.equal(await client.get(key), 'again');
  });

  test('redis-py of the distribution', { skip: pythonRedisMissing }, async () => {
    const port = (cluster.urls[0] as string).split(':').at(-1);
    const script = `
from redis.cluster import RedisCluster
r = RedisCluster(host='127.0.0.1', port=${port}, decode_responses=True)
for i in range(40):
    assert r.set('key:%d' % i, i) is True
assert [r.get('key:%d' % i) for i in range(40)] == [str(i) for i in range(40)]
assert r.mset_nonatomic({'a': 1, 'b': 2, 'c': 3})
assert r.mget_nonatomic('a', 'b', 'c') == ['1', '2', '3']
assert r.delete('a', 'b', 'c', 'd') == 3
print(len(r.get_primaries()), len(r.get_replicas()))
`;
    assert.equal(await runProgram(python, ['-c', script]), '2 2\n');
    // Who is dead is no replica, once that is known.
    await throughFailover(() => runProgram(python, ['-c', script]));
  });

  test('redis-cli and redis-benchmark', {
    skip: missing('redis-cli', 'redis-tools'),
  }, async () => {
    const port = () => (cluster.urls[0] as string).split(':').at(-1) as string;
    const cli = (...words: string[]) => runProgram('redis-cli', ['-c', '-p', port(), ...words]);
    for (const key of KEYS) assert.match(await cli('SET', key, 'cli'), /OK/);
    assert.match(await cli('GET', KEYS[7] as string), /cli/);
    const benchmark = ['--cluster', '-p', port(), '-t', 'set,get', '-n', '2000', '-c', '8', '-q'];
    assert.match(await runProgram('redis-benchmark', benchmark), /GET: [\d.]+ requests per second/);
    // An error reply is no failure of the program.
    await throughFailover(async () => assert.match(await cli('SET', KEYS[0] as string, 'again'), /OK/));
    assert.match(await cli('GET', KEYS[0] as string), /again/);
  });
});

/** Each check uses keys in this many slots, which is enough for some of them to be in every step of a move. */
const SLOTS = 12;

/** The commands that ioredis and node-redis have in common. */
interface JavaScriptClient {
  get(key: string): Promise<string | null>;
  set(key: string, value: string): Promise<unknown>;
  del(key: string): Promise<number>;
  incr(key: string): Promise<number>;
}

/** Runs one round for each line of its input, with the same checks as the JavaScript clients. */
const pythonRounds = `
import logging, sys
from redis.cluster import RedisCluster
logging.disable()  # redis-py logs each MOVED reply that it follows.
writer, reader = (RedisCluster.from_url(sys.argv[1], decode_responses=True) for _ in range(2))
keys = ['redis-py:{%d}' % i for i in range(${SLOTS})]
for line in sys.stdin:
    number = int(line)
    pipeline = writer.pipeline()
    for key in keys:
        if number == 1:
            writer.set(key + ':kept', key)
        assert writer.set(key, number) is True
        assert reader.get(key) == str(number)
        assert writer.incr(key + ':count') == number
        pipeline.incr(key + ':pipelined').get(key + ':kept')
    assert pipeline.execute() == [reply for key in keys for reply in (number, key)]
    deleted = keys[number % len(keys)]
    assert writer.delete(deleted) == 1
    assert reader.get(deleted) is None
    print('ok', flush=True)
`;

describe('unmodified cluster clients while slots move', { skip: pythonRedisMissing }, () => {
  const processes = new ProcessCluster();
  const loops = new Loops();
  const closers: (() => unknown)[] = [];
  let isRemoving = false;

  before(async () => {
    await processes.create(2);
    await Promise.all([useIoredis(), useNodeRedis(), processes.addNodes(2)]);
    useRedisPy();
    await loops.check();
  });

  after(async () => {
    loops.stop();
    for (const close of closers) close();
    await processes.stop();
  });

  test('ioredis, node-redis and redis-py get no error, stale value or wrong count while a shard is added', async () => {
    await processes.resize('add-shard');
    await loops.check();
  });

  test('they get no stale value or wrong count while it is removed, and no error from a node', async () => {
    isRemoving = true;
    await processes.resize('remove-shard', '3');
    await loops.check();
  });

  async function useIoredis(): Promise<void> {
    const open = (options = {}) =>
      new Cluster([processes.urls[0]], { slotsRefreshTimeout: PATIENCE_MS, ...options });
    const [writer, reader] = [open(), open()];
    // When a channel moves, ioredis asks one random node for the slots, and that node may not know of the move yet.
    const subscriber = open({ shardedSubscribers: true, slotsRefreshInterval: 1000 });
    for (const client of [writer, reader, subscriber]) closers.push(() => client.disconnect());
    await Promise.all([writer, reader, subscriber].map((client) => once(client, 'ready')));
    useKeys('ioredis', writer, reader);
    // The commands of a pipeline or a transaction must be in one slot, or else ioredis does not follow MOVED.
    for (const batch of ['pipeline', 'multi'] as const) {
      repeatForKeys(`ioredis ${batch}`, async (key, round) => {
        const replies = await writer[batch]().incr(key).incr(key).get(key).exec();
        assert.deepEqual(
          replies,
          [2 * round - 1, 2 * round, `${2 * round}`].map((reply) => [null, reply]),
        );
      });
    }
    await useShardChannels(
      'ioredis',
      (channel, message) => writer.spublish(channel, message),
      async (channel, listener) => {
        subscriber
          .setMaxListeners(0)
          .on('smessage', (from, message) => from === channel && listener(message));
        await subscriber.ssubscribe(channel);
      },
    );
  }

  async function useNodeRedis(): Promise<void> {
    const connect = async () => {
      const client = createCluster({ rootNodes: [{ url: processes.urls[0] }] });
      await client.connect();
      closers.push(() => client.destroy());
      return client;
    };
    const [writer, reader, subscriber] = await Promise.all([connect(), connect(), connect()]);
    // node-redis pipelines the commands of one turn of the event loop by itself.
    useKeys('node-redis', writer, reader);
    repeatForKeys('node-redis multi', async (key, round) => {
      const replies = await writer.multi().incr(key).incr(key).get(key).exec();
      assert.deepEqual(replies, [2 * round - 1, 2 * round, `${2 * round}`]);
    });
    await useShardChannels(
      'node-redis',
      (channel, message) => writer.sPublish(channel, message),
      (channel, listener) => {
        // node-redis tries only once to follow a channel, and may use the slot map of the previous step. It then emits
        // this event, and cannot subscribe to that channel again.
        subscriber.setMaxListeners(0).on('sharded-channel-moved-error', async (_error, lost) => {
          if (lost === channel) await (await connect()).sSubscribe(channel, listener);
        });
        return subscriber.sSubscribe(channel, listener);
      },
    );
  }

  function useRedisPy(): void {
    const child = spawn(python, ['-c', pythonRounds, processes.urls[0]], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    closers.push(() => child.kill());
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    loops.repeat('redis-py', async (round) => {
      child.stdin.write(`${round}\n`);
      assert.equal((await lines.next()).value, 'ok');
    });
  }

  /** The reader has its own slot map, so it may still ask the old shard after the writer has found the new one. */
  function useKeys(name: string, writer: JavaScriptClient, reader: JavaScriptClient): void {
    repeatForKeys(`${name} set`, async (key, round) => {
      if (round === 1) await writer.set(`${key}:kept`, key);
      await writer.set(key, String(round));
      assert.deepEqual(await Promise.all([reader.get(key), reader.get(`${key}:kept`)]), [String(round), key]);
    });
    repeatForKeys(`${name} del`, async (key) => {
      await writer.set(key, 'deleted');
      assert.equal(await writer.del(key), 1);
      assert.equal(await reader.get(key), null);
    });
    repeatForKeys(`${name} incr`, async (key, round) => assert.equal(await writer.incr(key), round));
  }

  /** Messages are lost until a client has subscribed at the new shard, so each is published until it arrives. */
  async function useShardChannels(
    name: string,
    publish: (channel: string, message: string) => Promise<unknown>,
    subscribe: (channel: string, listener: (message: string) => void) => Promise<unknown>,
  ): Promise<void> {
    const received = new Map<string, string>();
    for (const channel of keysOf(`${name} channel`))
      await subscribe(channel, (message) => received.set(channel, message));
    repeatForKeys(`${name} channel`, (channel, round) =>
      eventually(
        async () => {
          await publish(channel, String(round));
          return received.get(channel) === String(round);
        },
        `the subscriber of ${channel} receives a message`,
        { intervalMs: RETRY_MS, timeoutMs: PATIENCE_MS / 2 },
      ),
    );
  }

  function repeatForKeys(name: string, use: (key: string, round: number) => Promise<void>): void {
    loops.repeat(name, async (round) => {
      // When a shard has lost its last slot, node-redis closes its connection, and rejects the commands in flight there.
      // The shard cannot have executed them, which the counters confirm.
      const attempt = (key: string): Promise<void> =>
        use(key, round).catch((error: unknown) => {
          if (!(isRemoving && error instanceof DisconnectsClientError)) throw error;
          return attempt(key);
        });
      await Promise.all(keysOf(name).map(attempt));
    });
  }

  function keysOf(name: string): string[] {
    return Array.from({ length: SLOTS }, (_, i) => `${name}:{${i}}`);
  }
});
