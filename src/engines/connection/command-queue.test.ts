import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CommandQueue, MAX_BYTES, MAX_COMMANDS, type QueuedCommand } from './command-queue.js';
import type { ConnectionOptions } from './connection-options.js';
import { DeadlineClock } from './deadline-clock.js';
import { eventually, ManualTime } from './fake-server.testkit.js';
import { code, withReady } from './staged-connection.testkit.js';

const PONG = '+PONG\r\n';
/** The connection has room for only one such command. */
const large = (name: string): string[] => [name, 'x'.repeat(600)];

function withQueue(options: ConnectionOptions, body: Parameters<typeof withReady>[1]): Promise<void> {
  return withReady({ deadlineMs: 200, maxPendingBytes: 1_024, maxSilenceMs: 60_000, ...options }, (stage) => {
    stage.connection.queueWhenFull();
    return body(stage);
  });
}

test('commands wait for room, and none overtakes another', async () => {
  await withQueue({ maxPendingCalls: 3 }, async ({ connection, peer }) => {
    const args = ['SET', 'a', 'x'.repeat(600)];
    const calls = [connection.call(args)];
    args[1] = 'b';
    calls.push(connection.call(args), connection.call(['CLIENT', 'CACHING', 'YES']));
    args[1] = 'changed too late';
    const tooLarge = assert.rejects(connection.call(['SET', 'c', 'x'.repeat(2_000)]), code('TOO_LARGE'));
    calls.push(connection.call(['GET', 'd']), connection.call(['GET', 'e']));
    connection.sendUnanswered(['LEASE.PUSHES', 1]);
    const next = async () => (await peer.request()).slice(0, 2).join(' ');

    assert.equal(await next(), 'SET a');
    assert.equal(connection.pendingCalls, 1);
    peer.write(PONG);
    assert.deepEqual([await next(), await next(), await next()], ['SET b', 'CLIENT CACHING', 'GET d']);
    assert.equal(connection.pendingCalls, 3);
    peer.write(PONG.repeat(3));
    assert.deepEqual([await next(), await next(), await next()], ['GET e', 'CLIENT REPLY', 'LEASE.PUSHES 1']);
    peer.write(PONG);
    assert.deepEqual(await Promise.all(calls), Array(5).fill('PONG'));
    await tooLarge;
  });
});

test('a command waits beyond its deadline while the server answers others, but a read for 10 s at most', async () => {
  await withQueue({}, async ({ connection, peer, time }) => {
    const ahead = Array.from({ length: 120 }, () => connection.call(large('PING')));
    const write = connection.call(large('SET'));
    const readOptions = { isRead: true, deadlineMs: 200 };
    let failedAfter = 0;
    let answered = 0;
    connection.call(large('GET'), readOptions).catch(() => (failedAfter = answered));
    for (const call of [...ahead, write]) {
      await peer.request();
      time.advance(100);
      peer.write(PONG);
      assert.equal(await call, 'PONG');
      answered++;
    }
    assert.equal(failedAfter, 100);
    assert.equal(connection.pendingCalls, 0, 'the read is not sent any more');
  });
});

test('if the server stalls, waiting commands time out but keep their place, and new ones are refused', async () => {
  await withQueue({}, async ({ connection, peer, time }) => {
    const late: unknown[] = [];
    const options = { late: { decode: () => null, take: (reply: unknown) => void late.push(reply) } };
    const expected = { code: 'DEADLINE', mayHaveRun: true };
    const calls = [connection.call(large('A')), connection.call(large('B'), options)];
    const rejected = calls.map((call) => assert.rejects(call, expected));
    await peer.request();
    time.advance(250);
    await Promise.all(rejected);
    await assert.rejects(connection.call(large('C')), {
      code: 'OVERLOADED',
      retryable: true,
      mayHaveRun: false,
    });

    peer.write(PONG);
    assert.deepEqual(await peer.request(), large('B'));
    time.advance(250);
    peer.write(':7\r\n');
    await eventually(() => late.length > 0, 'the late reply is handled');
    assert.deepEqual(late, [7]);
  });
});

test('a blocked event loop does not count against a waiting command', async () => {
  await withQueue({}, async ({ connection, peer, time }) => {
    const calls = [connection.call(large('A')), connection.call(large('B'))];
    time.holdUp(5_000);
    calls.push(connection.call(large('C')));
    for (const call of calls) {
      await peer.request();
      time.advance(30);
      peer.write(PONG);
      assert.equal(await call, 'PONG');
    }
  });
});

test('the next command of a call gets enough time if the wait for room has used up its deadline', async () => {
  await withQueue({}, async ({ connection, peer, time }) => {
    const answerAfter = async (ms: number, call: Promise<unknown>) => {
      await peer.request();
      time.advance(ms);
      peer.write(PONG);
      return call;
    };
    const [first, second] = ['A', 'B'].map((name) => connection.call(large(name)));
    await answerAfter(180, first);
    await answerAfter(0, second);
    assert.equal(await answerAfter(160, connection.call(['C'], { deadlineMs: 20 })), 'PONG');
    time.advance(100);
    await assert.rejects(answerAfter(80, connection.call(['D'], { deadlineMs: 20 })), code('DEADLINE'));
  });
});

test('if the connection is lost, the waiting commands fail and have certainly not run', async () => {
  await withQueue({ maxSilenceMs: 500 }, async ({ connection, peer, time }) => {
    const calls = ['A', 'B'].map((name) =>
      connection.call(large(name), { deadlineMs: name === 'A' ? 200 : 5_000 }),
    );
    const errors = Promise.all(calls.map((call) => call.catch((error) => [error.code, error.mayHaveRun])));
    await peer.request();
    time.advance(600);
    assert.deepEqual(await errors, [
      ['DEADLINE', true],
      ['CONNECTION_LOST', false],
    ]);
  });
});

test('the queue is bounded', () => {
  interface Command extends QueuedCommand<Command> {}
  const clock = new DeadlineClock(new ManualTime(), () => {});
  for (const [bytes, limit] of [
    [1, MAX_COMMANDS],
    [MAX_BYTES / 8, 8],
  ]) {
    const queue = new CommandQueue<Command>(clock);
    while (!queue.isRefusing && queue.size <= limit)
      queue.push({ queuedMs: clock.now(), deadlineMs: 200, isRead: false, bytes, next: undefined });
    assert.equal(queue.size, limit);
    queue.shift();
    assert.equal(queue.isRefusing, false);
  }
});
