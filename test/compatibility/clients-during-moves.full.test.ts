// @runs alone
/** The unmodified cluster clients of ioredis, node-redis and redis-py follow slots that move to another shard. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { Cluster } from 'ioredis';
import { createCluster, DisconnectsClientError } from 'redis';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { eventually } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { python, pythonRedisMissing } from '../harness/run-program.js';
import { skipFor } from '../harness/skip.js';

const PATIENCE_MS = 60_000;
const RETRY_MS = 10;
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

describe('unmodified cluster clients while slots move', skipFor(pythonRedisMissing), () => {
  const processes = new ProcessCluster();
  const loops = new Loops();
  const closers: (() => unknown)[] = [];
  let isRemoving = false;

  beforeAll(async () => {
    await processes.create(2);
    await Promise.all([useIoredis(), useNodeRedis(), processes.addNodes(2)]);
    useRedisPy();
    await loops.check();
  });

  afterAll(async () => {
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
