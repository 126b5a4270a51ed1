import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import type { ConnectionOptions } from '../connection/connection-options.js';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../connection/fake-server.testkit.js';
import { FeedServers } from './feed-servers.js';
import type { ProcessCounts } from './process-count-estimate.pure.js';
import { ProcessCounter } from './process-counter.js';

interface Stage {
  readonly server: FakeServer;
  readonly servers: FeedServers;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly counter: ProcessCounter;
  readonly counts: number[];
  readonly refused: string[];
}

const UNKNOWN = -1;
const SUBSCRIBED = '>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n';
const counted = (caches: number): string => `*2\r\n$1\r\nc\r\n:${caches}\r\n`;

/** Runs a test with a ProcessCounter whose connection has finished its handshake. */
async function withCounter(
  body: (stage: Stage) => Promise<void>,
  more: ConnectionOptions = {},
): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const counts: number[] = [];
  const refused: string[] = [];
  const listener = {
    isInUse: () => false,
    onWake: () => {},
    onThaw: () => {},
    onCount: (_channel: string, { all }: ProcessCounts) => counts.push(all),
    onCountUnknown: () => counts.push(UNKNOWN),
    onRefused: (error: Error) => refused.push(error.message),
  };
  const servers = new FeedServers([{ ...more, port: server.port, time }]);
  const counter = new ProcessCounter(servers, ['c'], listener, time);
  try {
    const peer = await server.peer();
    await peer.greet();
    await body({ server, servers, peer, time, counter, counts, refused });
  } finally {
    counter.close();
    await server.stop();
  }
}

/** Checks the name of the next command, and sends the reply. */
async function answers(peer: FakePeer, command: string, reply: string): Promise<void> {
  assert.equal((await peer.request())[0], command);
  peer.write(reply);
}

/** Confirms the subscriptions to the channel of the group and to the process's own channel, whose name it returns. */
async function subscribes(peer: FakePeer): Promise<string> {
  await answers(peer, 'SUBSCRIBE', SUBSCRIBED);
  const [command, own = ''] = await peer.request();
  assert.equal(command, 'SUBSCRIBE');
  peer.write(`>3\r\n$9\r\nsubscribe\r\n$${own.length}\r\n${own}\r\n:2\r\n`);
  return own;
}

/** Answers the subscription to the channel of the processes that report their activity, the first count, and the announcement. */
async function joins(peer: FakePeer, processes: number): Promise<void> {
  await answers(peer, 'SUBSCRIBE', SUBSCRIBED);
  await answers(peer, 'PUBSUB', counted(processes));
  await answers(peer, 'PUBLISH', ':1\r\n');
}

/** Advances the time until the next command arrives. The steps are small, so that the command does not time out. */
async function asksAgain(peer: FakePeer, time: ManualTime): Promise<void> {
  await eventually(() => {
    if (peer.unread === 0) time.advance(50);
    return peer.unread > 0;
  }, 'it asks again');
}

test('a process subscribes, announces itself, and asks for the number of subscribers', async () => {
  await withCounter(async ({ peer, time, counts }) => {
    await subscribes(peer);
    await joins(peer, 3);
    await eventually(() => counts.length === 1, 'the number was reported');
    await asksAgain(peer, time);
    await answers(peer, 'PUBSUB', counted(2));
    await eventually(() => counts.length === 2, 'the next number was reported');
    assert.deepEqual(counts, [3, 2]);
  });
});

test('among very many processes, a new one does not make all others count again', async (t) => {
  const random = vi.spyOn(Math, 'random').mockReturnValue(0.5);
  t.onTestFinished(() => random.mockRestore());
  await withCounter(async ({ peer, time, counts }) => {
    await subscribes(peer);
    await answers(peer, 'SUBSCRIBE', SUBSCRIBED);
    await answers(peer, 'PUBSUB', counted(1_000));
    await eventually(() => counts.length === 1, 'the number was reported');
    await asksAgain(peer, time);
    assert.equal((await peer.request())[0], 'PUBSUB');
  });
});

