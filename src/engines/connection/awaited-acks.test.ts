/** Tests replies that the server acknowledges later with a push message. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually } from './fake-server.testkit.js';
import { code, withReady } from './staged-connection.testkit.js';
import { utf8Text } from './string-decoders.js';

const TEXT = { decode: utf8Text };
const awaited = (number: number, answer: string): string => `|1\r\n+ack\r\n:${number}\r\n${answer}`;
const acked = (number: number, error = ''): string =>
  error === ''
    ? `>2\r\n$3\r\nack\r\n:${number}\r\n`
    : `>3\r\n$3\r\nack\r\n:${number}\r\n$${error.length}\r\n${error}\r\n`;

test('resolves a call when its reply is acknowledged, without delaying later calls', async () => {
  await withReady({}, async ({ connection, peer, happened }) => {
    const done: string[] = [];
    const call = (name: string) =>
      connection.call([name], TEXT).then((reply) => done.push(`${name}=${reply}`));
    const calls = ['DEL1', 'DEL2', 'GET'].map(call);
    peer.write(`${awaited(1, ':1\r\n')}${awaited(2, '$1\r\nb\r\n')}$1\r\nv\r\n`);
    await calls[2];
    assert.deepEqual(done, ['GET=v']);
    assert.equal(connection.pendingCalls, 2);
    peer.write(acked(2));
    await calls[1];
    peer.write(acked(1));
    await calls[0];
    assert.deepEqual(done, ['GET=v', 'DEL2=b', 'DEL1=1']);
    assert.equal(connection.pendingCalls, 0);
    assert.deepEqual(happened, [], 'acknowledgements are no pushes of the application');
  });
});

test('rejects the call if the acknowledgement contains an error', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const uncertain = connection.call(['DEL']);
    const failed = connection.call(['DEL'], { failed: (error) => String(error) });
    peer.write(`${awaited(1, ':1\r\n')}${awaited(2, ':1\r\n')}`);
    peer.write(`${acked(1, 'UNCERTAIN it may or may not last')}${acked(2, 'UNCERTAIN')}`);
    await assert.rejects(uncertain, {
      code: 'REPLY',
      replyCode: 'UNCERTAIN',
      mayHaveRun: true,
      message: /^The server answered DEL with an error: UNCERTAIN it may/,
    });
    assert.match(await failed, /UNCERTAIN/);
  });
});

test('times out after 1 s without an acknowledgement, and passes the reply to `late`', async () => {
  await withReady({ deadlineMs: 100 }, async ({ connection, peer, time }) => {
    const late: unknown[] = [];
    const give = { decode: utf8Text, take: (reply: unknown) => late.push(reply) };
    const calls = [connection.call(['DEL']), connection.call(['LEASE.GET'], { ...TEXT, late: give })];
    const settled = Promise.allSettled(calls);
    peer.write(`${awaited(1, ':1\r\n')}${awaited(2, '$5\r\ntoken\r\n')}`);
    const next = connection.call(['PING'], TEXT);
    peer.write('+PONG\r\n');
    await next;
    time.advance(990);
    assert.equal(connection.pendingCalls, 2);
    time.advance(20);
    for (const call of await settled) {
      assert.ok(call.status === 'rejected' && call.reason.code === 'DEADLINE' && call.reason.mayHaveRun);
      assert.match(call.reason.message, /was not acknowledged by .* within the 1000 ms/);
    }
    assert.deepEqual(late, ['token']);
    // An acknowledgement that arrives after the deadline is ignored.
    peer.write(acked(1));
    const last = connection.call(['PING'], TEXT);
    peer.write('+PONG\r\n');
    assert.equal(await last, 'PONG');
    assert.equal(connection.pendingCalls, 0);
    time.advance(10);
    assert.equal(time.alive, 0, 'nothing keeps the process alive');
  });
});

test('rejects unacknowledged calls with mayHaveRun when the connection is lost', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const call = connection.call(['DEL']);
    peer.write(awaited(1, ':1\r\n'));
    await peer.request();
    const next = connection.call(['PING'], TEXT);
    peer.write('+PONG\r\n');
    await next;
    peer.close();
    await assert.rejects(
      call,
      (error) => code('CONNECTION_LOST')(error) && (error as { mayHaveRun: boolean }).mayHaveRun,
    );
    await eventually(() => connection.pendingCalls === 0, 'no call is left');
  });
});