test('if Valkey reports a memory address as the number of subscribers, one PUBLISH counts them', async () => {
  const ADDRESS = 140_153_297_597_063;
  await withCounter(async ({ peer, time, counts }) => {
    await subscribes(peer);
    await joins(peer, 7);
    const steps = [[ADDRESS, 8], [ADDRESS], [ADDRESS - 7, 9]];
    for (const [at, [reported, receivers]] of steps.entries()) {
      await eventually(() => counts.length === at + 1, 'the number was reported');
      await asksAgain(peer, time);
      await answers(peer, 'PUBSUB', counted(reported));
      if (receivers !== undefined) await answers(peer, 'PUBLISH', `:${receivers}\r\n`);
    }
    await eventually(() => counts.length === 4, 'the last number was reported');
    assert.deepEqual(counts, [7, 8, 8, 9]);
  });
});

test('after a reconnect, a process subscribes only when the server has dropped its old subscription', async () => {
  await withCounter(
    async ({ server, peer, time, counts }) => {
      const own = await subscribes(peer);
      await joins(peer, 2);
      await eventually(() => counts.length === 1, 'the number was reported');
      peer.close();
      const accepted = server.peer();
      await eventually(() => counts.includes(UNKNOWN), 'the connection is lost');
      time.advance(1_000);
      const next = await accepted;
      await next.greet();
      const oldSubscriptions = (count: number): string => `*2\r\n$${own.length}\r\n${own}\r\n:${count}\r\n`;
      for (const processes of [2, 3]) {
        await answers(next, 'PUBSUB', oldSubscriptions(1));
        await answers(next, 'PUBSUB', counted(processes));
        await eventually(() => counts.at(-1) === processes, 'it keeps counting');
        await asksAgain(next, time);
      }
      await answers(next, 'PUBSUB', oldSubscriptions(0));
      assert.equal(await subscribes(next), own);
      await joins(next, 3);
      await eventually(() => counts.length === 5, 'the number was reported');
      assert.deepEqual(counts, [2, UNKNOWN, 2, 3, 3]);
    },
    { maxSilenceMs: 60_000 },
  );
});

test('a process also looks for its old subscription on a node that becomes the primary again', async () => {
  await withCounter(async ({ server, servers, peer }) => {
    const own = await subscribes(peer);
    const { all } = servers;
    servers.follow([], () => undefined);
    servers.follow(all, () => all[0]);
    const next = await server.peer();
    await next.greet();
    assert.deepEqual(await next.request(), ['PUBSUB', 'NUMSUB', own]);
  });
});

test('a process counts although it may not subscribe to a channel of its own', async () => {
  await withCounter(async ({ peer, counts, refused }) => {
    await answers(peer, 'SUBSCRIBE', SUBSCRIBED);
    await answers(peer, 'SUBSCRIBE', '-NOPERM no channels\r\n');
    await joins(peer, 2);
    await eventually(() => counts.length === 1, 'the number was reported');
    assert.deepEqual(refused, []);
  });
});

test('subscribing is retried after a timeout and after a temporary error', async () => {
  await withCounter(
    async ({ peer, time, counts, refused }) => {
      assert.equal((await peer.request())[0], 'SUBSCRIBE');
      time.advance(1_020);
      peer.write(SUBSCRIBED);
      await asksAgain(peer, time);
      await answers(peer, 'SUBSCRIBE', '-BUSY running a script\r\n');
      await asksAgain(peer, time);
      await subscribes(peer);
      await joins(peer, 1);
      await eventually(() => counts.length === 1, 'the number was reported');
      assert.deepEqual(refused, []);
    },
    { maxSilenceMs: 60_000 },
  );
});

test('a denial is reported once, and counting starts when the user has gained the permission', async () => {
  await withCounter(
    async ({ peer, time, counts, refused }) => {
      for (let denials = 0; denials < 2; denials++) {
        await answers(peer, 'SUBSCRIBE', '-NOPERM no channels\r\n');
        await asksAgain(peer, time);
      }
      await subscribes(peer);
      await joins(peer, 2);
      await eventually(() => counts.length === 1, 'the number was reported');
      assert.equal(refused.length, 1);
    },
    { maxSilenceMs: 60_000 },
  );
});

test('any other refusal is final', async () => {
  await withCounter(async ({ peer, time, counter, refused }) => {
    await answers(peer, 'SUBSCRIBE', '-ERR unknown command\r\n');
    await eventually(() => refused.length === 1, 'the refusal was reported');
    time.advance(60_000);
    counter.close();
    await peer.closed();
    assert.equal(peer.unread, 0);
  });
});
